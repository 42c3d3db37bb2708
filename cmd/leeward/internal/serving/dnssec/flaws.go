package dnssec

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"leeward/zones"
	"leeward/zones/signing"
)

// Flaw is a reason why resolvers reject answers of a zone, now or later, or a setting for signing that has no effect.
type Flaw struct {
	Kind     string // name of the lint
	Zone     zones.Name
	What     string
	Why, Do  string
	BarsDS   bool // resolvers reject answers as soon as the parent of Zone has a DS
	reported bool // the status of a node reports it in another way
}

func (f Flaw) text() string { return fmt.Sprintf("%s: %s: %s", f.Zone.Bare(), f.What, f.Why) }

// review finds flaws in the zones of a node.
type review struct {
	served      *zones.Set           // after signing
	named       map[zones.Name]*Rule // the rules that name their zones
	transferred func(zones.Name) bool
	now         time.Time
	draft       bool // the zones are not in service, so derived keys may differ from those of the cluster

	found []Flaw
}

// flaws returns all flaws, ordered by kind and zone.
func (r *review) flaws() []Flaw {
	for zone := range r.served.Each() {
		if zone.Hidden() {
			continue
		}
		r.delegation(zone)
		if rule := r.named[zone.Origin()]; rule != nil {
			r.unusedKeys(zone, rule)
		}
		if zone.Signer() != nil {
			r.expire(zone)
			r.keySet(zone)
			r.requestedDS(zone)
		}
	}

	slices.SortFunc(r.found, func(a, b Flaw) int {
		return cmp.Or(strings.Compare(a.Kind, b.Kind), cmp.Compare(a.Zone, b.Zone), strings.Compare(a.What, b.What))
	})
	return r.found
}

func (r *review) add(f Flaw) { r.found = append(r.found, f) }

// delegation checks how a zone is delegated, if the zone above it is served here too, and signed.
//
//	the zone above has                        flaw
//	NS records at a name between the two      none: another server delegates the zone
//	no NS records for the zone                not-delegated
//	NS records, and no DS                     none
//	a DS, but the zone is unsigned            ds-mismatch
//	no DS of a key of the zone                ds-mismatch
func (r *review) delegation(zone *zones.Zone) {
	origin := zone.Origin()
	if len(origin) == 1 {
		return
	}
	parent := r.served.Find([]byte(origin[1+int(origin[0]):]), dns.TypeSOA)
	if parent == nil || !parent.Signed() || parent.Hidden() {
		return
	}

	name := origin.Bare()
	cut := parent.Lookup([]byte(origin), dns.TypeNS)
	if cut.Kind != zones.Referral {
		r.add(Flaw{Kind: "not-delegated", Zone: parent.Origin(), BarsDS: true,
			What: fmt.Sprintf("the zone is signed, and has no NS records for %s, which is served here too", name),
			Why:  "resolvers that validate reject all answers of " + name,
			Do:   fmt.Sprintf("add the NS records of %s to the zone %s", name, parent.Origin().Bare())})
		return
	}

	records := decode[*dns.DS](cut.Set.DS())
	if cut.Set.Owner.Lower() != origin || len(records) == 0 || zone.Unready() != "" {
		return
	}
	flaw := Flaw{Kind: "ds-mismatch", Zone: parent.Origin(), BarsDS: true,
		Why: "resolvers that validate reject all answers of " + name}
	switch {
	case !zone.Signed():
		flaw.What, flaw.Do = fmt.Sprintf("the zone has a DS for %s, which is unsigned", name), "sign "+name+", or remove the DS"
	case r.draft && r.derives(zone), matchesAny(records, apexRecords[*dns.DNSKEY](zone, dns.TypeDNSKEY)):
		return
	default:
		flaw.What, flaw.Do = fmt.Sprintf("the DS for %s matches no key of that zone", name), "replace it: leeward dnssec ds "+name
	}
	r.add(flaw)
}

// derives reports whether a zone is signed with keys from a secret.
func (r *review) derives(zone *zones.Zone) bool {
	rule := r.named[zone.Origin()]
	return zone.Signer() != nil && (rule == nil || len(rule.Keys) == 0)
}

func matchesAny(records []*dns.DS, keys []*dns.DNSKEY) bool {
	return slices.ContainsFunc(records, func(ds *dns.DS) bool {
		return slices.ContainsFunc(keys, func(key *dns.DNSKEY) bool { return Matches(ds, key) })
	})
}

// Matches reports whether a DS record refers to a key.
func Matches(ds *dns.DS, key *dns.DNSKEY) bool {
	own := key.ToDS(ds.DigestType)
	return own != nil && own.KeyTag == ds.KeyTag && own.Algorithm == ds.Algorithm && strings.EqualFold(own.Digest, ds.Digest)
}

// requestedDS checks that the CDS records include a key that signs the DNSKEY records here (RFC 7344 section 4.1).
func (r *review) requestedDS(zone *zones.Zone) {
	origin := zone.Origin()
	if zone.SetAt(origin, dns.TypeCDS) == nil || zone.SetAt(origin, dns.TypeDNSKEY).SignedElsewhere() ||
		r.draft && r.derives(zone) {
		return
	}

	signers := zone.Signer().Keys().KeySigners()
	for _, cds := range apexRecords[*dns.CDS](zone, dns.TypeCDS) {
		removesDS := cds.Algorithm == 0
		if removesDS || slices.ContainsFunc(signers, func(k *signing.Key) bool { return k.Tag() == cds.KeyTag }) {
			return
		}
	}
	r.add(Flaw{Kind: "cds-incomplete", Zone: origin, What: "no CDS record is for a key that signs the DNSKEY records here",
		Why: "a registry that obeys CDS removes the DS of that key, and resolvers then reject all answers",
		Do:  "set cds: true, or correct SyncPublish and SyncDelete of the keys"})
}

// expire checks that other servers stop answering before their signatures end (RFC 6781 section 4.4.1).
func (r *review) expire(zone *zones.Zone) {
	if r.transferred == nil || !r.transferred(zone.Origin()) {
		return
	}
	for _, soa := range decode[*dns.SOA](zone.SOA()) {
		if time.Duration(soa.Expire)*time.Second > zones.ShortestValidity {
			r.add(Flaw{Kind: "expire-signatures", Zone: zone.Origin(),
				What: fmt.Sprintf("the SOA expire value %d is longer than the %d days for which signatures are sure to last",
					soa.Expire, zones.ShortestValidity/(24*time.Hour)),
				Why: "a secondary that cannot reach a node goes on with expired signatures, which resolvers reject",
				Do:  "set expire in the SOA record to 604800"})
		}
	}
}
