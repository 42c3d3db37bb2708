package notification

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"leeward/cmd/leeward/internal/api"
	"leeward/internal/util"
)

// notification reports that an incident is open, with its cause, or that it has ended.
type notification struct {
	incident api.Incident
	ended    bool
	corrects string // a hash of the last key, if the notification repeats an earlier one to correct it
	level    string // the key of the level, if only the level has changed

	worse, better bool // than the level that the target knows
}

// key identifies a notification on all nodes. The key is different after a new failure, and when the cause has changed.
func (n *notification) key() string {
	if n.level != "" {
		return n.level
	}

	state := "open " + failureNumber(n.incident) + Identify(n.incident.Cause.Kind, n.incident.Cause.Name) // names may be long
	if n.ended {
		state = "ended " + failureNumber(n.incident)
	}
	return strings.Join(strings.Fields(n.incident.ID+" "+state+" "+n.corrects), " ")
}

// failureNumber returns "" for the first failure of an incident, and a number for each later one.
func failureNumber(i api.Incident) string {
	if i.Failures < 2 {
		return ""
	}
	return strconv.Itoa(i.Failures) + " "
}

const (
	maxAge      = 24 * time.Hour   // older incidents are not announced
	maxEndedAge = 10 * time.Minute // nothing is sent about an incident that ended earlier, if its beginning was not sent
)

// nextFor returns the notification to send for an incident, if any.
//
//	incident                      sent last                    due
//	open, not settled             any                          nothing yet, because the incident still grows
//	open for more than a day      any                          nothing, unless another incident has included it
//	open                          open; once with this cause   nothing
//	open                          anything else                open
//	ended, not settled            any                          nothing yet, because the cause may be flapping
//	ended                         open                         ended
//	ended                         ended, for this failure      nothing
//	ended in the last 10 min      anything else                ended
//	ended earlier                 anything else                nothing, because a new webhook gets no history
//
// The sides of a cut may have sent the same keys in another order. The last message must have the present state.
func nextFor(i api.Incident, now time.Time, p Pace, sent history) (n notification, ok bool) {
	n = notification{incident: i, ended: i.End != nil}
	if n.ended {
		n.incident.Effect = nil // it may be OnlyCustomers
	}
	last, open := sent.last(i.ID)
	if slices.Contains(sent[i.ID], n.key()) && open == n.ended {
		n.corrects = Identify(last)
	}

	switch {
	case now.Before(p.sendFrom(i)) || slices.Contains(sent[i.ID], n.key()):
		return n, false
	case !n.ended:
		return n, now.Sub(i.Start) <= maxAge || sent[includedKey(i)] != nil
	}
	return n, open || now.Sub(*i.End) <= maxEndedAge
}

// history has the keys of the notifications that any node has sent to a target, by incident, oldest first.
// The keys of levels have a list of their own.
type history map[string][]string

func (h history) add(key string) {
	id, rest, _ := strings.Cut(key, " ")
	if strings.HasPrefix(rest, levelWord) {
		if last, open := h.last(id); last != "" && !open { // a node behind a cut has sent a level after the end
			h[id] = append(h[id], id+" open "+rest)
		}
		id += " " + levelWord
	}
	h[id] = append(h[id], key)
}

// last returns the last key of an incident, and whether it says that the incident is open.
func (h history) last(id string) (key string, open bool) {
	if keys := h[id]; len(keys) > 0 {
		key = keys[len(keys)-1]
	}
	return key, strings.HasPrefix(key, id+" open ")
}

// Pace is the timing of notifications.
type Pace struct {
	Settle time.Duration // age at which a new incident is sent
	Count  time.Duration // a new incident is sent at this age, even if the number of moved clients is not known
	Calm   time.Duration // time without failures before an end or a better level is sent
	Worse  time.Duration // age at which a worse level is sent; a new incident that explains it comes sooner
	Step   time.Duration // each node waits this much longer than the node before it
	Listen time.Duration // time within which a node learns what others have sent
	Refute time.Duration // time within which the nodes end a false incident after a cut
	First  time.Duration // pause after the first failure; it doubles with each further failure
	Most   time.Duration // longest pause
}

// DefaultPace returns the timing outside tests.
func DefaultPace() Pace {
	return Pace{Settle: 2 * time.Second, Count: 5 * time.Second, Calm: 30 * time.Second, Worse: 12 * time.Second,
		Step: 10 * time.Second, Listen: time.Second, Refute: 1500 * time.Millisecond,
		First: 2 * time.Second, Most: 5 * time.Minute}
}

// sendFrom returns the time from which an incident may be sent.
func (p Pace) sendFrom(i api.Incident) time.Time {
	switch {
	case isNotice(i):
		return time.Time{}
	case i.End != nil:
		return i.End.Add(p.Calm)
	case i.ClientShare != nil, i.Cause.Kind == "zone": // zones move no clients
		return i.Start.Add(p.Settle)
	}
	return i.Start.Add(max(p.Settle, p.Count))
}

// pause returns the time until the next attempt: the time that the target asks for, or twice the last pause. It is at least First and
// at most Most.
func (p Pace) pause(failures int, err error) time.Duration {
	if asked, ok := errors.AsType[*retryError](err); ok {
		return min(max(asked.after, p.First), p.Most)
	}
	return util.Backoff(p.First, p.Most, failures-1)
}

// Rank returns the position of a node, from 0, in the order in which nodes send a notification. Rendezvous hashing gives all nodes the
// same order without messages, spreads incidents over them, and changes little when a node joins or leaves.
func Rank(node, incident string, nodes []string) int {
	weight := func(name string) []byte {
		sum := sha256.Sum256([]byte(incident + "\x00" + name))
		return sum[:]
	}
	own := weight(node)
	return util.Count(util.Unique(nodes), func(other string) bool { return bytes.Compare(weight(other), own) > 0 })
}
