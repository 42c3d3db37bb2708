//go:build linux

package lab

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"

	"leeward/cmd/leeward-lab/internal/plan"
)

// updateTimeout is how long a client waits for the answer to an update. It is longer than a node may take.
const updateTimeout = 8 * time.Second

var errNoAnswer = errors.New("no answer")

// Updater sends dynamic updates to the node in a colo, from inside the colo. All updates use the same connection, and do not wait for each
// other. It is safe for concurrent use.
type Updater struct {
	dial func(context.Context) (net.Conn, error)

	mu      sync.Mutex
	conn    *dns.Conn // nil: not connected
	last    uint16    // ID of the last update
	waiting map[uint16]chan []byte
}

// Updater returns a client of the node in a colo. It connects when it sends the first update.
func (l *Lab) Updater(colo, network string) *Updater {
	return &Updater{dial: func(ctx context.Context) (net.Conn, error) { return l.dialInside(ctx, colo, network) }, waiting: map[uint16]chan []byte{}}
}

// Update signs and sends an update, and returns the response code. After an error, the node may have made the update.
func (u *Updater) Update(ctx context.Context, m *dns.Msg) (rcode int, err error) {
	ctx, cancel := context.WithTimeout(ctx, updateTimeout)
	defer cancel()
	conn, id, answer, err := u.begin(ctx)
	if err != nil {
		return 0, err
	}
	defer u.end(id)
	m.Id = id
	m.SetTsig(plan.UpdateKey, dns.HmacSHA256, 300, time.Now().Unix())
	octets, mac, err := dns.TsigGenerate(m, plan.UpdateSecret, "", false)
	if err != nil {
		return 0, err
	}
	if _, err := conn.Write(octets); err != nil {
		return 0, err
	}
	select {
	case octets, ok := <-answer:
		if !ok {
			return 0, errNoAnswer
		}
		if err := dns.TsigVerify(octets, plan.UpdateSecret, mac, false); err != nil {
			return 0, err
		}
		return int(octets[3] & 15), nil
	case <-ctx.Done():
		return 0, errNoAnswer
	}
}

// begin connects if necessary, and returns a free ID and the channel for the answer.
func (u *Updater) begin(ctx context.Context) (*dns.Conn, uint16, <-chan []byte, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.conn == nil {
		conn, err := u.dial(ctx)
		if err != nil {
			return nil, 0, nil, err
		}
		u.conn = &dns.Conn{Conn: conn}
		go u.listen(u.conn)
	}
	u.last++
	answer := make(chan []byte, 1)
	u.waiting[u.last] = answer
	return u.conn, u.last, answer, nil
}

func (u *Updater) end(id uint16) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.waiting, id)
}

// listen passes answers on until the connection fails. Then no update on it gets an answer any more.
func (u *Updater) listen(conn *dns.Conn) {
	buffer := make([]byte, dns.MaxMsgSize)
	for {
		n, err := conn.Read(buffer)
		u.mu.Lock()
		if err != nil {
			u.closeLocked(conn)
			u.mu.Unlock()
			return
		}
		if n > 12 {
			id := uint16(buffer[0])<<8 | uint16(buffer[1])
			if answer := u.waiting[id]; answer != nil {
				answer <- append([]byte(nil), buffer[:n]...)
				delete(u.waiting, id)
			}
		}
		u.mu.Unlock()
	}
}

// Close closes the connection.
func (u *Updater) Close() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.closeLocked(u.conn)
}

// closeLocked closes a connection unless that has happened already.
func (u *Updater) closeLocked(conn *dns.Conn) {
	if conn == nil || conn != u.conn {
		return
	}
	conn.Close()
	u.conn = nil
	for _, answer := range u.waiting {
		close(answer)
	}
	clear(u.waiting)
}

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

// DialServer connects to the Validator, a secondary, or the node in a colo. It does so from the server's own network,
// so that no fault matters.
func (l *Lab) DialServer(ctx context.Context, server, network string) (net.Conn, error) {
	if eye := l.World.Eyeballs[0]; server == Validator {
		return l.dialFrom(ctx, eye, plan.ClientHost, network, plan.Port53(eye.Host(plan.PlainHost)))
	}
	for _, s := range plan.Secondaries() {
		if s.Name == server {
			return l.dialFrom(ctx, s.Eyeball, plan.ResolverHost, network, plan.Port53(s.Addr()))
		}
	}
	return l.dialInside(ctx, server, network)
}
