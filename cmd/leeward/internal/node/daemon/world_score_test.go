package daemon

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"leeward/internal/util"
)

var (
	scoresFile = flag.String("scores", "", "let TestWorlds use all cores, and append the scores to this file")
	worker     = flag.Int("worker", -1, "with -scores: run only the share of the seeds with this number")
)

// score is the result of a whole world. Times are in seconds.
type score struct {
	Seed     uint64
	Several  bool    // faults overlap
	Harm     float64 // a client got only failing addresses, while the policy allowed a better one
	Late     float64 // a client got any such address after the promised time, and no twin excuses that
	Wrong    float64 // another promise was broken
	Moves    int     // of the client that was moved most often
	Needless int     // the same, for moves that neither the world nor a twin calls for

	Broken  []string             // the promises, each with its first failure
	Lasting []string             // those that stayed broken
	Excuses []string             // that were needed
	Waits   map[string][]float64 // by kind of fault: until all answers worked
}

func (s *score) figures() map[string]float64 {
	return map[string]float64{"harm": s.Harm, "late": s.Late, "wrong": s.Wrong, "moves": float64(s.Moves),
		"needless": float64(s.Needless), "lasting": float64(len(s.Lasting))}
}

func (s *score) String() string {
	return "score: " + strings.ReplaceAll(strings.Trim(fmt.Sprint(s.figures())[len("map"):], "[]"), ":", "=")
}

// beyond returns the figures that exceed their limits.
func (s *score) beyond(limits map[string]float64) (over []string) {
	for name, limit := range limits {
		if got := s.figures()[name]; got > limit {
			over = append(over, fmt.Sprint(name, " ", got, " > ", limit))
		}
	}
	return over
}

// limitsOf returns the limits for the world of a test. Without a line in testdata/limits.txt, it must keep all promises.
func limitsOf(t *testing.T) map[string]float64 {
	text, err := os.ReadFile("testdata/limits.txt")
	if err != nil {
		t.Fatal(err)
	}

	limits := map[string]float64{"late": 0, "wrong": 0, "needless": 0, "lasting": 0}
	for line := range strings.Lines(string(text)) {
		words := strings.Fields(line)
		for i := 1; i < len(words) && words[0] == t.Name(); i++ {
			name, value, _ := strings.Cut(words[i], "=")
			_, known := new(score).figures()[name]
			if limits[name], err = strconv.ParseFloat(value, 64); err != nil || !known {
				t.Fatalf("invalid limit %q", words[i])
			}
		}
	}
	return limits
}

// scoreWorlds runs the seeds that the file of scores lacks, in one process for each core, and prints a summary. It fails
// for a broken promise in a world with one fault at a time, and for a wrong state that lasts.
func scoreWorlds(t *testing.T) {
	if *worker >= 0 {
		appendScores(t)
		return
	}

	var workers sync.WaitGroup
	for i := range runtime.NumCPU() {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestWorlds$", "-scores", *scoresFile,
			fmt.Sprint("-world=", *firstWorld), fmt.Sprint("-worlds=", *worldCount), fmt.Sprint("-worker=", i),
			fmt.Sprint("-init=", *likeInit))
		cmd.Env = append(os.Environ(), "GOMAXPROCS=1", "GOGC=400")
		workers.Go(func() {
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Errorf("%v\n%s", err, out)
			}
		})
	}
	workers.Wait()

	scores := readScores(t)
	for _, s := range scores {
		if s.Lasting != nil || s.Broken != nil && !s.Several {
			t.Errorf("seed %d: %s: %s", s.Seed, &s, s.Broken[0])
		}
	}
	summarize(t, "one fault at a time", util.Filter(scores, func(s score) bool { return !s.Several }))
	summarize(t, "several faults at once", util.Filter(scores, func(s score) bool { return s.Several }))
}

func appendScores(t *testing.T) {
	file, err := os.OpenFile(*scoresFile, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()

	done := readScores(t)
	for seed := *firstWorld + uint64(*worker); seed < *firstWorld+*worldCount; seed += uint64(runtime.NumCPU()) {
		if slices.ContainsFunc(done, func(s score) bool { return s.Seed == seed }) {
			continue
		}
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r, _ := runWorld(t, drawStory(seed), seed)
			r.Seed = seed
			if err := json.NewEncoder(file).Encode(r.score); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// readScores returns the stored scores of the seeds that the flags name.
func readScores(t *testing.T) (list []score) {
	text, err := os.ReadFile(*scoresFile)
	if err != nil {
		t.Fatal(err)
	}
	for line := range bytes.Lines(text) {
		var s score
		if err := json.Unmarshal(line, &s); err != nil {
			t.Fatal(err)
		}
		if s.Seed >= *firstWorld && s.Seed < *firstWorld+*worldCount {
			list = append(list, s)
		}
	}
	return list
}

func summarize(t *testing.T, title string, scores []score) {
	values, excuses := map[string][]float64{}, map[string]int{}
	for _, s := range scores {
		for name, value := range s.figures() {
			values[name] = append(values[name], value)
		}
		for fault, waits := range s.Waits {
			values["wait: "+fault] = append(values["wait: "+fault], waits...)
		}
		for _, excuse := range s.Excuses {
			excuses[excuse]++
		}
	}

	broken := util.Count(scores, func(s score) bool { return s.Broken != nil })
	t.Logf("%s: %d worlds, %d with a broken promise; excuses: %v", title, len(scores), broken, excuses)
	for _, name := range slices.Sorted(maps.Keys(values)) {
		list, sum := slices.Sorted(slices.Values(values[name])), 0.0
		for _, value := range list {
			sum += value
		}
		t.Logf("%-24s %4d above 0, sum %6.0f, median %4.1f, 99 %% %5.1f, worst %5.1f", name,
			util.Count(list, func(v float64) bool { return v > 0 }), sum, list[len(list)/2], list[len(list)*99/100], list[len(list)-1])
	}
}
