package zones

import (
	"slices"

	"github.com/miekg/dns"
)

// maxCompared is the maximum number of records in a signed zone of which all are compared for a difference. In larger zones, only changed
// names are compared.
const maxCompared = 20_000

// SignedSince returns the difference from the signed version with this serial, or false if other servers must fetch the whole zone. It
// signs the earlier version again, which gives the same signatures.
//
//	serial                                       result
//	of this zone and day                         an empty change
//	of a version that was served here,
//	signed in the same way                       the difference
//	any other                                    false
//	of another day, in a large zone              false: too many signatures were renewed
//	any, in a zone with ALIAS                    false: nobody knows which addresses the ALIAS had
func (z *Zone) SignedSince(serial uint32) (*Change, bool) {
	if z.withoutAdded != nil {
		return z.withoutAdded.SignedSince(serial)
	}
	if serial == z.serial {
		return &Change{Before: z.soa.record(0), After: z.soa.record(0)}, true
	}
	if !slices.Contains(z.signer.earlierSerials, serial) {
		return nil, false
	}
	if z.hasALIAS() {
		return nil, false
	}
	before := z.versionWithSerial(serial)
	if before == nil || before.hasALIAS() {
		return nil, false
	}
	change := &Change{Before: before.soa.record(0), After: z.soa.record(0)}
	is, was := z.differingParts(before)
	old := map[Record]bool{}
	for r := range before.signedRecords(was, nil) {
		old[r] = true
	}
	for r := range z.signedRecords(is, nil) {
		if !old[r] && r.Type != dns.TypeSOA {
			change.Added = append(change.Added, r)
		}
		delete(old, r)
	}
	for r := range old {
		if r.Type != dns.TypeSOA {
			change.Removed = append(change.Removed, r)
		}
	}
	if len(change.Added)+len(change.Removed) >= z.Records()+2*z.denial.links.len() {
		return nil, false // the whole zone is smaller
	}
	return change, true
}

// signedPart is a part of a signed zone.
type signedPart struct {
	names []Name // in lower case
	links []denialLink
}

// differingParts returns the parts of this and another signed version in which they can differ, besides the apex. It
// returns nil if they can differ anywhere.
func (z *Zone) differingParts(other *Zone) (own, others *signedPart) {
	how := Signing{NSEC3: z.denial.hashed != nil, Before: other}
	names, few := how.changedNames(z)
	if !few || other.signer.day != z.signer.day || other.signer.id != z.signer.id {
		return nil, nil
	}

	slices.Sort(names)
	return &signedPart{names, z.denial.links.without(other.denial.links)},
		&signedPart{names, other.denial.links.without(z.denial.links)}
}

// versionWithSerial returns the signed version that had this serial, or nil if it is not known, or takes long to compare.
func (z *Zone) versionWithSerial(serial uint32) *Zone {
	plain := z.signer.unsigned
	for _, from := range append([]uint32{plain.serial}, plain.fileSerials()...) {
		age := (z.serial - plain.serial - (serial - from)) / daySeconds
		if age > renewAfter*2 || serialOffset(z.signer.day-age, z.signer.keys, z.denial.hashed != nil) != serial-from {
			continue
		}
		if from != plain.serial {
			change, ok := plain.Since(from)
			if !ok {
				return nil
			}
			earlier, err := plain.Apply(change.inverse())
			if err != nil {
				return nil
			}
			plain = earlier
		}
		how := Signing{Keys: z.signer.keys, NSEC3: z.denial.hashed != nil, Day: z.signer.day - age, Cache: z.signer.cache, Before: z}
		if z.Records() > maxCompared && (age > 0 || z.apex.digest() != nil || !how.Fast(plain)) {
			return nil
		}
		return plain.Sign(how)
	}
	return nil
}

// fileSerials returns the serials in the history of the file, newest first.
func (z *Zone) fileSerials() (list []uint32) {
	changes := z.History()
	for i := len(changes) - 1; i >= 0 && changes[i].forward(); i-- {
		list = append(list, changes[i].From())
	}
	return list
}

func (z *Zone) hasALIAS() bool { return z.content.aliases > 0 }
