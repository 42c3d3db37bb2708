package benchmark

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"time"

	"leeward/cmd/leeward-bench/internal/load"
	"leeward/cmd/leeward-bench/internal/peer"
	"leeward/cmd/leeward-bench/internal/table"
	"leeward/cmd/leeward-bench/internal/workload"
	"leeward/internal/util"
)

// Bench contains the settings of all benchmarks.
type Bench struct {
	Rounds     int
	Duration   time.Duration // how long each measurement takes
	Peers      []*peer.Program
	Leeward    *peer.Program
	ServerCPUs []int  // processors that the servers use
	LoadCPU    int    // processor that the load generator uses
	Database   string // path of a city database; "": generate one
	Small      bool   // use a hundredth of the data
	Dir        string // directory for all files
	Progress   io.Writer

	directories int
}

// Benchmark is a named measurement.
type Benchmark struct {
	Name  string
	About string
	Run   func(ctx context.Context, b *Bench) (Result, error)
}

// Result is the result of a benchmark.
type Result struct {
	Table table.Table
	Notes []string
	Bad   []string // servers that lost or refused queries, or answered wrongly
}

// newDir returns the path of a new directory. The first zone file or server creates it.
func (b *Bench) newDir(name string) string {
	b.directories++
	return filepath.Join(b.Dir, fmt.Sprintf("%d-%s", b.directories, name))
}

// logf prints a line of progress.
func (b *Bench) logf(format string, args ...any) { fmt.Fprintf(b.Progress, format+"\n", args...) }

// size returns a number of names or zones: n, or about a hundredth of it if Small is set.
func (b *Bench) size(n int) int {
	if b.Small {
		return max(n/100, 10)
	}
	return n
}

// peers returns the peers in b.Peers that have one of these names.
func (b *Bench) peers(names ...string) []*peer.Program {
	return util.Filter(b.Peers, func(p *peer.Program) bool { return slices.Contains(names, p.Name) })
}

// names is the number of names in most zones.
const names = 10_000

// stopServer stops a server. An error is only logged, because the measurement is over.
func (b *Bench) stopServer(server *peer.Server) {
	if err := server.Stop(); err != nil {
		b.logf("%v", err)
	}
}

// All returns the benchmarks in the order in which they run.
func All() []Benchmark {
	three := []string{"gdnsd", "nsd", "knot"}
	plain := func(dir string, b *Bench) (workload.Workload, error) { return workload.Static(dir, b.size(names)) }
	zipf := func(dir string, b *Bench) (workload.Workload, error) { return workload.Zipf(dir, b.size(100_000)) }
	one := func(dir string, b *Bench) (workload.Workload, error) {
		w, err := plain(dir, b)
		w.Set = w.Set[:min(1, len(w.Set))]
		return w, err
	}
	nxdomain := func(dir string, b *Bench) (workload.Workload, error) { return workload.NoNames(dir, b.size(names)) }
	referral := func(dir string, b *Bench) (workload.Workload, error) { return workload.Referrals(dir, b.size(names)) }
	large := func(dir string, b *Bench) (workload.Workload, error) { return workload.Large(dir, b.size(1000)) }
	costs := func(name, about string, k cost) Benchmark { return Benchmark{name, about, k.run} }
	return []Benchmark{
		costs("static", "A records of 10,000 names, over UDP", cost{workload: plain, peers: three, limit: limit{[]string{"gdnsd"}, 1.10}, with: load.Flood}),
		costs("zipf", "100,000 names, of which a few are frequent",
			cost{workload: zipf, peers: three, limit: limit{[]string{"gdnsd"}, 1.10}, with: load.Flood}),
		costs("one-name", "the same name in each query",
			cost{workload: one, peers: three, limit: limit{[]string{"gdnsd"}, 1.10}, with: load.Flood}),
		{"steered", "10,000 names, steered by client address", steeredBenchmark{}.run},
		{"steered-ecs", "the same, steered by the client subnet in each query", steeredBenchmark{subnets: true}.run},
		{"policies", "the same with each policy, compared with the nearest colo", policies},
		costs("nxdomain", "random names that do not exist", cost{workload: nxdomain, peers: three, limit: limit{three, 1.12}, with: load.Flood}),
		costs("referral", "10,000 delegations with glue", cost{workload: referral, peers: three, limit: limit{three, 1.15}, with: load.Flood}),
		costs("large", "answers of nearly 1232 octets", cost{workload: large, peers: three, limit: limit{three, 1.00}, with: load.Flood}),
		costs("tcp-once", "one query per TCP connection", cost{workload: plain, peers: three, limit: limit{three, 1.25}, with: load.Once}),
		costs("tcp-pipelined", "many open queries on each of a few TCP connections", cost{workload: plain, peers: three, limit: limit{three, 0.15}, with: load.Streams}),
		{"tls", "queries and handshakes over TLS, and UDP during a flood of handshakes", overTLS},
		{"do", "signed answers, to queries with the DO bit", compareSigned},
		{"signing", "the same, signed by Leeward itself", signingStatic},
		{"signing-steered", "the same, steered by client address", signingSteered},
		{"attack", "users of 50 resolvers, which also send twice as many random names as the server can answer", attack},
		{"crowd", "one query per TCP connection, while another network keeps 10,000 slow connections", crowd},
		{"half-idle", "processor time and latency at 20,000 queries per second", halfIdle},
		{"xdp", "processor time over virtual network cards, with answers in the kernel", inKernel},
		{"probes", "processor time of a TCP probe, with 4,000 addresses", probes},
		{"addresses", "three nodes that check 1,000 to 100,000 addresses", manyAddresses},
		{"tail", "latency at 30,000 queries per second, also while a zone changes and verdicts flap", measureTail},
		{"names", "start with one zone of 1,000,000 names", millionNames},
		{"edit", "one edited record in the file of a zone with 3,000,000 records", editLargeZone},
		{"zones", "start with 100,000 zones", manyZones},
		{"growth", "processor time of check, start, transfer and reload with 100, 1,000 and 10,000 zones", growth},
		{"database", "start with and without a city database of 3.7 million networks", database},
		{"answer", "BenchmarkAnswer: one answer, without a socket", goBenchmark{pkg: "leeward/dnsserver", name: "BenchmarkAnswer", limits: answerLimits, ratios: policyRatios}.run},
		{"limit", "BenchmarkRateLimiter: the rate limit for one query", goBenchmark{pkg: "leeward/dnsserver", name: "BenchmarkRateLimiter",
			limits: map[string]float64{"below": 100}}.run},
		{"reload", "BenchmarkServe: a zone of 100,000 names, from parsed to served", goBenchmark{pkg: "leeward/zones", name: "BenchmarkServe",
			limits: map[string]float64{"anew": 50e6, "next": 50e6}}.run},
		{"verdict", "BenchmarkVerdictToAnswer: from a changed verdict to a changed answer", goBenchmark{pkg: "leeward/cmd/leeward/internal/node/daemon",
			name: "BenchmarkVerdictToAnswer", limits: map[string]float64{"1_zones": 1e6, "10000_zones": 1e6}}.run},
	}
}
