// Package figure computes statistics: medians with minimum and maximum, ratios per round, and percentiles of latencies.
package figure

import (
	"fmt"
	"math/bits"
	"slices"
	"time"
)

// Spread is the median of some values with their minimum and maximum. The zero value means no values.
type Spread struct {
	Min, Median, Max float64
	N                int
}

// Of returns the spread of values, which may be in any order.
func Of(values []float64) Spread {
	if len(values) == 0 {
		return Spread{}
	}
	s := slices.Sorted(slices.Values(values))
	n := len(s)
	return Spread{s[0], (s[(n-1)/2] + s[n/2]) / 2, s[n-1], n}
}

// Ratios returns the spread of the ratio ours[i]/theirs[i] over the rounds. If the host was slow in a round, both servers were slow,
// and the ratio is still correct.
func Ratios(ours, theirs []float64) Spread {
	var list []float64
	for i := range min(len(ours), len(theirs)) {
		if theirs[i] > 0 {
			list = append(list, ours[i]/theirs[i])
		}
	}
	return Of(list)
}

// Text formats the spread with some decimals, as "3.91 (3.85..4.02)". It returns "" without values.
func (s Spread) Text(decimals int) string {
	switch s.N {
	case 0:
		return ""
	case 1:
		return fmt.Sprintf("%.*f", decimals, s.Median)
	}
	return fmt.Sprintf("%.*f (%.*f..%.*f)", decimals, s.Median, decimals, s.Min, decimals, s.Max)
}

// precision is the number of bits that a bucket keeps after the highest bit of a value. So the error is at most 1/64.
const precision = 6

// Latencies is a histogram of latencies. The zero value is empty. Add does not allocate.
type Latencies struct {
	buckets [(64 - precision + 1) << precision]uint32
	count   uint64
	max     time.Duration
}

// Add adds one latency.
func (l *Latencies) Add(d time.Duration) {
	l.buckets[bucket(uint64(max(d, 0)))]++
	l.count++
	l.max = max(l.max, d)
}

// Max returns the longest latency.
func (l *Latencies) Max() time.Duration { return l.max }

// At returns a percentile of the latencies, for example the 99th for 0.99. The result is the upper end of a bucket, but never above the
// longest latency. Without latencies it is 0.
func (l *Latencies) At(share float64) time.Duration {
	left := uint64(share * float64(l.count))
	for i, n := range l.buckets {
		if n > 0 && uint64(n) >= left {
			return min(time.Duration(upper(i)), l.max)
		}
		left -= min(left, uint64(n))
	}
	return l.max
}

// bucket returns the index of a value's bucket. Values of up to precision+1 bits have their own buckets. Longer values share a bucket
// if their length and their highest precision+1 bits are equal.
func bucket(v uint64) int {
	shift := max(bits.Len64(v)-precision-1, 0)
	return shift<<precision + int(v>>shift)
}

// upper returns the largest value in a bucket.
func upper(i int) uint64 {
	if i < 2<<precision {
		return uint64(i)
	}
	shift := i>>precision - 1
	return uint64(i-shift<<precision+1)<<shift - 1
}
