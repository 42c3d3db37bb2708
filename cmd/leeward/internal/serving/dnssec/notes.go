package dnssec

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"leeward/cluster"
)

// Release 0.2.0 has no ledger: it reads and sends rollovers as notes, which expire, and of which there can be only few.
// So all nodes read these notes, and keep as many rollovers in them as that release can track.
const (
	noteLife  = 30*24*time.Hour - time.Minute
	renewNote = 20 * 24 * time.Hour // a note is renewed when it has less time left

	maxNoted     = 200
	maxNotedPins = 100 // number of notes up to which pins get one; the others are left for keys that change

	// The note of a removed zone must expire before its rollover is freed, or it would bring the rollover back.
	notedDays = keepDays - 31
)

// noteBridge keeps rollovers in notes.
type noteBridge struct {
	put func(cluster.Note) (cluster.Note, error)
	now func() time.Time

	mu     sync.Mutex
	list   []cluster.Note // as last read
	byZone map[string]cluster.Note
}

// read returns the rollovers in the notes, if these have changed since the last call.
func (b *noteBridge) read(notes []cluster.Note) (list []Rollover) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if slices.EqualFunc(notes, b.list, func(a, b cluster.Note) bool { return a.Version == b.Version && a.Key == b.Key }) {
		return nil
	}

	// The list may be older than the last notes that were sent. These still count, or there would be too many.
	b.list = notes
	maps.DeleteFunc(b.byZone, func(_ string, note cluster.Note) bool { return b.now().Sub(note.Issued) > time.Minute })
	for _, note := range notes {
		if note.Version >= b.byZone[note.Key].Version {
			b.byZone[note.Key] = note
		}
		var r Rollover
		if json.Unmarshal(note.Value, &r) == nil && r.Zone == note.Key {
			list = append(list, r)
		}
	}
	return list
}

// errNoRoom is the error of a rollover that gets no note.
var errNoRoom = fmt.Errorf("it tracks at most %d pinned zones, and %d with those whose keys have changed",
	maxNotedPins, maxNoted)

// send sends a rollover as a note, unless the present note is as good.
func (b *noteBridge) send(r Rollover) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	note, noted := b.byZone[r.Zone]
	switch {
	case b.put == nil, noted && carries(note, r) && note.Until.Sub(b.now()) > renewNote:
		return nil
	case !noted && (len(b.byZone) >= maxNoted || r.Steps == 0 && len(b.byZone) >= maxNotedPins):
		return errNoRoom
	}

	until := b.now().Add(noteLife)
	note, err := b.put(cluster.Note{Topic: cluster.TopicRollover, Key: r.Zone, Value: r.text(), Until: until})
	if err == nil {
		b.byZone[r.Zone] = note
	}
	return err
}

// carries reports whether a note has a rollover, or a newer one.
func carries(note cluster.Note, r Rollover) bool {
	var sent Rollover
	return json.Unmarshal(note.Value, &sent) == nil && r.compareSteps(sent) <= 0
}

// has reports whether a zone has a note.
func (b *noteBridge) has(zone string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	_, noted := b.byZone[zone]
	return noted
}

// sendNotes renews notes that are missing, outdated or about to expire. Changed keys get the free notes before pins do.
func (s *States) sendNotes() {
	list, _ := s.since(0)
	today := dayOf(s.Now())
	for _, pins := range []bool{false, true} {
		for _, r := range list {
			if pins != (r.Steps == 0) || r.unseenFor(notedDays, today) {
				continue
			}
			if err := s.notes.send(r); err != nil && err != errNoRoom {
				s.Logger.Warn("cannot send the state of a key to nodes of release 0.2.0", "zone", r.Zone, "error", err)
				return
			}
		}
	}
}
