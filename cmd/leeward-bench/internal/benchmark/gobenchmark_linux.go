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

	"leeward/cmd/leeward-bench/internal/figure"
)

// goBenchmark is a benchmark in a test file of this module. It measures the source in the current directory, not the
// program that --leeward names.
type goBenchmark struct {
	pkg, name string
	library   func() error // work of miekg/dns to compare with, because times depend on the machine
}

// maxRunTime is the maximum time for one run of a sub-benchmark. It is short, because some benchmarks have many
// sub-benchmarks.
const maxRunTime = 300 * time.Millisecond

func (g goBenchmark) run(ctx context.Context, b *Bench) (Result, error) {
	list, library, err := g.measure(ctx, b)
	return g.result(list, library), err
}

// measure returns the results of all sub-benchmarks, and the nanoseconds of the library in each round.
func (g goBenchmark) measure(ctx context.Context, b *Bench) (list []*goResult, library []float64, err error) {
	args := []string{"test", "-run", "^$", "-bench", "^" + g.name + "$", "-benchmem",
		"-benchtime", min(b.Duration, maxRunTime).String(), g.pkg}

	var output strings.Builder
	for range b.Rounds { // all sub-benchmarks take turns, so that a slow phase of the host affects all of them
		out, err := exec.CommandContext(ctx, "go", args...).CombinedOutput()
		if err != nil {
			return nil, nil, fmt.Errorf("go %s: %w: %s", strings.Join(args, " "), err, out)
		}
		output.Write(out)

		ns, err := nanosecondsOf(g.library)
		if err != nil {
			return nil, nil, fmt.Errorf("miekg/dns: %w", err)
		}
		library = append(library, ns)
	}

	list, err = parseBenchmarks(output.String())
	return list, library, err
}

func (g goBenchmark) result(list []*goResult, library []float64) (r Result) {
	r.Table.Heading = []string{"benchmark", "ns", "÷ miekg/dns", "allocations"}
	for _, m := range list {
		ratio := r.addFigure(m.part()+" ÷ miekg/dns", figure.Ratios(m.nanoseconds, library))
		r.Table.Add(m.name, figure.Of(m.nanoseconds).Text(1), ratio, figure.Of(m.allocs).Text(0))
	}
	r.Table.Add("miekg/dns", figure.Of(library).Text(1))

	if len(list) == 0 {
		r.Notes = append(r.Notes, fmt.Sprintf("%s does not exist in %s.", g.name, g.pkg))
	}
	return r
}

// answers runs BenchmarkAnswer.
func answers(ctx context.Context, b *Bench) (Result, error) {
	g := goBenchmark{"leeward/dnsserver", "BenchmarkAnswer", libraryAnswer}
	list, library, err := g.measure(ctx, b)
	r := g.result(list, library)
	r.compareAnswers(list)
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
