package check

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"

	"leeward/cmd/leeward/internal/api"
	"leeward/internal/util"
	"leeward/zones"
)

// Limits of a comparison.
const (
	atOnce      = 4  // concurrent queries
	maxTimeouts = 12 // then the server counts as gone, and gets no more queries
)

var (
	// usualTypes are asked for at every name, because the zone may lack them.
	usualTypes = []uint16{dns.TypeA, dns.TypeAAAA, dns.TypeMX, dns.TypeTXT, dns.TypeCAA, dns.TypeSRV, dns.TypeHTTPS}
	// ownTypes are replaced in a move, so they are not compared.
	ownTypes = []uint16{dns.TypeSOA, dns.TypeRRSIG, dns.TypeNSEC, dns.TypeNSEC3, dns.TypeNSEC3PARAM, dns.TypeDNSKEY,
		dns.TypeCDS, dns.TypeCDNSKEY, dns.TypeZONEMD, zones.TypeALIAS}

	usualNames = strings.Fields(`* www mail smtp imap webmail ftp autodiscover autoconfig mta-sts _mta-sts _smtp._tls
		_dmarc default._bimi _acme-challenge _autodiscover._tcp _imaps._tcp _submission._tcp _sip._tls
		_sipfederationtls._tcp enterpriseregistration enterpriseenrollment`)
	usualSelectors = strings.Fields(`default dkim mail google selector1 selector2 k1 k2 k3 s1 s2 fm1 fm2 fm3
		protonmail protonmail2 protonmail3 zoho zmail sig1 mandrill mailjet resend`)
)

// OldServer is the name server that a zone moves away from.
type OldServer struct {
	Addr    string        // with the port
	Timeout time.Duration // of one answer

	timeouts atomic.Int32
}

// question is a query, and then its result.
type question struct {
	name    zones.Name
	typ     uint16
	guessed bool // the zone does not have the name

	old []zones.Record
	err error
}

// Compare asks the server for all names and types of a zone, and for the usual ones that the zone lacks. It returns an
// error if the server does not serve the zone.
func (s *OldServer) Compare(ctx context.Context, z *zones.Zone) (*api.Comparison, error) {
	soa, err := s.ask(ctx, z.Origin(), question{name: z.Origin(), typ: dns.TypeSOA})
	if err == nil && (len(soa) == 0 || soa[0].Type != dns.TypeSOA) {
		err = errors.New("it has no SOA record there")
	}
	if err != nil {
		return nil, fmt.Errorf("cannot compare %s with %s: %w", z.Origin().Bare(), s.Addr, err)
	}

	list := questions(z)
	var all sync.WaitGroup
	for first := range atOnce {
		all.Go(func() {
			for i := first; i < len(list); i += atOnce {
				list[i].old, list[i].err = s.ask(ctx, z.Origin(), list[i])
			}
		})
	}
	all.Wait()

	result := &api.Comparison{Server: s.Addr, Questions: len(list), Differences: []api.Mismatch{}}
	seen := map[string]bool{}
	for _, q := range list {
		d := difference(z, q)
		if d.Kind == api.Unanswered {
			result.Unanswered++
		}

		// A CNAME or a referral is the answer for all types, and a wildcard for all guessed names.
		key := fmt.Sprint(d.Kind, d.Old, d.New, d.Why)
		repeated := seen[d.Name+key] || q.guessed && d.Kind != api.Unanswered && seen["*."+z.Origin().String()+key]
		if d.Kind != "" && !repeated && !errors.Is(q.err, errGone) {
			seen[d.Name+key] = true
			result.Differences = append(result.Differences, d)
		}
	}
	return result, nil
}

// questions returns the queries for a zone. The wildcard precedes the other guessed names.
func questions(z *zones.Zone) (list []question) {
	seen := map[zones.Record]bool{}
	add := func(name zones.Name, guessed bool, types ...uint16) {
		for _, typ := range types {
			if key := (zones.Record{Owner: name, Type: typ}); !seen[key] {
				seen[key], list = true, append(list, question{name: name, typ: typ, guessed: guessed})
			}
		}
	}

	add(z.Origin(), false, dns.TypeDNSKEY)
	for r := range z.All() {
		name := r.Owner.Lower()
		switch {
		case strings.HasPrefix(name.String(), "_steer."), r.Type == dns.TypeRRSIG, r.Type == dns.TypeNSEC3:
			continue
		case r.Type == dns.TypeNS && name != z.Origin():
			add(name, false, dns.TypeNS, dns.TypeDS)
		case r.Type != dns.TypeNS && !slices.Contains(ownTypes, r.Type):
			add(name, false, r.Type)
		}
		add(name, false, usualTypes...)
	}

	guess := func(label string, types ...uint16) {
		if name, err := zones.ParseName(label + "." + z.Origin().String()); err == nil { // else it is too long
			add(name, true, types...)
		}
	}
	for _, label := range usualNames {
		guess(label, dns.TypeA, dns.TypeAAAA, dns.TypeMX, dns.TypeTXT, dns.TypeSRV)
	}
	for _, selector := range usualSelectors {
		guess(selector+"._domainkey", dns.TypeTXT)
	}
	return list
}

// difference compares the old answer with that of the zone. The Kind is "" if they are the same. A name without records
// of the type counts like a missing name, because some signers answer both alike.
//
//	the old server                     the zone                      kind
//	gave no usable answer              any                           Unanswered
//	has DNSKEY records                 any                           Noted
//	has addresses or a CNAME           has an ALIAS                  Noted: the target is not resolved
//	has nothing                        has a name server's address   Noted
//	has other records                  any                           Different
//	has the same with another TTL      any                           Noted
func difference(z *zones.Zone, q question) api.Mismatch {
	found := z.Lookup([]byte(q.name), q.typ)
	var ours []zones.Record
	if found.Set != nil {
		for data := range found.Set.All() {
			ours = append(ours, zones.Record{Type: found.Set.Type, TTL: found.Set.TTL, RData: string(data)})
		}
	}

	d := api.Mismatch{Name: q.name.String(), Type: zones.TypeName(q.typ), Old: lines(q.old), New: lines(ours)}
	note := func(why string) { d.Kind, d.Why = api.Noted, why }
	switch {
	case q.err != nil:
		d.Kind, d.Why, d.New = api.Unanswered, q.err.Error(), []string{}
	case q.typ == dns.TypeDNSKEY && q.name == z.Origin():
		if len(q.old) > 0 && !slices.Equal(d.Old, d.New) {
			note("the old server signs the zone: a DS record for its keys at the registrar would break the move")
			d.Old, d.New = []string{}, []string{}
		}
	case found.Kind == zones.Alias && (len(q.old) > 0 || q.typ == dns.TypeAAAA):
		note("not compared: an ALIAS answers with the addresses of its target")
	case len(q.old) == 0 && len(ours) > 0 && isServerAddress(z, q):
		note("the address of a new name server")
	case !slices.Equal(d.Old, d.New):
		d.Kind = api.Different
	case len(ours) > 0 && ours[0].TTL != q.old[0].TTL:
		note(fmt.Sprintf("the TTL changes from %d to %d", q.old[0].TTL, ours[0].TTL))
	}
	return d
}

func isServerAddress(z *zones.Zone, q question) bool {
	isAddress := q.typ == dns.TypeA || q.typ == dns.TypeAAAA
	return isAddress && z.SetAt(z.Origin(), dns.TypeNS).Contains([]byte(q.name))
}

// lines returns type and data of records in a form that can be compared. Hosters split long texts at different places,
// and their readers join them (RFC 7208 section 3.3, RFC 6376 section 3.6.2.2).
func lines(records []zones.Record) []string {
	line := func(r zones.Record) string {
		r.RData = zones.Canonical(r.Type, r.RData)
		if r.Type != dns.TypeTXT {
			return zones.TypeName(r.Type) + " " + r.Data()
		}

		var text []byte
		for rest := r.RData; rest != ""; rest = rest[1+int(rest[0]):] { // the lengths have been checked
			text = append(text, rest[1:1+int(rest[0])]...)
		}
		return fmt.Sprintf("TXT %q", text)
	}
	return util.NotNil(slices.Sorted(slices.Values(util.Map(records, line))))
}

// ask returns the records that the server has for a question: those of the type, a CNAME, a DNAME, or a referral.
func (s *OldServer) ask(ctx context.Context, origin zones.Name, q question) ([]zones.Record, error) {
	query := new(dns.Msg).SetQuestion(q.name.String(), q.typ).SetEdns0(1232, false)
	query.RecursionDesired = false
	reply, err := s.exchange(ctx, query)
	if err != nil {
		return nil, err
	}
	if reply.Rcode != dns.RcodeSuccess && reply.Rcode != dns.RcodeNameError {
		return nil, fmt.Errorf("it answers %s", cmp.Or(dns.RcodeToString[reply.Rcode], fmt.Sprint(reply.Rcode)))
	}

	section := reply.Answer
	if !reply.Authoritative {
		section = reply.Ns
	}
	var direct, dname, referral []zones.Record
	for _, rr := range section {
		r, err := recordOf(rr)
		switch owner := r.Owner.Lower(); {
		case err != nil:
			return nil, err
		case !q.name.Within(owner), !owner.Within(origin):
		case !reply.Authoritative:
			if r.Type == dns.TypeNS && owner != origin {
				referral = append(referral, r)
			}
		case owner == q.name && (r.Type == q.typ || r.Type == dns.TypeCNAME):
			direct = append(direct, r)
		case r.Type == dns.TypeDNAME:
			dname = append(dname, r)
		}
	}

	switch {
	case referral != nil:
		return referral, nil
	case !reply.Authoritative:
		return nil, errors.New("its answer is not authoritative")
	case dname != nil:
		return dname, nil
	}
	return direct, nil
}

func recordOf(rr dns.RR) (zones.Record, error) {
	wire := make([]byte, dns.Len(rr)+1)
	end, err := dns.PackRR(rr, wire, 0, nil, false)
	if err != nil {
		return zones.Record{}, err
	}
	r, _, _, err := zones.Unpack(wire[:end], 0)
	return r, err
}

var errGone = errors.New("it has stopped answering")

// exchange returns a complete reply. It tries UDP twice, and then TCP, which rate limits usually spare.
func (s *OldServer) exchange(ctx context.Context, query *dns.Msg) (reply *dns.Msg, err error) {
	if s.timeouts.Load() >= maxTimeouts {
		return nil, errGone
	}

	for _, network := range []string{"udp", "udp", "tcp"} {
		if network == "udp" && reply != nil && reply.Truncated {
			continue
		}
		client := dns.Client{Net: network, Timeout: s.Timeout}
		if reply, _, err = client.ExchangeContext(ctx, query, s.Addr); err == nil && !reply.Truncated {
			return reply, nil
		}
	}

	if failure, ok := errors.AsType[net.Error](err); ok && failure.Timeout() {
		s.timeouts.Add(1)
		return nil, fmt.Errorf("no answer within %s", s.Timeout)
	}
	if failure, ok := errors.AsType[*net.OpError](err); ok {
		return nil, fmt.Errorf("no complete answer over UDP, and over TCP: %w", failure.Err)
	}
	return nil, cmp.Or(err, errors.New("its answer is truncated, also over TCP"))
}
