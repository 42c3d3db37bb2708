package trouble

import (
	"strings"
	"sync"
	"time"
)

// The levels of trouble, the most important first.
const (
	Users   = "users"   // users get wrong answers, or none
	Cause   = "cause"   // something is down, and clients were moved
	Warning = "warning" // users are not affected yet
	Note    = "note"    // no problem
)

// ThisNode is the subject of trouble that concerns the node that reports it. The status has the node's name instead.
const ThisNode = ""

const (
	atOnce    time.Duration = 0
	shortWait               = 30 * time.Second // visitors may be failing, but a deploy should wake nobody
	usualWait               = 5 * time.Minute  // a reboot or an upgrade takes less
)

// Row describes a kind of trouble.
type Row struct {
	Kind  Kind
	Level string

	// Subject and Means are for the manual. Subject says what the subject is; "": ThisNode.
	Subject, Means string

	// IsRisk puts the trouble on the list of risks, where it is notified, and can be accepted. Its subject must be the
	// same on all nodes and for as long as it lasts. Its text must be true on all nodes: name a node, and do not say
	// "this node" or "here".
	IsRisk bool

	// The other fields are for risks.
	Wait         time.Duration // how long it must last before it is notified
	TestedByAll  bool          // all nodes test it alike, so any may end it while the one that found it is away
	OfCustomer   bool          // a target that wakes people does not get it
	SentByFinder bool          // it is news only if the node that found it can deliver a message while it lasts
	InOrder      bool          // its subjects sort by urgency; the first few are sent, and the others wait their turn
}

func finding(kind Kind, level, subject, means string) Row {
	return Row{Kind: kind, Level: level, Subject: subject, Means: means}
}

func risk(kind Kind, level string, wait time.Duration, subject, means string) Row {
	r := finding(kind, level, subject, means)
	r.IsRisk, r.Wait = true, wait
	return r
}

func (r Row) testedByAll() Row {
	r.TestedByAll = true
	return r
}

func (r Row) ofCustomer() Row {
	r.OfCustomer = true
	return r
}

func (r Row) inOrder() Row {
	r.InOrder = true
	return r
}

func (r Row) sentByFinder() Row {
	r.SentByFinder = true
	return r
}

// WaitAt returns how long a risk must last at a level before it is notified. An outage never waits. If no client feels
// what is usually one, it waits like other risks.
func (r Row) WaitAt(level string) time.Duration {
	switch {
	case level == Users:
		return atOnce
	case r.Level == Users:
		return usualWait
	}
	return r.Wait
}

// HasUsualWait reports whether a risk waits as all do in release 0.6.0.
func (r Row) HasUsualWait() bool { return r.WaitAt(Warning) == usualWait }

var rows = sync.OnceValue(func() map[Kind]Row {
	byKind := map[Kind]Row{}
	for _, r := range Table() {
		byKind[r.Kind] = r
	}
	return byKind
})

// Row returns the row of a kind. An unknown kind comes from the list of risks, where a later release has put it.
func (k Kind) Row() Row {
	if r, ok := rows()[k]; ok {
		return r
	}
	return risk(k, Warning, usualWait, "", "")
}

// ID returns the ID of a risk, such as "secondary/192.0.2.20".
func (k Kind) ID(subject string) string { return string(k) + "/" + subject }

// ParseID returns the kind and the subject in the ID of a risk.
func ParseID(id string) (kind Kind, subject string) {
	code, subject, _ := strings.Cut(id, "/")
	return Kind(code), subject
}

// IsRefusal reports whether a kind says that something refuses the probes.
func (k Kind) IsRefusal() bool { return k == ProbeRefused || k == CustomerProbeRefused }
