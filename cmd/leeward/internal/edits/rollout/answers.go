package rollout

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"leeward/cmd/leeward/internal/observe/capture"
	"leeward/dnsserver"
	"leeward/internal/util"
	"leeward/zones"
	"leeward/zones/update"
)

// triedAnswers compares the answers of the canary with those of the other nodes, which do not serve the newest edits yet. The canary
// computes both, so nothing is sent. One goroutine uses it.
type triedAnswers struct {
	versions    *Versions
	tap         func(dnsserver.Tap) (end func())
	compared    *Selection   // from which files was chosen
	files       *zones.Set   // the versions that other nodes have chosen
	edited      []zones.Name // the zones in which these differ from those of the canary
	preview     update.Preview
	own, others *zones.Set // the zones with the same dynamic records, as this node and the others serve them
	queries     *capture.Queue
	endTap      func() // nil: no edit is tried
	answers     Answers
	ownerOf     func(name string) string
	harmed      []string // customers whose names an edit of another zone has broken; at most manyCustomers
}

// The most answers to compare in a second, and the size of the queue in octets.
const (
	mostCompared = 1000
	comparedSize = 1 << 20
)

// look compares the answers since the last call, and returns all since the first edit that is tried.
func (t *triedAnswers) look(e Edits, tries bool) *Answers {
	t.chooseOthers(e)
	if !tries {
		t.end()
		return &t.answers
	}

	t.ownerOf = e.OwnerOf
	t.own, t.others = e.Served, e.Served.Replace(t.preview.Zones(t.edited, t.files, e.Records, e.Network))
	if t.endTap == nil {
		t.queries = capture.New(capture.Options{Size: comparedSize, Limit: true})
		t.endTap = t.tap(t.queries.Offer)
	}
	for {
		select {
		case b := <-t.queries.Full():
			for i := range b.Exchanges {
				t.compare(&b.Exchanges[i])
			}
			t.queries.Done(b)
		default:
			t.queries.Allow(mostCompared)
			return &t.answers
		}
	}
}

// end ends the comparison, because no edit is tried.
func (t *triedAnswers) end() {
	if t.endTap != nil {
		t.endTap()
	}
	t.endTap, t.answers, t.ownerOf, t.harmed = nil, Answers{}, nil, nil
	t.own, t.others, t.preview = nil, nil, update.Preview{}
}

// chooseOthers chooses the zones that the other nodes serve, if the zones have changed. It must also be called while no edit is tried, to
// know a zone that is removed later.
func (t *triedAnswers) chooseOthers(e Edits) {
	if e.Zones == t.compared {
		return
	}
	rules := e.Zones.Rules
	rules.Now, rules.Wait, rules.Canary = time.Now(), e.For, false
	t.compared, t.files = e.Zones, t.versions.Choose(e.Zones.Newest, e.Network, rules).Chosen
	t.edited = t.files.Changed(e.Zones.Chosen)
}

// compare counts an answer. It ignores errors that no zone causes, such as those for malformed queries and wrong signatures.
func (t *triedAnswers) compare(x *dnsserver.Exchange) {
	asked, ok := x.Question()
	if !ok || x.View == nil || asked.Opcode != dns.OpcodeQuery || asked.Class != dns.ClassINET || asked.Name == "" {
		return
	}
	switch x.Rcode() {
	case dns.RcodeSuccess, dns.RcodeNameError, dns.RcodeServerFailure, dns.RcodeRefused:
	default:
		return
	}

	if t.losesAddresses(x, asked) && !t.harmsFewCustomers(asked) {
		t.answers.addFor(asked.Name, noData, func() string { return noError })
		return
	}

	rcode := dns.RcodeToString[x.Rcode()]
	t.answers.addFor(asked.Name, rcode, func() string {
		own := func() string { return answerWith(t.own, x.View, asked).Rcode }
		if x.Rcode() != dns.RcodeServerFailure && own() != rcode { // an update has added the name since
			return rcode
		}

		others := answerWith(t.others, x.View, asked).Rcode
		if others == noError && own() == rcode && t.harmsFewCustomers(asked) {
			return rcode
		}
		return others
	})
}

// manyCustomers is how many customers an edit must harm before their errors count.
const manyCustomers = 3

// harmsFewCustomers reports whether a broken name is a customer's, in a zone that was not edited, and few customers
// have such names. Otherwise one customer could keep any name of the operator, by pointing an ALIAS at it.
func (t *triedAnswers) harmsFewCustomers(asked dnsserver.Question) bool {
	name := asked.Name.Lower()
	owner, zone := t.ownerOf(name.String()), t.others.Find([]byte(name), asked.Type)
	if owner == "" || zone == nil || slices.Contains(t.edited, zone.Origin()) || len(t.harmed) == manyCustomers {
		return false
	}

	t.harmed = util.AppendNew(t.harmed, owner)
	return len(t.harmed) < manyCustomers
}

// losesAddresses reports whether an edit has left a name without addresses as a side effect, although it still exists.
//
//	the name                                                  result
//	has no address of this family on the other nodes          false
//	still has an address of either family                     false
//	has other addresses, CNAME or ALIAS in its zone file      false: the edit says so
//	any other, such as one whose target was removed           true
func (t *triedAnswers) losesAddresses(x *dnsserver.Exchange, asked dnsserver.Question) bool {
	if asked.Type != dns.TypeA && asked.Type != dns.TypeAAAA || !isNoData(x) {
		return false
	}

	has := func(set *zones.Set, qtype uint16) bool {
		asked.Type = qtype
		isAddress := func(record string) bool { return strings.Fields(record)[3] == zones.TypeName(qtype) }
		return slices.ContainsFunc(answerWith(set, x.View, asked).Answer, isAddress)
	}
	if !has(t.others, asked.Type) || has(t.own, dns.TypeA) || has(t.own, dns.TypeAAAA) {
		return false
	}

	written := func(files *zones.Set, qtype uint16) string {
		name := []byte(asked.Name.Lower())
		if z := files.Find(name, qtype); z != nil && z.Unready() == "" {
			if s := z.Lookup(name, qtype).Set; s != nil {
				return fmt.Sprint(s.Type, slices.Collect(s.AsWritten().All()))
			}
		}
		return ""
	}
	edited := func(qtype uint16) bool { return written(t.files, qtype) != written(t.compared.Chosen, qtype) }
	return !edited(dns.TypeA) && !edited(dns.TypeAAAA)
}

// isNoData reports whether a response says that a name lacks the type (RFC 2308 section 2.2).
func isNoData(x *dnsserver.Exchange) bool {
	var m dns.Msg
	isSOA := func(rr dns.RR) bool { return rr.Header().Rrtype == dns.TypeSOA }
	return x.Rcode() == dns.RcodeSuccess && m.Unpack(x.Response) == nil && slices.ContainsFunc(m.Ns, isSOA)
}

// answerWith returns the answer of a view with other zones. It is empty if there is none.
func answerWith(set *zones.Set, v *dnsserver.View, asked dnsserver.Question) (answer dnsserver.Explanation) {
	defer func() { _ = recover() }() // the canary has recovered from the same bug, and logged it

	view := *v
	view.Zones = set
	if e, err := view.Reason(asked.Name, asked.Type, asked.Asker); err == nil {
		answer = *e
	}
	return answer
}
