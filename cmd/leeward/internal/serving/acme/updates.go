package acme

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"leeward/cluster"
	"leeward/cmd/leeward/internal/serving/challenge"
	"leeward/dnsserver"
	"leeward/zones"
)

// token is the token of a challenge, with the name that it is set for.
type token struct {
	name zones.Name
	text string
}

// Update carries out a dynamic update (RFC 2136), completely or not at all. Challenges from updates end after an hour, but usually the
// client removes them earlier.
//
//	invalid name or token                                 error
//	add a token that this node cannot answer with         error
//	remove a token that is not set                        nothing to do, even if a zone file has the token
//	too many challenges                                   error
//	otherwise                                             done: on this node before Update returns, on the others soon after
func (c *Challenges) Update(u dnsserver.Update) error {
	c.changeMu.Lock()
	defer c.changeMu.Unlock()
	set, inForce := c.Zones(), c.inForce()
	wanted := map[token]bool{} // whether each token is set after the update
	var order []token
	want := func(t token, set bool) {
		if _, had := wanted[t]; !had {
			order = append(order, t)
		}
		wanted[t] = set
	}
	for _, change := range u.Changes {
		switch err := challenge.CheckName(change.Name); {
		case err != nil:
			return err
		case change.Remove && change.Token != "":
			want(token{change.Name, change.Token}, false)
		case change.Remove:
			for _, t := range tokensOf(change.Name, inForce, order) {
				want(t, false)
			}
		default:
			if err := challenge.CheckToken(change.Token); err != nil {
				return fmt.Errorf("%s: %w", change.Name.Bare(), err)
			}
			if _, at := placeOf(set, change.Name); at.fault != nil {
				return at.fault
			}
			want(token{change.Name, change.Token}, true)
		}
	}
	return c.change(u, order, wanted, inForce)
}

// tokensOf returns the tokens of a name, including the changes that this update has made so far.
func tokensOf(name zones.Name, inForce []challenge.Challenge, before []token) (list []token) {
	for _, c := range inForce {
		if c.Name == name {
			list = append(list, token{name, c.Token})
		}
	}
	for _, t := range before {
		if t.name == name && !slices.Contains(list, t) {
			list = append(list, t)
		}
	}
	return list
}

// change carries out an update: it sets the challenges that are marked true, and removes the others.
func (c *Challenges) change(u dnsserver.Update, order []token, wanted map[token]bool, inForce []challenge.Challenge) error {
	by := c.By("key " + u.Key.Bare())
	until := time.Now().Add(challenge.UpdateLife)
	var notes []cluster.Note
	var changes []string
	for _, t := range order {
		one := challenge.Challenge{Name: t.name, Token: t.text, By: by, Until: until}
		isSet := slices.ContainsFunc(inForce, func(o challenge.Challenge) bool { return o.Name == t.name && o.Token == t.text })
		switch {
		case wanted[t]:
			notes, changes = append(notes, one.Note()), append(changes, "+"+t.name.Bare()+" "+t.text)
		case isSet:
			notes, changes = append(notes, one.Tombstone()), append(changes, "-"+t.name.Bare()+" "+t.text)
		}
	}
	if len(notes) > 0 {
		if err := c.Cluster.PutAll(notes); err != nil {
			return err
		}
		c.publishSoon()
	}
	c.Logger.Info("update done", "zone", u.Zone.Bare(), "key", u.Key.Bare(), "from", u.From, "changes", strings.Join(changes, ", "))
	return nil
}

// publishSoon puts changes into service. It waits only briefly, because the caller must continue to answer queries.
func (c *Challenges) publishSoon() {
	done := make(chan struct{})
	go func() { c.Publish(); close(done) }()
	timeout := time.NewTimer(100 * time.Millisecond)
	defer timeout.Stop()
	select {
	case <-done:
	case <-timeout.C:
	}
}

// Refused logs a refused update that was signed with a valid key: clients rarely show the reason.
func (c *Challenges) Refused(u dnsserver.Update, why string) {
	c.Logger.Warn("update refused", "zone", u.Zone.Bare(), "key", u.Key.Bare(), "from", u.From, "reason", why)
}
