package dnsserver

import (
	"cmp"
	"fmt"
	"net/netip"
	"strings"

	"leeward/internal/util"
	"leeward/steering"
	"leeward/steering/geo"
	"leeward/zones"
)

// trace records the steps to an answer.
type trace struct {
	locate *geo.Map                     // finds the location of the client; may be nil
	sees   func(origin zones.Name) bool // selects the zones of a Part; nil: the reader is an operator
	left   bool                         // the answer has led into a zone that the reader does not see

	dynamic func(origin, owner zones.Name, qtype uint16) bool // View.Dynamic
	zone    *zones.Zone                                       // zone that contains the name in the question
	steps   []string
	set     *zones.RRset // first steered RRset of the answer; nil: none
	ttl     uint32       // TTL of this RRset before steering
	choice  steering.Choice
	client  steering.Client
	hosts   []zones.Name // hosts whose addresses were used
	result  string       // step that lists these addresses; it follows the steps of the policy
}

// lookup adds a step with the result for one name.
func (tr *trace) lookup(name []byte, found *zones.Result) {
	result := ""
	switch found.Kind {
	case zones.Answer:
		result = "has the records"
	case zones.CNAME:
		result = "has a CNAME"
	case zones.Alias:
		result = "has an ALIAS to " + zones.Name(found.Set.RData(0)).String()
	case zones.DNAME:
		result = "has a DNAME at " + found.Set.Owner.String()
	case zones.Referral:
		result = "delegates " + found.Set.Owner.String()
	case zones.NXDomain:
		result = "does not have the name"
	default:
		result = "has the name, but not this type"
	}

	if found.Wildcard {
		result += ", from a wildcard"
	}
	if set := found.Set; set != nil && tr.dynamic != nil &&
		tr.dynamic(found.Zone.Origin(), set.Owner.Lower(), set.Type) {
		result += ", from a dynamic update"
	}

	if found.Zone.Adds(zones.Name(name)) {
		result += ", with added challenge tokens"
	}

	if tr.zone == nil {
		tr.zone = found.Zone
	}
	tr.steps = append(tr.steps, fmt.Sprintf("%s: zone %s %s", zones.Name(name), found.Zone.Origin(), result))
}

// steer records the choice for the first steered RRset, and ignores later RRsets.
func (tr *trace) steer(set *zones.RRset, ttl uint32, choice steering.Choice, client steering.Client) {
	if tr.set == nil {
		tr.set, tr.ttl, tr.choice, tr.client = set, ttl, choice, client
	}
}

// host records a step with the addresses of a host.
func (tr *trace) host(name []byte, host *Host) {
	addrs := cmp.Or(strings.Join(util.Map(host.addrs(), netip.Addr.String), ", "), "no address")
	tr.result = fmt.Sprintf("%s: the host gives %s", zones.Name(name), addrs)
	tr.hosts = append(tr.hosts, zones.Name(name))
}

// hint records a step that says which address hints are selected for a target.
func (tr *trace) hint(name []byte, qtype uint16, steered bool) {
	given := "all, because it is not steered here"
	if steered {
		given = "the same addresses as in its answer"
	}
	step := fmt.Sprintf("address hints for %s %s: %s", zones.Name(name), zones.TypeName(qtype), given)
	tr.steps = append(tr.steps, step)
}

// hides reports whether a zone must be kept out of the explanation, because the reader is not permitted to see it.
func (tr *trace) hides(zone *zones.Zone) bool {
	hidden := tr.sees != nil && !tr.sees(zone.Origin())
	tr.left = tr.left || hidden
	return hidden
}
