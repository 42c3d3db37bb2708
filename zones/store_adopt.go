package zones

import "time"

// Forgets reports whether z must not replace other, a copy that a follower has. The first matching row applies:
//
//	case                                                            result
//	z has the records of other, or has had them                     false
//	other precedes the history of z, which may have been trimmed    false
//	other has a higher serial, or a record that z lacks             true
//	z only adds records                                             false
func (z *Zone) Forgets(other *Zone) bool {
	history, digest := z.History(), z.Digest()
	for i := len(history) - 1; i >= 0 && digest != other.Digest(); i-- {
		digest = digest.Before(history[i])
	}

	trimmed := len(history) == maxChanges || len(history) > 0 && z.HistoryOctets()+2*z.content.size > minOctets
	if digest == other.Digest() || trimmed && Ahead(history[0].From(), other.serial) {
		return false
	}
	return Ahead(other.serial, z.serial) || z.content.lacksRecordsOf(other)
}

func (c *content) lacksRecordsOf(z *Zone) bool {
	var change Change
	change.addDifferences(z.content.sets(), c.sets())
	return len(change.Removed) > 0
}

// Adopt serves a follower's copy if the version in service forgets it, and reports whether it does. The file is then
// held until it has all records of the copy, or Reload accepts it.
func (s *Store) Adopt(other *Zone) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	st := s.states[id{origin: other.origin}]
	if st == nil || st.zone == nil || !st.zone.Forgets(other) {
		return false
	}

	before, serial, note := st.zone, other.serial, st.zone.Note()
	if !Ahead(serial, before.serial) && !other.content.coversSerial() { // secondaries may have fetched the file
		serial = before.serial + 1
	}
	if note.Rejected == (Digest{}) {
		note.Rejected, note.RejectedSerial = before.Digest(), note.FileSerial
	}
	note.FileSerial, note.RolledBack = other.serial, time.Time{}

	// The change has no time: it is not a new edit, which would wait for a canary or a delay.
	st.zone = other.content.build(s.network, serial).After(before, time.Time{}).WithNote(note)
	if st.loaded = s.config.Now(); st.err() == nil || st.isHeld() {
		st.hold(0)
	}
	s.save(st)
	s.publish()
	s.logProblems(st.outcome(Held))
	return true
}

// adopted reports whether z comes from Adopt, and its file is held.
func (z *Zone) adopted() bool {
	history := z.History()
	return z.note != nil && len(history) > 0 && history[len(history)-1].At.IsZero()
}
