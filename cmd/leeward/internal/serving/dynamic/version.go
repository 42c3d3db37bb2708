package dynamic

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"leeward/zones"
	"leeward/zones/update"
)

// version is the state of all dynamic records after some entries of the log.
type version struct {
	number  uint64 // number of entries
	state   *update.State
	missing bool // it stands for records of which this node has no copy, and is empty

	late map[zones.Name]uint64 // in answers: the zones that are still as in an earlier version, with its number
}

// noRecords returns the version before the first update.
func noRecords() *version { return &version{state: &update.State{}} }

// with returns the version after an entry.
func (v *version) with(e update.Entry) *version {
	return &version{number: v.number + 1, state: v.state.With(e)}
}

// has reports whether a version is at least as new as a number.
func (v *version) has(number uint64) bool {
	for _, late := range v.late {
		if late < number {
			return false
		}
	}
	return !v.missing && v.number >= number
}

// numberOf returns the number of entries that a zone has.
func (v *version) numberOf(origin zones.Name) uint64 {
	if number, late := v.late[origin]; late {
		return number
	}
	return v.number
}

func (v *version) encode() []byte {
	octets, err := v.state.MarshalBinary()
	if err != nil {
		panic(err) // cannot happen: every state can be encoded
	}
	return slices.Insert(octets, 0, binary.BigEndian.AppendUint64(nil, v.number)...)
}

// privateMark precedes an entry or a state that has records of a private zone. Release 0.3 would answer everyone with
// them. It reads the mark as an unknown format, so it stops there, even if it joins the cluster later.
const privateMark = "p"

// mark adds privateMark to an encoded change, if it leaves a private zone with other records than before.
func (r *Records) mark(octets []byte, before, after *update.State) []byte {
	if private := r.Private(); private != nil {
		for origin := range private.From {
			if !after.Shares(before, origin) && (after.LenOf(origin) > 0 || after.Head(origin) != nil) {
				return append([]byte(privateMark), octets...)
			}
		}
	}
	return octets
}

func unmarked(octets []byte) []byte { return bytes.TrimPrefix(octets, []byte(privateMark)) }

// share encodes a version for other nodes.
func (r *Records) share(v *version) []byte {
	octets := v.encode()
	return append(octets[:8], r.mark(octets[8:], &update.State{}, v.state)...)
}

// isSnapshot reports whether an entry of the log is an encoded version: its number begins with 0, and other entries do not.
func isSnapshot(entry []byte) bool { return len(entry) > 0 && entry[0] == 0 }

func decodeVersion(octets []byte) (*version, error) {
	if len(octets) < 8 {
		return nil, errors.New("the dynamic records are cut short")
	}
	v := &version{number: binary.BigEndian.Uint64(octets), state: &update.State{}}
	return v, v.state.UnmarshalBinary(unmarked(octets[8:]))
}

// watched contains a version, for which goroutines can wait.
type watched struct {
	atomic.Pointer[version]
	mu      sync.Mutex
	changed chan struct{} // closed by the next Store; nil: nobody waits
}

func (w *watched) Store(v *version) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.Pointer.Store(v)
	if w.changed != nil {
		close(w.changed)
		w.changed = nil
	}
}

// await waits for a version with at least this number. It returns false if the context ends before.
func (w *watched) await(ctx context.Context, number uint64) bool {
	return w.until(ctx, func(v *version) bool { return v.has(number) })
}

// until waits for a version that meets a condition. It returns false if the context ends before.
func (w *watched) until(ctx context.Context, condition func(*version) bool) bool {
	for {
		w.mu.Lock()
		if w.changed == nil {
			w.changed = make(chan struct{})
		}
		v, changed := w.Load(), w.changed
		w.mu.Unlock()
		if condition(v) {
			return true
		}

		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}

// machine applies the entries of the log.
type machine struct{ *Records }

func (m machine) Apply(entry []byte) error {
	if isSnapshot(entry) {
		return m.Restore(entry)
	}
	var e update.Entry
	entry = unmarked(entry)
	if err := e.UnmarshalBinary(entry); err != nil {
		return fmt.Errorf("upgrade this node: it does not understand an entry of the log: %w", err)
	}
	m.take(m.logged.Load().with(e), entry)
	return nil
}

func (m machine) Snapshot() []byte { return m.Freeze()() }

// Freeze lets the log encode a snapshot while it applies further entries.
func (m machine) Freeze() func() []byte {
	v := m.logged.Load()
	return func() []byte { return m.share(v) }
}

func (m machine) Restore(snapshot []byte) error {
	next, err := decodeVersion(snapshot)
	if err != nil {
		return fmt.Errorf("upgrade this node: it does not understand the records in the log: %w", err)
	}
	m.take(next, nil)
	return nil
}

// take replaces the log's records, after an entry or else with a snapshot. It also puts them into service, unless this node has already
// served newer ones. A node without a copy does not serve them either, because they may be only the beginning of the log.
func (r *Records) take(next *version, entry []byte) {
	r.takeMu.Lock()
	defer r.takeMu.Unlock()
	before := r.logged.Load()
	served := r.served.Load()
	if !served.missing && !r.reconciler.holds() && next.number >= served.number { // if equal, they can still differ
		r.serve(next, before, entry)
	}
	r.logged.Store(next)
}

// serve writes records, and puts them into service. If an entry has made them from the version before, it gets both. The caller has the
// lock.
func (r *Records) serve(next, before *version, entry []byte) {
	if sums := next.state.Revoked(r.served.Load().state); len(sums) > 0 {
		if err := r.Revoked(sums); err != nil {
			r.Logger.Error("cannot save which tokens are revoked: a restore would make them valid again", "error", err)
		}
	}

	r.file.add(next, before, entry)
	r.served.Store(next)
	r.Changed()
}
