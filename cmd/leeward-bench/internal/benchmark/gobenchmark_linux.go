package benchmark

import (
	"context"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"leeward/cmd/leeward-bench/internal/baseline"
	"leeward/cmd/leeward-bench/internal/figure"
)

// goBenchmark is a benchmark in a test file of this module. It measures the source in the current directory and that
// of the last release, not the programs that --leeward and --release name.
type goBenchmark struct {
	pkg, name string
	library   func() error // work of miekg/dns to compare with, because times depend on the machine
}

// maxRunTime is the maximum time for one run of a sub-benchmark. It is short, because some benchmarks have many
// sub-benchmarks.
const maxRunTime = 300 * time.Millisecond

func (g goBenchmark) run(ctx context.Context, b *Bench) (Result, error) {
	rounds, err := g.measure(ctx, b)
	return g.result(rounds), err
}

// goRounds are the measurements of a Go benchmark.
type goRounds struct {
	own, released []*goResult // one for each sub-benchmark
	library       []float64   // nanoseconds in each round
}

func (g goBenchmark) measure(ctx context.Context, b *Bench) (rounds goRounds, err error) {
	sources := b.sources(ctx)
	var outputs [2]string
	for range b.Rounds { // all sub-benchmarks take turns, so that a slow phase of the host affects all of them
		for i, dir := range sources {
			// With -trimpath, the next run reuses the release's packages, although it unpacks them elsewhere.
			cmd := exec.CommandContext(ctx, "go", "test", "-C", dir, "-trimpath", "-vet=off", "-run", "^$",
				"-bench", "^"+g.name+"$", "-benchmem", "-benchtime", min(b.Duration, maxRunTime).String(), g.pkg)
			out, err := cmd.CombinedOutput()
			if err != nil {
				return rounds, fmt.Errorf("%s: %w: %s", cmd, err, out)
			}
			outputs[i] += string(out)
		}

		ns, err := nanosecondsOf(g.library)
		if err != nil {
			return rounds, fmt.Errorf("miekg/dns: %w", err)
		}
		rounds.library = append(rounds.library, ns)
	}

	if rounds.own, err = parseBenchmarks(outputs[0]); err != nil {
		return rounds, err
	}
	rounds.released, err = parseBenchmarks(outputs[1])
	return rounds, err
}

// sources returns the current directory, followed by the release's source directory if there is one.
func (b *Bench) sources(ctx context.Context) []string {
	if b.Release == nil {
		return []string{"."}
	}

	dir := b.newDir("source")
	if err := baseline.Unpack(ctx, dir); err != nil {
		b.logf("cannot get the source of the last release: %v", err)
		return []string{"."}
	}
	return []string{".", dir}
}

func (g goBenchmark) result(rounds goRounds) (r Result) {
	released := map[string][]float64{}
	for _, m := range rounds.released {
		released[m.name] = m.nanoseconds
	}

	r.Table.Heading = []string{"benchmark", "ns", "÷ miekg/dns", "÷ release", "allocations"}
	for _, m := range rounds.own {
		r.Table.Add(m.name, figure.Of(m.nanoseconds).Text(1),
			r.addFigure(m.part()+" ÷ miekg/dns", figure.Ratios(m.nanoseconds, rounds.library)),
			r.addFigure(m.part()+" ÷ release", figure.Ratios(m.nanoseconds, released[m.name])),
			figure.Of(m.allocs).Text(0))
	}
	r.Table.Add("miekg/dns", figure.Of(rounds.library).Text(1))

	if len(rounds.own) == 0 {
		r.Notes = append(r.Notes, fmt.Sprintf("%s does not exist in %s.", g.name, g.pkg))
	}
	return r
}

// answers runs BenchmarkAnswer.
func answers(ctx context.Context, b *Bench) (Result, error) {
	g := goBenchmark{"leeward/dnsserver", "BenchmarkAnswer", libraryAnswer}
	rounds, err := g.measure(ctx, b)
	r := g.result(rounds)
	r.compareAnswers(rounds.own)
	return r, err
}

// compareAnswers adds the most allocations of any answer, and the ratio of each policy to the policy nearest.
func (r *Result) compareAnswers(list []*goResult) {
	var allocations, nearest []float64
	for _, m := range list {
		allocations = append(allocations, m.allocs...)
		if m.part() == "policy-nearest" {
			nearest = m.nanoseconds
		}
	}
	if len(allocations) > 0 {
		r.addFigure("allocations", figure.Of([]float64{slices.Max(allocations)}))
	}

	for _, m := range list {
		if policy, ok := strings.CutPrefix(m.part(), "policy-"); ok {
			r.addFigure(policy+" ÷ nearest", figure.Ratios(m.nanoseconds, nearest))
		}
	}
}

// goResult contains the results of one Go benchmark in several runs.
type goResult struct {
	name        string // without the prefix Benchmark and the number of processors
	nanoseconds []float64
	allocs      []float64
}

// part returns the name of the sub-benchmark, or "".
func (b *goResult) part() string {
	_, part, _ := strings.Cut(b.name, "/")
	return part
}

var benchmarkLine = regexp.MustCompile(`^Benchmark(\S+?)(?:-\d+)?\s+\d+\s+([\d.]+) ns/op(?:.*?\s(\d+) allocs/op)?`)

// parseBenchmarks parses the output of go test -bench -benchmem, in the order in which names first appear.
func parseBenchmarks(out string) ([]*goResult, error) {
	var list []*goResult
	byName := map[string]*goResult{}
	for line := range strings.Lines(out) {
		m := benchmarkLine.FindStringSubmatch(line)
		if m == nil {
			continue
		}
		b := byName[m[1]]
		if b == nil {
			b = &goResult{name: m[1]}
			byName[m[1]], list = b, append(list, b)
		}
		ns, err := strconv.ParseFloat(m[2], 64)
		if err != nil {
			return nil, fmt.Errorf("parsing benchmark output: %w", err)
		}
		b.nanoseconds = append(b.nanoseconds, ns)
		if allocs, err := strconv.ParseFloat(m[3], 64); err == nil {
			b.allocs = append(b.allocs, allocs)
		}
	}
	return list, nil
}
