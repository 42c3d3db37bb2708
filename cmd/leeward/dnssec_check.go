package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/serving/dnssec"
	"leeward/internal/util"
)

// checkStep returns why the next step is not safe, or else the TTL of the DS in the parent zone, which is 0 if it is
// unknown.
func (r *keyRoll) checkStep(ctx context.Context, zone api.SignedZoneMembers, parent *parents) (ttl uint32, err error) {
	switch {
	case r.force:
		return 0, nil
	case r.unsign && !r.abort, r.abort && isUnsigning(zone.Stage):
		return r.checkUnsign(ctx, zone, parent)
	}
	return r.check(ctx, zone, parent)
}

// memberError returns the problem of a server as an error.
func memberError(m api.SigningMember) error {
	return fmt.Errorf("%s %s: first %s", m.Name, m.Problem, m.Do)
}

// glanceTime limits how long the first step asks the parent zone for the TTL of its DS. The second step asks again.
const glanceTime = time.Second

// check returns an error if the next step of a key rollover is not safe, or else the TTL of the DS in the parent zone.
// The table has the conditions for a step forward, and for a step back with --abort.
//
//	stage                   forward                            back
//	any                     all nodes sign with the same keys  the same
//	any but stable          so do all secondaries              published: none signs with the next key
//	published               -                                  the parent has no DS of the next key alone
//	switched                the parent has the DS of the next  -
//	                        key, and not that of the old one
func (r *keyRoll) check(ctx context.Context, zone api.SignedZoneMembers, parent *parents) (ttl uint32, err error) {
	back := r.abort && zone.Stage == string(dnssec.Published)
	wrong := problemMembers(zone.Members)
	// Some members cannot be asked, because they have only a shared address.
	wrong = slices.DeleteFunc(wrong, func(m api.SigningMember) bool { return m.State == api.SigningUnknown })
	for _, m := range problemMembers(zone.Secondaries) {
		lacksNext := m.State == api.SigningOther && slices.ContainsFunc(zone.Keys, func(k api.SigningKey) bool {
			return !k.Signs && !k.Foreign && !slices.Contains(m.Tags, k.Tag)
		})
		if !r.abort || back && !lacksNext {
			wrong = append(wrong, m)
		}
	}
	if len(wrong) > 0 {
		return 0, memberError(wrong[0])
	}

	limit := parentTime
	if zone.Stage == string(dnssec.Stable) {
		limit = glanceTime
	}
	if !r.abort && zone.Stage == string(dnssec.Confirmed) {
		return 0, nil
	}
	records, ttl, err := parent.askTTL(ctx, zone.Zone, limit)
	if !back && (r.abort || zone.Stage != string(dnssec.Switched)) {
		return ttl, nil // only the TTL matters; if it stays unknown, the node waits for a day
	}
	if err != nil {
		return 0, fmt.Errorf("%w (use --parent, or --force if you know that it has the right one)", err)
	}
	return ttl, checkParent(zone.Keys, records, back)
}

// checkParent returns an error unless the parent zone has the DS of the key that stays. A step forward also needs that
// of the old key to be gone. Other DS records must go too, unless the zone has foreign keys.
func checkParent(keys []api.SigningKey, records []*dns.DS, back bool) error {
	wanted := parentKeys(keys)
	has := matchDS(wanted, records).matching
	foreign := slices.ContainsFunc(keys, func(k api.SigningKey) bool { return k.Foreign })
	leaving := slices.DeleteFunc(slices.Clone(keys), func(k api.SigningKey) bool { return k.Foreign || k.Parent })
	old := matchDS(leaving, records).matching

	switch {
	case len(has) == 0 && foreign && (!back || len(records) > 0):
		return fmt.Errorf("the parent zone lacks a DS. It has: %s. Keep that of any other provider, and add\n%s",
			dsTags(records), dsOf(wanted))
	case back && len(records) > 0 && len(has) == 0:
		return fmt.Errorf("the parent zone has the DS of the next key (%s): first replace it by\n%s",
			dsTags(records), dsOf(wanted))
	case back:
	case len(has) == 0:
		return fmt.Errorf("the parent zone does not have the DS of the new key yet. It has: %s. Give the registrar\n%s",
			dsTags(records), dsOf(wanted))
	case foreign && len(old) > 0:
		return fmt.Errorf("the parent zone still has the DS of the old key (%s): remove only that one at the registrar",
			tagList(old))
	case !foreign && len(has) < len(records):
		return fmt.Errorf("the parent zone still has another DS: %s. Remove it at the registrar, so that only this one is left\n%s",
			dsTags(records), dsOf(wanted))
	}
	return nil
}

// checkUnsign returns why a step to an unsigned zone is not safe, or else the TTL of the DS in the parent zone if it
// was asked. After the first step, the parent must have no DS.
func (r *keyRoll) checkUnsign(ctx context.Context, zone api.SignedZoneMembers, parent *parents) (ttl uint32, err error) {
	isDeaf := func(m api.SigningMember) bool { return m.Lost && m.Problem != "" }
	if lost := slices.IndexFunc(zone.Members, isDeaf); lost >= 0 {
		return 0, memberError(zone.Members[lost])
	}
	if r.abort {
		return 0, nil
	}
	records, ttl, err := parent.askTTL(ctx, zone.Zone, parentTime)
	switch {
	case err != nil:
		return 0, fmt.Errorf("%w (use --parent, or --force if you know that it has none)", err)
	case isUnsigning(zone.Stage) && len(records) > 0:
		return 0, fmt.Errorf("the parent zone still has a DS (%s): first remove it at the registrar", dsTags(records))
	}
	return ttl, nil
}

// isUnsigning reports whether a zone is on the way to an unsigned one, or has arrived there.
func isUnsigning(stage string) bool {
	s := dnssec.Stage(stage)
	return s == dnssec.Leaving || s == dnssec.Removed || s == dnssec.Unsigned
}

// dsTags returns the key tags of DS records as text.
func dsTags(records []*dns.DS) string {
	if len(records) == 0 {
		return "none"
	}
	tags := util.Map(records, func(ds *dns.DS) uint16 { return ds.KeyTag })
	slices.Sort(tags)
	return tagList(slices.Compact(tags))
}

func dsOf(keys []api.SigningKey) string {
	return strings.Join(util.Map(keys, func(key api.SigningKey) string { return key.DS }), "\n")
}
