package dnssec

import (
	"fmt"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"leeward/zones"
	"leeward/zones/signing"
)

// unusedKeys checks that the keys which a rule has for a zone do what their files say.
//
//	zone or key                                     flaw
//	the zone is signed in its file                  key-unused
//	the key signs, although it is not active        key-inactive
//	the key is deleted, or is never published       key-unused
//	the key is not in a DNSKEY RRset signed there   key-unused
func (r *review) unusedKeys(zone *zones.Zone, rule *Rule) {
	if zone.Signer() == nil {
		if zone.Signed() {
			unused := "the secret in zones.signing is not used"
			if len(rule.Keys) > 0 {
				unused = "the keys " + strings.Join(rule.KeyFiles, ", ") + " are not used"
			}
			r.add(Flaw{Kind: "key-unused", Zone: zone.Origin(), What: unused + ", because the zone is signed already",
				Why: "Leeward does not renew its signatures",
				Do:  "remove the RRSIG, NSEC, NSEC3 and NSEC3PARAM records from the zone, or the zone from zones.signing"})
		}
		return
	}

	keys := zone.Signer().Keys()
	signers := keys.ZoneSigners()
	if len(offlineSignatures(zone)) == 0 {
		signers = slices.Concat(signers, keys.KeySigners())
	}
	for i, key := range rule.Keys {
		flaw, file := Flaw{Kind: "key-unused", Zone: zone.Origin()}, rule.KeyFiles[i]
		signs := slices.ContainsFunc(signers, func(k *signing.Key) bool {
			return !k.Revoked() && slices.Equal(k.DNSKEY(), key.DNSKEY())
		})
		switch {
		case signs && !key.Active(r.now):
			flaw.Kind, flaw.What = "key-inactive", fmt.Sprintf("the key %s signs, although it is not active by its dates", file)
			flaw.Why, flaw.Do = "no active key can take its place", "add an active key of the same kind, or change the dates with dnssec-settime"
		case key.Unused(r.now) != "":
			flaw.What, flaw.Why = fmt.Sprintf("the key %s is not used", file), key.Unused(r.now)
			flaw.Do = "remove it from zones.signing, or change its dates with dnssec-settime"
		case excludes(zone, key.DNSKEY()):
			flaw.What, flaw.Why = fmt.Sprintf("the key %s is not used", file), "the signed DNSKEY records in the zone file lack it"
			flaw.Do = "add its DNSKEY record and sign these records again, or remove the key from zones.signing"
		default:
			continue
		}
		r.add(flaw)
	}
}

// keySet checks the DNSKEY RRset in service.
//
//	the RRset                                             flaw
//	is signed elsewhere, and no signature is valid        keys-signature
//	is signed elsewhere, and the rule asks for CDS        cds-unused
//	is signed here, but not by a key-signing key          keys-signature
//	has a key of an algorithm that does not sign          algorithm-unsigned
//	has a foreign key whose provider is not in the CDS    cds-incomplete
func (r *review) keySet(zone *zones.Zone) {
	origin, keys := zone.Origin(), zone.Signer().Keys()
	set := zone.SetAt(origin, dns.TypeDNSKEY)
	switch {
	case set.SignedElsewhere():
		r.offline(zone)
	case !slices.ContainsFunc(keys.Published, func(k *signing.Key) bool { return signing.NeedsDS(k.DNSKEY()) }):
		r.add(Flaw{Kind: "keys-signature", Zone: origin, What: "no key-signing key signs the DNSKEY records",
			Why: "resolvers reject all answers if the parent zone has the DS of such a key",
			Do:  "add the key to zones.signing, or put its RRSIG record into the zone file"})
	case set.Len() == len(keys.Published):
		return // most zones have no foreign keys
	}

	var unsigned []string
	foreignEntry := false
	for _, key := range keysInService(zone) {
		signs := func(k *signing.Key) bool { return k.Algorithm().String() == key.Algorithm }
		if key.Foreign && !slices.ContainsFunc(keys.ZoneSigners(), signs) {
			unsigned = append(unsigned, fmt.Sprintf("%d (%s)", key.Tag, key.Algorithm))
		}
		foreignEntry = foreignEntry || key.Foreign && key.EntryPoint
	}
	if len(unsigned) > 0 {
		r.add(Flaw{Kind: "algorithm-unsigned", Zone: origin,
			What: "nothing is signed with the algorithm of the DNSKEY " + strings.Join(unsigned, ", "),
			Why:  "strict resolvers reject all answers (RFC 4035 section 2.2)",
			Do:   "remove the record, or use the same algorithm at all providers"})
	}

	cds := zone.SetAt(origin, dns.TypeCDS)
	if set.Len() > len(keys.Published) && !foreignEntry && cds != nil && cds.Len() == len(keys.ForCDS()) {
		r.add(Flaw{Kind: "cds-incomplete", Zone: origin, What: "the zone has the key of a second provider, but no CDS for it",
			Why: "a registry that obeys CDS removes the DS of that provider, and resolvers then reject its answers",
			Do:  "add the CDS and CDNSKEY records of that provider to the zone file"})
	}
}

// offline checks a DNSKEY RRset that is signed elsewhere.
func (r *review) offline(zone *zones.Zone) {
	var records []dns.RR
	keys := apexRecords[*dns.DNSKEY](zone, dns.TypeDNSKEY)
	for _, key := range keys {
		records = append(records, key)
	}
	fitting := slices.DeleteFunc(offlineSignatures(zone), func(s *dns.RRSIG) bool {
		return !slices.ContainsFunc(keys, func(key *dns.DNSKEY) bool { return s.Verify(key, records) == nil })
	})

	flaw := Flaw{Kind: "keys-signature", Zone: zone.Origin(), BarsDS: true, Why: "resolvers that validate reject all answers",
		Do: "sign the DNSKEY records again, and put them into the zone file"}
	switch {
	case len(fitting) == 0:
		flaw.What = "the signature in the zone file does not match the DNSKEY records"
		r.add(flaw)
	case !slices.ContainsFunc(fitting, func(s *dns.RRSIG) bool { return s.ValidityPeriod(r.now) }):
		flaw.What = fmt.Sprintf("the signature of the DNSKEY records is valid only from %s to %s",
			dns.TimeToString(fitting[0].Inception), dns.TimeToString(fitting[0].Expiration))
		flaw.reported = zone.Signer().ValidUntil().Before(r.now)
		r.add(flaw)
	}

	if zone.Signer().Keys().CDS && zone.SetAt(zone.Origin(), dns.TypeCDS) == nil {
		r.add(Flaw{Kind: "cds-unused", Zone: zone.Origin(), What: "cds: true has no effect",
			Why: "only the offline key-signing key can sign CDS records", Do: "put signed CDS and CDNSKEY records into the zone file"})
	}
}
