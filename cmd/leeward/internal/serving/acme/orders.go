package acme

import (
	"fmt"
	"time"

	"github.com/miekg/dns"

	"leeward/cluster"
	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/serving/challenge"
	"leeward/dnsserver"
	"leeward/internal/util"
	"leeward/zones"
)

// SetChallenge sets a challenge. This node answers with it before SetChallenge returns, and the other nodes soon after. The first
// row that fits applies:
//
//	the node is starting                                                refused
//	invalid name, token or duration                                     error
//	this node has no zone for the name, or cannot answer with it there  refused
//	too many challenges                                                 refused
//	the same challenge is set                                           the later end counts
//	otherwise                                                           set
func (c *Challenges) SetChallenge(r api.ChallengeRequest) (api.ChallengeResult, error) {
	if !c.Ready() {
		return api.ChallengeResult{}, api.ErrStarting
	}
	name, err := challenge.ParseName(r.Name)
	if err != nil {
		return api.ChallengeResult{}, err
	}
	if err := challenge.CheckToken(r.Token); err != nil {
		return api.ChallengeResult{}, err
	}
	life := challenge.DefaultLife
	if r.For != "" {
		if life, err = util.ParseDuration(r.For); err != nil || life < time.Second || life > challenge.MaxLife {
			return api.ChallengeResult{}, fmt.Errorf("invalid duration %q: must be from 1s to %gh (example: 10m)", r.For, challenge.MaxLife.Hours())
		}
	}
	name = placeFor(c.Zones(), name)
	if err := challenge.CheckName(name); err != nil {
		return api.ChallengeResult{}, &api.Refusal{Reason: err.Error()}
	}
	result, err := c.set(challenge.Challenge{Name: name, Token: r.Token, By: c.By(r.By), Until: time.Now().Add(life)})
	if err != nil {
		return result, &api.Refusal{Reason: err.Error()}
	}
	c.Apply()
	c.Logger.Info("challenge set", "name", name.Bare(), "token", result.Token, "by", result.By, "until", result.Until.Format(time.RFC3339))
	result.Nodes, result.Silent = c.awaitOthers()
	return result, nil
}

// placeFor returns where the challenge belongs for which an operator has given a name, to which ParseName has added
// _acme-challenge.
//
//	the given name                                          place
//	has no records, and is the CNAME target of a challenge  the name itself: no certificate is for such a name
//	any other                                               _acme-challenge below it, or the end of the CNAMEs there
func placeFor(set *zones.Set, name zones.Name) zones.Name {
	given := name[len(dnsserver.ChallengeLabel):]
	if zone := set.Find([]byte(given), dns.TypeTXT); zone != nil && !zone.InUse(given) && !zone.InUse(name) &&
		dnsserver.IsChallengeTarget(set, given) {
		return given
	}
	return dnsserver.ChallengePlace(set, name)
}

func (c *Challenges) set(one challenge.Challenge) (result api.ChallengeResult, err error) {
	c.changeMu.Lock()
	defer c.changeMu.Unlock()
	_, at := placeOf(c.Zones(), one.Name)
	if at.fault != nil {
		return result, at.fault
	}
	note, err := c.Cluster.Put(one.Note())
	one.Issued, one.Until = note.Issued, note.Until
	return api.ChallengeResult{Challenge: shown(one, at)}, err
}

// ClearChallenges removes one challenge of a name, or all of them if no token is given. This node stops answering with them before
// ClearChallenges returns, and the other nodes soon after.
func (c *Challenges) ClearChallenges(text, token, by string) ([]api.Challenge, error) {
	name, err := challenge.ParseName(text)
	if err != nil {
		return nil, err
	}
	cleared, err := c.clear(name, token)
	if err != nil {
		return nil, &api.Refusal{Reason: err.Error()}
	}
	c.Apply()
	c.Logger.Info("challenges cleared", "name", name.Bare(), "count", len(cleared), "by", c.By(by))
	return cleared, nil
}

func (c *Challenges) clear(name zones.Name, token string) (cleared []api.Challenge, err error) {
	c.changeMu.Lock()
	defer c.changeMu.Unlock()
	set := c.Zones()
	place := placeFor(set, name) // a challenge is still at the name if the CNAME came later
	var notes []cluster.Note
	others := 0
	for _, one := range c.inForce() {
		switch {
		case one.Name != name && one.Name != place:
		case token != "" && one.Token != token:
			others++
		default:
			_, at := placeOf(set, one.Name)
			notes, cleared = append(notes, one.Tombstone()), append(cleared, shown(one, at))
		}
	}
	switch {
	case len(notes) > 0:
		return cleared, c.Cluster.PutAll(notes)
	case others > 0:
		return nil, fmt.Errorf("%s has no challenge with this token, but %d with other tokens (see: leeward challenge list)", name.Bare(), others)
	default:
		return nil, fmt.Errorf("%s has no challenge", name.Bare())
	}
}

// confirmTime is how long to wait until other nodes confirm a change. Once a second, nodes report which notes they have.
const confirmTime = 3 * time.Second

// awaitOthers waits until all living members have the notes of this node. It returns the number of these members, and the names of
// those that have not confirmed in time. One confirmation of a member is enough, because later notes are about other changes.
func (c *Challenges) awaitOthers() (nodes int, silent []string) {
	timeout := time.NewTimer(confirmTime)
	defer timeout.Stop()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	confirmed := map[string]bool{}
	for {
		nodes, silent = 0, []string{}
		for _, m := range c.Cluster.Members() {
			if m.State == cluster.Dead || m.State == cluster.Left {
				continue
			}
			nodes++
			if confirmed[m.Name] = confirmed[m.Name] || !m.OtherNotes; !confirmed[m.Name] {
				silent = append(silent, m.Name)
			}
		}
		if len(silent) == 0 {
			return nodes, silent
		}
		select {
		case <-tick.C:
		case <-timeout.C:
			return nodes, silent
		case <-c.Done:
			return nodes, silent
		}
	}
}
