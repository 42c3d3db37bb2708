//go:build linux

package scenario

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"

	"leeward/cmd/leeward-lab/internal/history"
	"leeward/cmd/leeward-lab/internal/lab"
	"leeward/cmd/leeward-lab/internal/plan"
	"leeward/internal/util"
)

// recording is the history that clients have seen so far. It is safe for concurrent use.
type recording struct {
	mu sync.Mutex
	history.History
	acknowledged map[string]time.Time     // by node: when the last acknowledged update was sent
	answered     map[string]time.Time     // by server: when the last answered query was sent
	newest       history.State            // as acknowledged
	shown        map[string]history.State // by server: in its last transfer
	paceErr      error                    // why there are no more beats
}

func newRecording(nodes []string) *recording {
	return &recording{
		History:      history.History{Nodes: nodes},
		acknowledged: map[string]time.Time{},
		answered:     map[string]time.Time{},
		shown:        map[string]history.State{},
	}
}

func (r *recording) locked(do func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	do()
}

func (r *recording) addUpdate(u history.Update) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.Updates = append(r.Updates, u)
	if u.Doomed == "" && u.Result == history.Acknowledged {
		r.newest[u.Counter] = int64(u.Value)
		r.acknowledged[u.Node] = util.Later(r.acknowledged[u.Node], u.From)
	}
}

func (r *recording) addRead(read history.Read) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.Reads = append(r.Reads, read)
	if read.Failure != history.Lost && read.Failure != history.Late && read.From.After(r.answered[read.Server]) {
		r.answered[read.Server] = read.From
	}
	if read.Failure == "" && read.Way == byTransfer {
		r.shown[read.Server] = read.State
	}
}

// clients update and read the counters, and record all that they see.
type clients struct {
	*lab.Lab
	*recording
	keys    []*dns.DNSKEY // nil: signatures are not checked
	writing sync.RWMutex  // a client locks it for reading until it knows the result of an update
}

// The pauses between two requests of a client.
const (
	updatePause   = 100 * time.Millisecond
	queryPause    = 50 * time.Millisecond
	transferPause = 300 * time.Millisecond
)

// readTimeout is how long a client waits for an answer.
const readTimeout = 5 * time.Second

// The ways to read.
const (
	overUDP    = "over UDP"
	overTCP    = "on an open TCP connection"
	byTransfer = "a transfer"
)

// repeat calls do until the context ends, with a pause after each call.
func repeat(ctx context.Context, pause time.Duration, do func(n int)) {
	for n := 0; ctx.Err() == nil; n++ {
		do(n)
		_ = util.Sleep(ctx, pause)
	}
}

// write raises a counter until the context ends. Each node has a counter of its own, and the others go to random nodes.
func (c *clients) write(ctx context.Context, counter int, random *rand.Rand) {
	nodes := c.World.Names()
	if counter < len(nodes) {
		nodes = nodes[counter : counter+1]
	}
	var updaters []*lab.Updater
	for _, node := range nodes {
		updaters = append(updaters, c.Updater(node, "udp4"), c.Updater(node, "tcp4"))
	}
	send := func(m *dns.Msg, u history.Update) history.Update {
		i := random.IntN(len(updaters))
		u.Node = nodes[i/2]
		return c.update(updaters[i], m, u)
	}

	repeat(ctx, updatePause, func(n int) {
		c.writing.RLock()
		defer c.writing.RUnlock()
		u := history.Update{Counter: counter, Value: n + 1, Result: history.Unknown}
		for attempt := 0; u.Result == history.Unknown && ctx.Err() == nil; attempt++ {
			if attempt > 0 {
				time.Sleep(updatePause)
			}
			u = send(raise(counter, u.Value), u)
		}
		if u.Result != history.Acknowledged {
			return
		}

		c.readMark(u)
		if n%10 == 9 {
			m, why := forbiddenUpdate(n / 10)
			send(m, history.Update{Doomed: why})
		}
	})
	for _, u := range updaters {
		u.Close()
	}
}

// update sends an update, and records it with its result.
func (c *clients) update(by *lab.Updater, m *dns.Msg, u history.Update) history.Update {
	u.From = time.Now()
	u.Result = resultOf(by.Update(context.Background(), m))
	u.To = time.Now()
	c.addUpdate(u)
	return u
}

// readMark asks for the name that an update has added, at once. A denial counts as the value before.
func (c *clients) readMark(u history.Update) {
	r := c.query(u.Node, nil, dns.Question{Name: markName(u.Counter, u.Value), Qtype: dns.TypeTXT}, u.Counter)
	if r.State[u.Counter] == 0 {
		r.State[u.Counter] = int64(u.Value - 1)
	}
	c.addRead(r)
}

// nthQuestion returns the questions for the counters and the serial in turn, with their index in a state.
func nthQuestion(n int) (q dns.Question, index int) {
	if index = n % len(history.State{}); index == history.Serial {
		return dns.Question{Name: apex, Qtype: dns.TypeSOA}, index
	}
	return dns.Question{Name: counterName(index), Qtype: dns.TypeTXT}, index
}

// readUDP queries a server until the context ends, from changing ports.
func (c *clients) readUDP(ctx context.Context, server string) {
	repeat(ctx, queryPause, func(n int) {
		q, index := nthQuestion(n)
		c.addRead(c.query(server, nil, q, index))
	})
}

// readTCP queries a server until the context ends, on one connection for as long as that works.
func (c *clients) readTCP(ctx context.Context, server string) {
	var conn dns.Conn
	var worked time.Time
	repeat(ctx, queryPause, func(n int) {
		q, index := nthQuestion(n)
		wasOpen := conn.Conn != nil
		r := c.query(server, &conn, q, index)
		if wasOpen && r.Failure == history.Lost { // at any time since the last answer
			if r.From = worked; r.To.Sub(worked) > readTimeout {
				r.Failure = history.Late // the host may have paused this client until the connection was idle
			}
		}
		worked = r.To
		c.addRead(r)
	})
	if conn.Conn != nil {
		conn.Close()
	}
}

// query asks for one value of a state. It uses UDP if kept is nil. Otherwise it opens that connection if necessary, and
// closes it only after an error.
func (c *clients) query(server string, kept *dns.Conn, q dns.Question, index int) history.Read {
	r := history.Read{Period: history.Period{From: time.Now()}, Server: server, Way: overTCP, State: history.Blank()}
	conn, network := kept, "tcp4"
	if kept == nil {
		conn, network, r.Way = &dns.Conn{}, "udp4", overUDP
	}

	var m *dns.Msg
	err := c.connect(conn, server, network)
	if err == nil {
		client := dns.Client{Timeout: readTimeout}
		m, _, err = client.ExchangeWithConn(new(dns.Msg).SetQuestion(q.Name, q.Qtype).SetEdns0(1232, true), conn)
		if err != nil || kept == nil {
			conn.Close()
			*conn = dns.Conn{}
		}
	}
	r.To = time.Now()

	switch {
	case err != nil:
		return unanswered(r, err)
	case m.Rcode != dns.RcodeSuccess && m.Rcode != dns.RcodeNameError || m.Truncated:
		err = fmt.Errorf("%s for %s, truncated: %t", dns.RcodeToString[m.Rcode], q.Name, m.Truncated)
		return failed(r, history.Failed, err)
	}
	sets := rrsetsOf(m.Answer)
	r.State[index], err = sets.value(q.Name, q.Qtype)
	if err == nil && c.keys != nil {
		err = sets.verify(c.keys, true, r.To)
	}
	return failed(r, history.Invalid, err)
}

func (c *clients) connect(conn *dns.Conn, server, network string) (err error) {
	if conn.Conn == nil {
		ctx, cancel := context.WithTimeout(context.Background(), readTimeout)
		defer cancel()
		conn.Conn, err = c.DialServer(ctx, server, network)
	}
	return err
}

// readTransfers transfers the zone from a server until the context ends.
func (c *clients) readTransfers(ctx context.Context, server string) {
	repeat(ctx, transferPause, func(int) {
		r, sets := c.transfer(server)
		if r.Failure == "" {
			r = failed(r, history.Invalid, sets.verify(c.keys, false, r.To))
		}
		c.addRead(r)
	})
}

// transfer returns the zone of a server. It does not check signatures.
func (c *clients) transfer(server string) (history.Read, rrsets) {
	r := history.Read{Period: history.Period{From: time.Now()}, Server: server, Way: byTransfer, State: history.Blank()}
	var conn dns.Conn
	var records []dns.RR
	err := c.connect(&conn, server, "tcp4")
	if err == nil {
		defer conn.Close()
		err = errors.Join(conn.SetDeadline(r.From.Add(readTimeout)), conn.WriteMsg(new(dns.Msg).SetAxfr(apex)))
	}

	for err == nil && (len(records) < 2 || records[len(records)-1].Header().Rrtype != dns.TypeSOA) {
		var m *dns.Msg
		if m, err = conn.ReadMsg(); err != nil {
			break
		}
		if m.Rcode != dns.RcodeSuccess {
			r.To = time.Now()
			return failed(r, history.Failed, errors.New(dns.RcodeToString[m.Rcode])), nil
		}
		records = append(records, m.Answer...)
	}
	if r.To = time.Now(); err != nil {
		return unanswered(r, err), nil
	}

	sets := rrsetsOf(records[1:]) // the SOA comes twice
	r.State, err = sets.state()
	return failed(r, history.Invalid, err), sets
}

// failed marks a read as failed, unless err is nil.
func failed(r history.Read, how history.Failure, err error) history.Read {
	if err != nil {
		r.Failure, r.Detail = how, err.Error()
	}
	return r
}

func unanswered(r history.Read, err error) history.Read {
	if errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, context.DeadlineExceeded) {
		return failed(r, history.Late, err)
	}
	return failed(r, history.Lost, err)
}

// A counter of package history has two TXT records with its value: one at a fixed name, and a mark at a name of that
// value. So each update changes a record, adds a name and removes one. With the value 0, there are no records.

const apex = plan.Origin + "."

func counterName(counter int) string { return fmt.Sprintf("c%d%s", counter, dynamicSuffix) }

func markName(counter, value int) string {
	return fmt.Sprintf("c%d-%d%s", counter, value, dynamicSuffix)
}

func textRecord(name string, value int) []dns.RR {
	header := dns.RR_Header{Name: name, Rrtype: dns.TypeTXT, Class: dns.ClassINET, Ttl: 60}
	return []dns.RR{&dns.TXT{Hdr: header, Txt: []string{strconv.Itoa(value)}}}
}

// raise returns the update that raises a counter to a value.
func raise(counter, value int) *dns.Msg {
	m, name := new(dns.Msg).SetUpdate(apex), counterName(counter)
	if value == 1 {
		m.RRsetNotUsed(textRecord(name, 0))
	} else {
		m.Used(textRecord(name, value-1))
		m.RemoveRRset(textRecord(name, 0))
		m.RemoveRRset(textRecord(markName(counter, value-1), 0))
	}
	m.Insert(textRecord(name, value))
	m.Insert(textRecord(markName(counter, value), value))
	return m
}

// doomedUpdate returns an update that adds a name which must never be in the zone.
func doomedUpdate() *dns.Msg {
	m := new(dns.Msg).SetUpdate(apex)
	m.Insert(textRecord("never"+dynamicSuffix, 0))
	return m
}

// forbiddenUpdate returns one of the updates that nodes must refuse as a whole, and the reason.
func forbiddenUpdate(number int) (m *dns.Msg, why string) {
	m = doomedUpdate()
	switch number % 3 {
	case 0:
		m.Used(textRecord(counterName(0), -1))
		return m, "its prerequisite is not met"
	case 1:
		m.RemoveRRset([]dns.RR{&dns.A{Hdr: dns.RR_Header{Name: "ns1." + apex, Rrtype: dns.TypeA}}})
		return m, "it removes a record of the file"
	default:
		header := dns.RR_Header{Name: apex, Rrtype: dns.TypeNS, Class: dns.ClassINET, Ttl: 3600}
		m.Insert([]dns.RR{&dns.NS{Hdr: header, Ns: "ns.example.net."}})
		return m, "it adds an NS record to the zone itself"
	}
}

// resultOf classifies the answer to an update.
func resultOf(rcode int, err error) history.Result {
	switch {
	case err != nil || rcode == dns.RcodeServerFailure:
		return history.Unknown
	case rcode == dns.RcodeSuccess:
		return history.Acknowledged
	case rcode == dns.RcodeNXRrset || rcode == dns.RcodeYXRrset:
		return history.Unmet
	}
	return history.Refused
}

// rrsets are records, by name and type. Signatures are with the records that they cover.
type rrsets map[dns.Question][]dns.RR

func rrsetsOf(records []dns.RR) rrsets {
	sets := rrsets{}
	for _, rr := range records {
		key := dns.Question{Name: rr.Header().Name, Qtype: rr.Header().Rrtype}
		if signature, ok := rr.(*dns.RRSIG); ok {
			key.Qtype = signature.TypeCovered
		}
		sets[key] = append(sets[key], rr)
	}
	return sets
}

// verify checks the signatures of all RRsets, or only of the SOA and the dynamic ones.
func (sets rrsets) verify(keys []*dns.DNSKEY, all bool, now time.Time) error {
	for of, records := range sets {
		if !all && of.Qtype != dns.TypeSOA && !strings.HasSuffix(of.Name, dynamicSuffix) {
			continue
		}

		signed := slices.DeleteFunc(slices.Clone(records), isSignature)
		isValid := func(rr dns.RR) bool {
			signature, ok := rr.(*dns.RRSIG)
			return ok && signature.ValidityPeriod(now) &&
				slices.ContainsFunc(keys, func(key *dns.DNSKEY) bool { return signature.Verify(key, signed) == nil })
		}
		if !slices.ContainsFunc(records, isValid) {
			return fmt.Errorf("%s %s has no valid signature", of.Name, dns.TypeToString[of.Qtype])
		}
	}
	return nil
}

func isSignature(rr dns.RR) bool { return rr.Header().Rrtype == dns.TypeRRSIG }

// value returns the number in the TXT record of a name, or in the SOA of the zone. It is 0 if there is no record.
func (sets rrsets) value(name string, qtype uint16) (int64, error) {
	records := slices.DeleteFunc(slices.Clone(sets[dns.Question{Name: name, Qtype: qtype}]), isSignature)
	if len(records) == 0 {
		return 0, nil
	}
	if len(records) > 1 {
		return 0, fmt.Errorf("%s has %d records", name, len(records))
	}

	if soa, ok := records[0].(*dns.SOA); ok {
		return int64(soa.Serial), nil
	}
	return strconv.ParseInt(strings.Join(records[0].(*dns.TXT).Txt, ""), 10, 64)
}

// state returns the counters and the serial of a whole zone. The zone must have their marks, and no other dynamic
// names.
func (sets rrsets) state() (state history.State, err error) {
	state[history.Serial], err = sets.value(apex, dns.TypeSOA)
	want, got := map[string]bool{}, map[string]bool{}
	for counter := range history.Counters {
		value, failed := sets.value(counterName(counter), dns.TypeTXT)
		if state[counter], err = value, errors.Join(err, failed); value > 0 {
			want[counterName(counter)], want[markName(counter, int(value))] = true, true
		}
	}

	for of := range sets {
		if strings.HasSuffix(of.Name, dynamicSuffix) {
			got[of.Name] = true
		}
	}
	if err == nil && !maps.Equal(got, want) {
		err = fmt.Errorf("the counters are %v, but the dynamic names are %v",
			state[:history.Serial], slices.Sorted(maps.Keys(got)))
	}
	return state, err
}

// text returns all records except signatures, in order.
func (sets rrsets) text() (lines []string) {
	for _, records := range sets {
		for _, rr := range records {
			if !isSignature(rr) {
				lines = append(lines, rr.String())
			}
		}
	}
	slices.Sort(lines)
	return lines
}
