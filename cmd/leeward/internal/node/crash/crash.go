// Package crash finds out why the last process of this node has crashed, so that no query can crash it again and again.
//
// A running server has a file with the queries that it is answering, to which Go adds a report if the process crashes. A server that
// stops removes its file. So a file without a process tells of a crash.
package crash

import (
	"encoding/hex"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"leeward/dnsserver"
	"leeward/internal/util"
)

// Crash is one crash of the server.
type Crash struct {
	Version string    `json:"version"`
	Started time.Time `json:"started"`
	Found   time.Time `json:"found"` // at the next start
	Cause   string    `json:"cause"` // "": the process was killed
	Query   string    `json:"query"` // the query that caused the crash, in hexadecimal; "": none, or unknown
	Size    int       `json:"size"`  // of the query in octets, which is more than Query has if the query is very long

	Forgiven bool `json:"forgiven"` // the zones or the configuration may have caused the crash, rather than the query

	// These are known only at the next start.
	LastRan   time.Time `json:"-"` // when the process was last known to run
	Restarted bool      `json:"-"` // the host has restarted since
}

// recorded returns the query. ok is false if no query is to blame.
func (c Crash) recorded() (query dnsserver.Recorded, ok bool) {
	octets, err := hex.DecodeString(c.Query)
	return dnsserver.Recorded{Octets: octets, Size: c.Size}, err == nil && len(octets) > 0 && !c.Forgiven
}

// List has the crashes of a node, oldest first.
type List []Crash

// The number of crashes in a list.
const (
	maxWithQuery    = 100
	maxWithoutQuery = 10
)

// Add returns the list with new crashes. It has only crashes of the given version, because another version may not have the bug.
func (l List) Add(version string, found ...Crash) (next List) {
	with, without := 0, 0
	for _, c := range slices.Backward(slices.Concat(l, found)) {
		count, limit := &with, maxWithQuery
		if c.Query == "" {
			count, limit = &without, maxWithoutQuery
		}
		if c.Version == version && *count < limit {
			*count++
			next = append(next, c)
		}
	}
	slices.Reverse(next)
	return next
}

// Poison is a query that has crashed the server repeatedly.
type Poison struct {
	dnsserver.Recorded
	Crashes int
}

// String returns name and type of the query.
func (p Poison) String() string {
	m := new(dns.Msg)
	if _ = m.Unpack(p.Octets); len(m.Question) == 0 { // the end may be missing
		return "a malformed query"
	}
	return strings.TrimSuffix(m.Question[0].Name, ".") + " " + dns.Type(m.Question[0].Qtype).String()
}

// poisonAfter is how many crashes a query must have caused before it is refused.
const poisonAfter = 2

// Poison returns the queries to refuse.
func (l List) Poison() (list []Poison) {
	for _, c := range l {
		query, ok := c.recorded()
		if !ok {
			continue
		}
		i := slices.IndexFunc(list, func(p Poison) bool { return p.Repeats(query) })
		if i < 0 {
			i, list = len(list), append(list, Poison{Recorded: query})
		}
		list[i].Crashes++
	}
	return slices.DeleteFunc(list, func(p Poison) bool { return p.Crashes < poisonAfter })
}

// Loop has the last crashes of a server that does not stay up.
type Loop struct {
	Crashes int
	Since   time.Time // start of the first process that crashed
	Until   time.Time // when the last crash was found
	Query   bool      // a query caused the last crash
}

// How soon after a start a crash belongs to a loop. A process that was killed has more often met an operator than a bug.
const (
	soonCrashed = WellAfter
	soonKilled  = time.Minute
)

// WellAfter is how long a server must run until its configuration and its zones count as harmless.
const WellAfter = 10 * time.Minute

// Loop returns the crashes that ended with the last one, each soon after the start that followed the crash before it.
func (l List) Loop() (loop Loop) {
	for _, c := range slices.Backward(l) {
		soon := soonCrashed
		if c.Cause == "" && c.Query == "" {
			soon = soonKilled
		}
		if c.Found.Sub(c.Started) > soon || loop.Crashes > 0 && loop.Since.Sub(c.Found) > soonCrashed {
			break
		}
		if loop.Crashes == 0 {
			loop.Until, loop.Query = c.Found, c.Query != ""
		}
		loop.Crashes, loop.Since = loop.Crashes+1, c.Started
	}
	return loop
}

// persistent is how many crashes are a reason to start with an earlier configuration and earlier zones.
const persistent = 3

// Persists reports whether to start with an earlier configuration and earlier zones.
func (l Loop) Persists() bool { return l.Crashes >= persistent }

// Forgive permits the queries of a loop again when the next start is the first one with earlier zones: a zone with which all answers crash
// must not block the names in it.
func (l List) Forgive(loop Loop) List {
	next := slices.Clone(l)
	for i, c := range next {
		next[i].Forgiven = c.Forgiven || loop.Crashes == persistent && !c.Started.Before(loop.Since)
	}
	return next
}

// Wait returns how long the next start waits. After a crash by a query, it does not: the server answers others until the next one.
//
//	crashes    wait
//	0 to 2     none
//	3          5 s
//	4          10 s
//	more       twice as long each time, up to a minute
func (l Loop) Wait() time.Duration {
	if !l.Persists() || l.Query {
		return 0
	}
	return util.Backoff(5*time.Second, time.Minute, l.Crashes-persistent)
}
