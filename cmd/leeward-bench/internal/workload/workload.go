// Package workload creates the data of a benchmark: zone files, city databases, and queries. With the same arguments, it creates the
// same data.
package workload

import (
	"bufio"
	"bytes"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/miekg/dns"

	"leeward/cmd/leeward-bench/internal/peer"
	"leeward/cmd/leeward-bench/internal/query"
)

// Workload is a site with the queries for it.
type Workload struct {
	Site  peer.Site
	Set   query.Set
	Ready []peer.Question // the server is ready when it answers them
}

const head = `$TTL 300
@ SOA ns1.host.test. hostmaster.host.test. %d 3600 600 604800 300
@ NS ns1.host.test.
@ NS ns2.host.test.
`

// WriteZone writes the zone file ORIGIN.zone into a directory, and replaces an existing one atomically. The file begins with the SOA
// and NS records. body() writes the other records.
func WriteZone(dir, origin string, serial int, body func(w *bufio.Writer)) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	path := filepath.Join(dir, origin+".zone")
	f, err := os.Create(path + ".new")
	if err != nil {
		return err
	}
	defer f.Close()
	w := bufio.NewWriterSize(f, 1<<16)
	fmt.Fprintf(w, head, serial)
	body(w)
	if err := w.Flush(); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

// Editable is a zone whose file Edit can rewrite with little processor time, so that it does not disturb a measurement.
type Editable struct {
	dir    string
	serial uint32
	body   []byte
}

// NewEditable creates the zone of Static with an additional steered name, and its file.
func NewEditable(dir string, names int, colos []peer.Colo) (*Editable, error) {
	e := &Editable{dir: dir}
	var body bytes.Buffer
	w := bufio.NewWriter(&body)
	for _, c := range colos {
		fmt.Fprintf(w, "www A %s\n", c.Address)
	}
	Hosts(names)(w)
	if err := w.Flush(); err != nil {
		return nil, err
	}
	e.body = body.Bytes()
	return e, e.Edit()
}

// NewRegistry creates a zone of delegations, each with two NS records and one glue address, and its file.
func NewRegistry(dir string, cuts int) (*Editable, error) {
	e := &Editable{dir: dir}
	for i := range cuts {
		e.body = fmt.Appendf(e.body, "d%d NS ns1.d%d\n", i, i)
		e.body = fmt.Appendf(e.body, "d%d NS ns2.host%d.example.\n", i, i%1000)
		e.body = fmt.Appendf(e.body, "ns1.d%d A 192.0.%d.%d\n", i, i>>8&255, i&255)
	}
	return e, e.Edit()
}

// Edit rewrites the file with the next serial and one changed record.
func (e *Editable) Edit() error {
	e.serial++
	return WriteZone(e.dir, origin, int(e.serial), func(w *bufio.Writer) {
		fmt.Fprintf(w, "edited A 192.0.2.%d\n", e.serial&255)
		w.Write(e.body)
	})
}

// Origin returns the name of the zone without the final dot.
func (e *Editable) Origin() string { return origin }

// Serial returns the serial of the last edit.
func (e *Editable) Serial() uint32 { return e.serial }

// Colos returns six distant colos. Their addresses are on loopback, so that they can be probed.
func Colos() []peer.Colo {
	at := func(n byte) netip.Addr { return netip.AddrFrom4([4]byte{127, 240 + n, 1, 1}) }
	return []peer.Colo{
		{Name: "ams", Lat: 52.31, Lon: 4.76, Address: at(1)},
		{Name: "lhr", Lat: 51.47, Lon: -0.45, Address: at(2)},
		{Name: "iad", Lat: 38.94, Lon: -77.46, Address: at(3)},
		{Name: "sjc", Lat: 37.36, Lon: -121.93, Address: at(4)},
		{Name: "sin", Lat: 1.36, Lon: 103.99, Address: at(5)},
		{Name: "nrt", Lat: 35.76, Lon: 140.39, Address: at(6)},
	}
}

// Steering changes the defaults of Steered.
type Steering struct {
	Subnets bool   // each query has a different client subnet
	Policy  string // for all names, such as "policy=all"
	Answers int    // addresses per answer; 0: one
}

// Steered returns one zone of names that each have an address in every colo.
func Steered(dir string, names int, steer peer.Steer, opt Steering) (Workload, error) {
	w := Workload{Site: peer.Site{Zones: dir, Origins: []string{origin}, Steer: &steer},
		Ready: []peer.Question{{Name: fmt.Sprintf("h%d.%s", names-1, origin), Qtype: dns.TypeA}}}
	if err := WriteZone(dir, origin, 1, steeredHosts(names, steer.Colos, opt.Policy)); err != nil {
		return w, err
	}
	opts := query.Options{}
	if opt.Subnets {
		r := rand.New(rand.NewPCG(5, 6))
		opts = query.Options{Size: 1232, Subnet: func() netip.Prefix {
			return netip.PrefixFrom(netip.AddrFrom4([4]byte{byte(1 + r.IntN(223)), byte(r.IntN(256)), byte(r.IntN(256))}), 24)
		}}
	}
	return w, w.addQueries(names, func(i int) error {
		return w.Set.Add(fmt.Sprintf("h%d.%s", i, origin), dns.TypeA, dns.RcodeSuccess, max(opt.Answers, 1), opts)
	})
}

func steeredHosts(names int, colos []peer.Colo, policy string) func(w *bufio.Writer) {
	return func(w *bufio.Writer) {
		if policy != "" {
			fmt.Fprintf(w, "_steer TXT \"v=steer1; %s\"\n", policy)
		}
		for i := range names {
			for _, c := range colos {
				fmt.Fprintf(w, "h%d A %s\n", i, c.Address)
			}
		}
	}
}

// ForGdnsd converts a steered zone to gdnsd's format, in a subdirectory. The resource www of a plugin answers.
func (w Workload) ForGdnsd(names int, plugin string) (Workload, error) {
	w.Site.Zones = filepath.Join(w.Site.Zones, "gdnsd")
	return w, WriteZone(w.Site.Zones, origin, 1, func(out *bufio.Writer) {
		for i := range names {
			fmt.Fprintf(out, "h%d DYNA %s!www\n", i, plugin)
		}
	})
}

const origin = "bench.test"

// maxQueries limits the size of a set. More queries would not fit into the processor's cache, and would slow down the generator.
const maxQueries = 10_000

// Static returns one zone of names with an A record each.
func Static(dir string, names int) (Workload, error) {
	w := Workload{Site: peer.Site{Zones: dir, Origins: []string{origin}},
		Ready: []peer.Question{{Name: "h1." + origin, Qtype: dns.TypeA}, {Name: fmt.Sprintf("h%d.%s", names-1, origin), Qtype: dns.TypeA}}}
	if err := WriteZone(dir, origin, 1, Hosts(names)); err != nil {
		return w, err
	}
	return w, w.addQueries(names, func(i int) error {
		return w.Set.Add(fmt.Sprintf("h%d.%s", i, origin), dns.TypeA, dns.RcodeSuccess, 1, query.Options{})
	})
}

// Zipf returns the zone of Static with queries for all its names, of which the nth is asked 1/n as often as the first.
func Zipf(dir string, names int) (Workload, error) {
	w, err := Static(dir, names)
	w.Set = nil
	zipf := rand.NewZipf(rand.New(rand.NewPCG(7, 8)), 1.001, 1, uint64(names-1))
	for i := 0; i < 5*names && err == nil; i++ {
		err = w.Set.Add(fmt.Sprintf("h%d.%s", zipf.Uint64(), origin), dns.TypeA, dns.RcodeSuccess, 1, query.Options{})
	}
	return w, err
}

// Hosts returns a function that writes names with an A record each.
func Hosts(names int) func(w *bufio.Writer) {
	return func(w *bufio.Writer) {
		for i := range names {
			w.WriteString("h" + strconv.Itoa(i) + " A 192.0." + strconv.Itoa(i>>8&255) + "." + strconv.Itoa(i&255) + "\n")
		}
	}
}

// addQueries fills the set with queries for up to maxQueries of the names, in random order.
func (w *Workload) addQueries(names int, add func(i int) error) error {
	stride := max(names/maxQueries, 1)
	for i := 0; i < names; i += stride {
		if err := add(i); err != nil {
			return err
		}
	}
	w.Set.Shuffle()
	return nil
}

// NoNames returns the zone of Static with queries for random names that do not exist. All queries have the same size.
func NoNames(dir string, names int) (Workload, error) {
	w, err := Static(dir, names)
	w.Set = nil
	r := rand.New(rand.NewPCG(3, 4))
	for i := 0; i < 2*maxQueries && err == nil; i++ {
		err = w.Set.Add(fmt.Sprintf("x%016x.%s", r.Uint64(), origin), dns.TypeA, dns.RcodeNameError, 0, query.Options{MinAuthority: 1})
	}
	return w, err
}

// Referrals returns one zone of delegations, each to two servers with IPv4 and IPv6 glue.
func Referrals(dir string, cuts int) (Workload, error) {
	w := Workload{Site: peer.Site{Zones: dir, Origins: []string{origin}}, Ready: []peer.Question{{Name: origin, Qtype: dns.TypeSOA}}}
	err := WriteZone(dir, origin, 1, func(out *bufio.Writer) {
		for i := range cuts {
			a, b := i>>8&255, i&255
			fmt.Fprintf(out, "d%[1]d NS ns1.d%[1]d\nd%[1]d NS ns2.d%[1]d\nns1.d%[1]d A 192.0.%[2]d.%[3]d\nns1.d%[1]d AAAA 2001:db8:1::%[1]x\n"+
				"ns2.d%[1]d A 198.51.%[2]d.%[3]d\nns2.d%[1]d AAAA 2001:db8:2::%[1]x\n", i, a, b)
		}
	})
	if err != nil {
		return w, err
	}
	return w, w.addQueries(cuts, func(i int) error {
		return w.Set.Add(fmt.Sprintf("www.d%d.%s", i, origin), dns.TypeA, dns.RcodeSuccess, 0, query.Options{MinAuthority: 2})
	})
}

// Large returns one zone. Each name has five long TXT records or 70 A records, so that answers have nearly 1232 octets.
func Large(dir string, names int) (Workload, error) {
	const texts, addresses = 5, 70
	w := Workload{Site: peer.Site{Zones: dir, Origins: []string{origin}}, Ready: []peer.Question{{Name: origin, Qtype: dns.TypeSOA}}}
	err := WriteZone(dir, origin, 1, func(out *bufio.Writer) {
		for i := range names {
			if i%2 == 0 {
				for n := range texts {
					fmt.Fprintf(out, "h%d TXT \"%d %s\"\n", i, n, strings.Repeat("x", 208))
				}
				continue
			}
			for n := range addresses {
				fmt.Fprintf(out, "h%d A 192.0.%d.%d\n", i, i&255, n)
			}
		}
	})
	if err != nil {
		return w, err
	}
	return w, w.addQueries(names, func(i int) error {
		qtype, answers := dns.TypeTXT, texts
		if i%2 == 1 {
			qtype, answers = dns.TypeA, addresses
		}
		return w.Set.Add(fmt.Sprintf("h%d.%s", i, origin), qtype, dns.RcodeSuccess, answers, query.Options{Size: 1232})
	})
}

// ManyZones returns many zones of eight records each, without queries.
func ManyZones(dir string, zones int) (Workload, error) {
	w := Workload{Site: peer.Site{Zones: dir}}
	for i := range zones {
		name := fmt.Sprintf("z%d.test", i)
		w.Site.Origins = append(w.Site.Origins, name)
		err := WriteZone(dir, name, 1, func(out *bufio.Writer) {
			out.WriteString("@ A 192.0.2.1\n@ A 198.51.100.1\n@ A 203.0.113.1\nwww CNAME @\n@ TXT \"v=spf1 mx -all\"\n")
		})
		if err != nil {
			return w, err
		}
		if i%(max(zones/10, 1)) == 0 || i == zones-1 {
			w.Ready = append(w.Ready, peer.Question{Name: name, Qtype: dns.TypeA})
		}
	}
	return w, nil
}

// Signed returns the zone of Static, signed with one key and NSEC, and queries with the DO bit. Without ldns-signzone, the zone is not
// signed, and signed is false.
func Signed(dir string, names int) (w Workload, signed bool, err error) {
	if w, err = Static(dir, names); err != nil {
		return w, false, err
	}
	answers := 1
	if _, missing := exec.LookPath("ldns-signzone"); missing == nil {
		if err = sign(filepath.Join(dir, origin+".zone")); err != nil {
			return w, false, err
		}
		answers, signed = 2, true
	}
	return w, signed, w.askForSignatures(names, answers)
}

// SignHere makes Leeward sign the zone, and sets the DO bit in all queries.
func (w *Workload) SignHere(names int) error {
	w.Site.Sign = true
	return w.askForSignatures(names, 2)
}

// askForSignatures replaces the queries by those with the DO bit.
func (w *Workload) askForSignatures(names, answers int) error {
	w.Set = nil
	return w.addQueries(names, func(i int) error {
		return w.Set.Add(fmt.Sprintf("h%d.%s", i, origin), dns.TypeA, dns.RcodeSuccess, answers, query.Options{Size: 1232, DO: true})
	})
}

// sign signs a zone file in place.
func sign(file string) error {
	keys, err := os.MkdirTemp(filepath.Dir(file), "keys-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(keys)
	run := func(program string, args ...string) (string, error) {
		cmd := exec.Command(program, args...)
		cmd.Dir = keys
		out, err := cmd.CombinedOutput()
		if err != nil {
			return "", fmt.Errorf("%s: %w: %s", program, err, out)
		}
		return strings.TrimSpace(string(out)), nil
	}
	key, err := run("ldns-keygen", "-a", "ECDSAP256SHA256", "-k", origin)
	if err != nil {
		return err
	}
	_, err = run("ldns-signzone", "-f", file, "-o", origin, "-e", "20360101000000", file, key)
	return err
}
