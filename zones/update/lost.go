package update

import (
	"cmp"
	"crypto/sha256"
	"maps"
	"slices"

	"leeward/zones"
)

// Lost is what must outlast a State from another history, when that state is replaced.
type Lost struct {
	Serials map[zones.Name]uint32 // of its zones, without what signing adds
	Moved   map[zones.Name]string // see State.Homes
	Created map[zones.Name]bool   // the moved zones that had no file before their move
	Revoked [][sha256.Size]byte   // see State.Revoked
}

// Losing returns what must outlast a state that this server has served.
func (server Server) Losing(s *State, revoked [][sha256.Size]byte) Lost {
	l := Lost{Serials: map[zones.Name]uint32{}, Moved: s.Homes(), Created: map[zones.Name]bool{}, Revoked: revoked}
	for origin := range s.Zones() {
		l.Created[origin] = l.Moved[origin] != "" && s.Home(origin).Left == nil
		if serial, known := server.serial(s, origin); known {
			l.Serials[origin] = serial
		}
	}
	return l
}

// serial returns the serial of a zone with its dynamic records, and whether the zone has a head or a file.
func (server Server) serial(s *State, origin zones.Name) (uint32, bool) {
	if z := baseOf(server.Files, s, origin, server.Network); z != nil && z.Unready() == "" {
		return z.Serial() + s.SerialOffset(origin), true
	}
	return 0, false
}

// Supersede returns the entry with which s can replace a lost state. The entry raises each serial above the lost one,
// so that secondaries fetch the zone, and removes what was revoked. A lost move may have left a second file behind,
// so the entry also records the present home of such a zone.
func (server Server) Supersede(s *State, lost Lost) Entry {
	e := s.revocations(lost.Revoked)
	for _, origin := range slices.Sorted(maps.Keys(lost.Serials)) {
		if own, known := server.serial(s, origin); known && !zones.Ahead(own, lost.Serials[origin]) {
			steps := (lost.Serials[origin]-own)/serialStep + 1
			e.zones = append(e.zones, zoneEntry{origin: origin, offset: s.SerialOffset(origin) + steps*serialStep})
		}
	}

	b := server.newBatch(s.With(e))
	for origin, node := range lost.Moved {
		if s.Home(origin).Node != "" {
			continue
		}

		if head := s.DeletedHead(origin); head != nil && s.Head(origin) == nil && lost.Created[origin] {
			e.zones = append(e.zones, b.deleteHome(origin, node, head.Deleted))
			continue
		}
		if head := s.Head(origin); head != nil && (lost.Created[origin] || server.Files.Zone(origin) == nil) {
			head = head.withLabel(replacesFile, "yes")
			e.zones = append(e.zones, zoneEntry{origin: origin, offset: b.state.SerialOffset(origin), head: head})
		}
		node = cmp.Or(server.Sources.FileNode(origin), node)
		e.zones = append(e.zones, b.setHome(origin, map[uint16][]string{homeNode: {node}}))
	}
	return e
}
