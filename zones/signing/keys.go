package signing

import (
	"slices"
	"time"
)

// Keys has the current keys of a zone, and their uses. It is immutable.
type Keys struct {
	Published []*Key // in the DNSKEY RRset
	Zone      *Key   // one of Published, which signs all other RRsets; nil: the zone is unsigned
	Parent    *Key   // published as CDS and CDNSKEY, which ask the parent zone for a DS (RFC 7344); nil: none
	Withdrawn bool   // signing ends: CDS and CDNSKEY ask the parent zone to remove all DS records (RFC 8078 section 4)
	Changes   uint32 // how often the keys of the zone have changed

	CDS   bool      // always publish CDS and CDNSKEY, not only while a key changes
	Dated time.Time // the latest past date in a key file; it raises the serial on that day

	own *uses // set by Use; nil: Zone signs the zone, and all secure entry points sign the keys
}

// ZoneSigners returns the keys that sign all RRsets except DNSKEY, CDS and CDNSKEY.
func (k Keys) ZoneSigners() []*Key {
	if k.own != nil {
		return k.own.zoneSigners
	}
	return []*Key{k.Zone}
}

// KeySigners returns the keys that sign the DNSKEY RRset. Those that are not revoked also sign CDS and CDNSKEY.
func (k Keys) KeySigners() []*Key {
	if k.own != nil {
		return k.own.keySigners
	}
	return firstOf(k.EntryPoints(), k.ZoneSigners())
}

// ForParent returns the keys that need a DS in the parent zone.
func (k Keys) ForParent() []*Key {
	switch {
	case k.Withdrawn, k.Zone == nil:
		return nil
	case k.Parent != nil:
		return []*Key{k.Parent}
	case k.own != nil:
		return k.own.forParent
	case k.Zone.SecureEntryPoint():
		return []*Key{k.Zone}
	}
	return k.EntryPoints()
}

// ForCDS returns the keys to publish as CDS and CDNSKEY. The SyncPublish and SyncDelete dates in the file of a key
// take precedence.
func (k Keys) ForCDS() []*Key {
	switch {
	case k.own != nil && k.CDS:
		return slices.Concat(k.own.synced, only(k.own.forParent, k.own.syncsWithoutDate))
	case k.own != nil:
		return k.own.synced
	case k.CDS, k.Parent != nil:
		return k.ForParent()
	}
	return nil
}

// Retired returns the keys that must not be in the DNSKEY RRset, even if the zone file has them.
func (k Keys) Retired() []*Key {
	if k.own != nil {
		return k.own.retired
	}
	return nil
}

// EntryPoints returns the published keys that are secure entry points.
func (k Keys) EntryPoints() []*Key { return only(k.Published, (*Key).SecureEntryPoint) }

// only returns the keys that pass a test.
func only(list []*Key, test func(*Key) bool) []*Key {
	return slices.DeleteFunc(slices.Clone(list), func(k *Key) bool { return !test(k) })
}

// firstOf returns the first list that is not empty.
func firstOf(lists ...[]*Key) []*Key {
	for _, list := range lists {
		if len(list) > 0 {
			return list
		}
	}
	return nil
}
