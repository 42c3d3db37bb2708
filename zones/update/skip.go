package update

// AfterBatches returns the same records with the serials that their zones would have after more batches of updates. When records are
// restored from a backup, secondaries may have a later version, and only fetch a zone whose serial is higher than that.
func (s *State) AfterBatches(batches uint32) *State {
	e := Entry{}
	for origin, c := range s.zones {
		e.zones = append(e.zones, zoneEntry{origin: origin, offset: c.offset + batches*serialStep})
	}
	return s.With(e)
}
