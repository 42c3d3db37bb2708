// Package history checks a record of updates, reads and faults against the promises of docs/guides/dynamic.md. It does no I/O,
// and has no clock.
//
// The zone has a few counters, which begin at 0. Each has one client, which raises it by one, with the present value as
// the prerequisite. If the client does not learn the result, it repeats the update. So a counter takes each value once,
// and a higher value is a newer one. The HTTP API has no prerequisites, so its clients set the next value without one.
package history

import (
	"slices"
	"time"
)

// Counters is the number of counters.
const Counters = 6

// History is all that clients have seen in a run. Only Beats must be in order.
type History struct {
	Nodes   []string // all other servers are secondaries
	Updates []Update
	Reads   []Read
	Faults  []Fault
	Wipes   []Wipe
	Beats   Beats
}

// Period is a time from the sending of a request to its answer, or from the start of a fault until all works again.
type Period struct{ From, To time.Time }

func (p Period) overlaps(other Period) bool {
	return !p.From.After(other.To) && !other.From.After(p.To)
}

// Update is an attempt to change the zone.
type Update struct {
	Period
	Node           string
	Counter, Value int
	Doomed         string // why the update must not be made; then it raises no counter. "": it may be made
	Blind          bool   // it has no prerequisite, so it can be repeated with success
	Result         Result
}

// Result is the answer to an update.
type Result string

// The results.
const (
	Acknowledged Result = "acknowledged"
	Unmet        Result = "unmet"   // the prerequisite was not met
	Unknown      Result = "unknown" // SERVFAIL, or no answer: the update may take effect, even later
	Refused      Result = "refused" // any other answer
)

// Read is a query or a transfer.
type Read struct {
	Period
	Server  string
	Way     string // such as "over UDP"
	State          // as far as the answer shows it
	Failure Failure
	Detail  string // of the failure
}

// State has the value of each counter, and then the serial.
type State [Counters + 1]int64

// Serial is the index of the serial in a State.
const Serial = Counters

// Unseen stands for a value that an answer does not show.
const Unseen = -1

// Blank returns a state without values.
func Blank() (s State) {
	for i := range s {
		s[i] = Unseen
	}
	return s
}

// Failure is the reason why a read shows nothing.
type Failure string

// The failures.
const (
	Lost    Failure = "lost"    // the connection was closed or refused
	Late    Failure = "late"    // the client gave up waiting
	Failed  Failure = "failed"  // an error such as SERVFAIL
	Invalid Failure = "invalid" // a bad signature, half of an update, or a record that no update may add
)

// Fault is a period in which nodes may be behind.
type Fault struct {
	Period
	Name string
	Down []string // nodes that need not answer
}

// Wipe is the loss of a node's disk, while the node does not run. It belongs to a fault.
type Wipe struct {
	Node string
	At   time.Time
}

// Beat is the time between two beats on an idle host.
const Beat = 100 * time.Millisecond

// Beats are the ticks of a clock that slows down with the host. All time limits count them, so a slow host breaks no
// promise.
type Beats []time.Time

// Within returns how long a period would have lasted on an idle host.
func (b Beats) Within(p Period) time.Duration {
	return time.Duration(b.before(p.To)-b.before(p.From)) * Beat
}

// back returns a time that is at least d before t on an idle host, or zero.
func (b Beats) back(t time.Time, d time.Duration) time.Time {
	if i := b.before(t) - 1 - int(d/Beat); i >= 0 {
		return b[i]
	}
	return time.Time{}
}

func (b Beats) before(t time.Time) int {
	n, _ := slices.BinarySearchFunc(b, t, time.Time.Compare)
	return n
}
