//go:build linux

package lab

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"strings"
	"time"

	"github.com/miekg/dns"

	"leeward/cmd/leeward-lab/internal/plan"
)

// ChallengeName is the name of ACME challenges for the zone.
const ChallengeName = "_acme-challenge." + plan.Origin + "."

// dialInside connects to the name server of a colo from inside the colo, so that no fault of the network matters.
func (l *Lab) dialInside(ctx context.Context, colo, network string) (net.Conn, error) {
	server := l.World.Server(l.World.Of(colo)[0])
	return l.namespaces[colo].Dial(ctx, network, server.String(), netip.AddrPortFrom(server, 53).String())
}

// Texts asks the name server of a colo for TXT records.
func (l *Lab) Texts(ctx context.Context, colo, name string, class uint16) (texts []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	conn, err := l.dialInside(ctx, colo, "udp4")
	if err != nil {
		return nil, err
	}
	query := newQuery(name, dns.TypeTXT, netip.Prefix{})
	query.Question[0].Qclass = class
	m, err := exchangeOn(ctx, conn, new(dns.Client), query)
	if err != nil {
		return nil, err
	}
	for _, rr := range m.Answer {
		if txt, ok := rr.(*dns.TXT); ok {
			texts = append(texts, strings.Join(txt.Txt, ""))
		}
	}
	return texts, nil
}

// Transfer transfers the zone from a secondary or the node in a colo, and returns its records as text.
func (l *Lab) Transfer(ctx context.Context, server string) (records []string, err error) {
	conn, err := l.DialServer(ctx, server, "tcp4")
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	messages, err := (&dns.Transfer{Conn: &dns.Conn{Conn: conn}}).In(new(dns.Msg).SetAxfr(plan.Origin+"."), "")
	if err != nil {
		return nil, err
	}
	for m := range messages {
		if m.Error != nil {
			err = m.Error
		}
		for _, rr := range m.RR {
			records = append(records, rr.String())
		}
	}
	return records, err
}

// SetChallenge publishes a token by dynamic update on the node in a colo, like ACME clients.
func (l *Lab) SetChallenge(ctx context.Context, colo, token string) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	conn, err := l.dialInside(ctx, colo, "udp4")
	if err != nil {
		return err
	}
	update := new(dns.Msg).SetUpdate(plan.Origin + ".")
	update.Insert([]dns.RR{&dns.TXT{Hdr: dns.RR_Header{Name: ChallengeName, Rrtype: dns.TypeTXT, Class: dns.ClassINET, Ttl: 60}, Txt: []string{token}}})
	update.SetTsig(plan.UpdateKey, dns.HmacSHA256, 300, time.Now().Unix())
	m, err := exchangeOn(ctx, conn, &dns.Client{TsigSecret: map[string]string{plan.UpdateKey: plan.UpdateSecret}}, update)
	if err == nil && m.Rcode != dns.RcodeSuccess {
		err = fmt.Errorf("the node in %s answers an update with %s", colo, dns.RcodeToString[m.Rcode])
	}
	return err
}

// StartSecondaries starts BIND and Knot. The laboratory must be bare, because they have the addresses of resolvers.
func (l *Lab) StartSecondaries() error {
	for _, s := range plan.Secondaries() {
		program := s.Program(l.World)
		if _, err := exec.LookPath(program.Path); err != nil {
			return fmt.Errorf("missing program %s: apt-get install bind9 knot", program.Path)
		}
		if err := l.startNameServer(s.Eyeball.Name, plan.Port53(s.Addr()), program); err != nil {
			return err
		}
	}
	return nil
}

// DialServer connects to a secondary, or to the node in a colo. It does so from the server's own network, so that no
// fault matters.
func (l *Lab) DialServer(ctx context.Context, server, network string) (net.Conn, error) {
	for _, s := range plan.Secondaries() {
		if s.Name == server {
			to := netip.AddrPortFrom(s.Addr(), 53)
			return l.namespaces[s.Eyeball.Name].Dial(ctx, network, s.Addr().String(), to.String())
		}
	}
	return l.dialInside(ctx, server, network)
}
