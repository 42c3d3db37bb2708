package load

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"leeward/cmd/leeward-bench/internal/figure"
	"leeward/cmd/leeward-bench/internal/query"
)

// Tally is the result of a load.
type Tally struct {
	Correct int           // correct responses
	Lost    int           // queries without response
	Wrong   int           // responses that are not correct
	Octets  int64         // size of all correct responses
	Took    time.Duration // from the first query to the last response

	Latencies *figure.Latencies // set only by Paced
	Paused    time.Duration     // how long the generator or the server's processor stopped; set only by Paced
	Delivered int               // queries that reached the server's sockets; set only by Paced, over a wire

	kinds map[string]int // wrong responses by description
}

// count counts a response.
func (t *Tally) count(q *query.Query, response []byte) {
	if q.Correct(response) {
		t.Correct++
		t.Octets += int64(len(response))
		return
	}
	t.Wrong++
	if t.kinds == nil {
		t.kinds = map[string]int{}
	}
	t.kinds[query.Describe(response)]++
}

// Problem returns why the tally is not a valid measurement, or "". Reasons are wrong responses, and more than 0.1 % lost queries.
func (t *Tally) Problem() string {
	const tolerated = 0.001
	var all []string
	for _, kind := range slices.SortedFunc(maps.Keys(t.kinds), func(a, b string) int { return cmp.Compare(t.kinds[b], t.kinds[a]) }) {
		all = append(all, fmt.Sprintf("%d × %s", t.kinds[kind], kind))
	}
	sum := t.Correct + t.Wrong + t.Lost
	if float64(t.Lost) > tolerated*float64(sum) {
		all = append(all, fmt.Sprintf("%d of %d queries lost", t.Lost, sum))
	}
	if t.Correct == 0 && len(all) == 0 {
		all = append(all, "no correct response")
	}
	return strings.Join(all, ", ")
}
