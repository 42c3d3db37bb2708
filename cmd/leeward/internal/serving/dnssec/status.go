package dnssec

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/miekg/dns"

	"leeward/cluster"
	"leeward/cmd/leeward/internal/api"
	"leeward/zones"
	"leeward/zones/transfer"
)

// MonitorOptions has what a Monitor needs from its node.
type MonitorOptions struct {
	Node    string // name of the node
	Signer  *Signer
	Zones   func() *zones.Set // zones before they are signed
	Members func() []cluster.Member
	Listen  func() []netip.AddrPort // addresses at which the node answers queries
	Source  func() Source
	Apply   func()                   // puts changed keys into service
	By      func(user string) string // returns the author of an order by this user

	Orders sync.Locker // locked while an operator's order is carried out
	Joined func() bool // reports whether the node has read the states of keys of the other members

	// The following fields lead to other servers that must apply a change of the key. They may be nil.
	Notified func() []transfer.Target
	Peers    func() []string // hosts in cluster.join
	LookUp   func(ctx context.Context, host string) ([]netip.Addr, error)
}

// Monitor describes the signed zones of a node, and compares their keys with those of the other members.
type Monitor struct {
	MonitorOptions
	mismatches atomic.Pointer[[]mismatch]
	known      knownFlaws
}

func NewMonitor(o MonitorOptions) *Monitor {
	m := &Monitor{MonitorOptions: o}
	m.mismatches.Store(&[]mismatch{})
	return m
}

// signedZones returns the signed versions in service, by name.
func (s *Signer) signedZones() map[zones.Name]*zones.Zone {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.served)
}

// SignedZones describes the zones that the node signs.
func (m *Monitor) SignedZones() []api.SignedZone {
	list := []api.SignedZone{}
	_, flaws := m.flaws()
	for _, zone := range m.Signer.signedZones() {
		list = append(list, m.describe(zone, flaws))
	}
	slices.SortFunc(list, func(a, b api.SignedZone) int { return strings.Compare(a.Zone, b.Zone) })
	return list
}

// SignedZone describes a zone that the node signs, and compares its keys with those of all living members.
func (m *Monitor) SignedZone(ctx context.Context, name zones.Name) (api.SignedZoneMembers, error) {
	zone := m.Signer.signedZones()[name]
	if zone == nil {
		why := whyUnsigned(m.Zones(), name)
		if slices.Contains(m.Signer.abandoned(m.Zones()), name) {
			why = fmt.Sprintf("%s %s: add it to zones.signing again, then run: leeward reload --config-too", name.Bare(), notSigned)
		}
		return api.SignedZoneMembers{}, &api.Refusal{Reason: why}
	}
	return m.compare(ctx, []*zones.Zone{zone})[0], nil
}

// whyUnsigned explains to an operator why the node does not sign a zone.
//
//	the zone                    the reason says
//	is not served here          which served zone has the name, if any
//	has no usable version       why
//	is a catalog                that these are not signed
//	is signed in its file       where to get its DS
//	is in no rule               how to sign it
func whyUnsigned(served *zones.Set, name zones.Name) string {
	zone, bare := served.Zone(name), name.Bare()
	switch {
	case zone == nil:
		if above := served.Find([]byte(name), dns.TypeSOA); above != nil {
			return fmt.Sprintf("there is no zone %s: the zone of that name is %s", bare, above.Origin().Bare())
		}
		return fmt.Sprintf("this node has no zone %s (see its zones: leeward status --all)", bare)
	case zone.Unready() != "":
		return fmt.Sprintf("%s cannot be signed, because it has no usable version: %s", bare, zone.Unready())
	case zone.Hidden():
		return bare + " is a catalog zone: these are not signed"
	case zone.Signed():
		return fmt.Sprintf("%s is signed in its file: get its DS from the program that signs it, or with: leeward check --delegation %[1]s", bare)
	}
	return fmt.Sprintf("%s is not signed: add it to zones.signing on all nodes, then run on each: leeward reload --config-too"+
		" (for a zone without a file, you can turn DNSSEC on in the console)", bare)
}

// describe returns a signed zone for the admin API.
func (m *Monitor) describe(zone *zones.Zone, flaws map[zones.Name][]Flaw) api.SignedZone {
	shown := api.SignedZone{Zone: zone.Origin().String(), Problem: zone.Unready(), Keys: []api.SigningKey{}, FileSerial: zone.FileSerial(), Serial: zone.Serial()}
	r, pinned, derived := m.Signer.stage(zone.Origin())
	shown.Steps, shown.Pinned = r.Steps, pinned
	if derived || r.Stage != Stable {
		shown.Stage = string(r.Stage)
	}
	if r.Ready.After(m.Signer.Now()) {
		shown.Ready = &r.Ready
	}

	shown.Flaws = findingsOf(flaws[zone.Origin()])
	signer := zone.Signer()
	if signer == nil {
		return shown
	}
	if doubt := m.doubt(); doubt.What != "" && derived && r.Steps == 0 {
		doubt.Zone = zone.Origin()
		shown.Flaws = append(shown.Flaws, findingsOf([]Flaw{doubt})...)
	}

	until := signer.ValidUntil()
	shown.ValidUntil, shown.Keys = &until, keysInService(zone)
	return shown
}

// recordText returns a record at the apex of a zone, in zone file format.
func recordText(origin zones.Name, rrtype uint16, rdata []byte) string {
	r := zones.Record{Owner: origin, Type: rrtype, RData: string(rdata)}
	return fmt.Sprintf("%s IN %s %s", origin, zones.TypeName(rrtype), r.Data())
}
