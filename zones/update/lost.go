package update

import (
	"crypto/sha256"

	"leeward/zones"
)

// Supersede returns the entry with which won can replace lost, a state from another history. The entry raises each
// serial above the one that the zone had in lost, so that secondaries fetch it, and removes the revoked tokens.
func (s Server) Supersede(won, lost *State, revoked [][sha256.Size]byte) Entry {
	e := won.revocations(revoked)
	for origin := range lost.Zones() {
		own, exists := s.baseSerial(won, origin)
		other, existed := s.baseSerial(lost, origin)
		if !exists && existed { // the zone is lost as a whole
			continue
		}

		offset := won.SerialOffset(origin)
		gap := int32(lost.SerialOffset(origin) - offset)
		if existed {
			gap += int32(other - own)
		}
		if gap >= 0 {
			offset += (uint32(gap)/serialStep + 1) * serialStep
			e.zones = append(e.zones, zoneEntry{origin: origin, offset: offset})
		}
	}
	return e
}

// baseSerial returns the serial of a zone without its offset, and whether the zone has a head or a file.
func (s Server) baseSerial(state *State, origin zones.Name) (uint32, bool) {
	if z := baseOf(s.Files, state, origin, s.Network); z != nil && z.Unready() == "" {
		return z.Serial(), true
	}
	return 0, false
}
