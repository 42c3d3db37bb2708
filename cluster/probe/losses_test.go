package probe

import (
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"leeward/steering"
)

// lossCounter yields the same totals as a full count of all probes.
func TestLossesAgainstFullCount(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		var all []attempt
		var counted lossCounter
		now := epoch
		for range rng.IntN(400) {
			now = now.Add(time.Duration(rng.IntN(3)) * 400 * time.Millisecond)
			if rng.IntN(50) == 0 {
				now = now.Add(time.Duration(rng.IntN(200)) * time.Second)
			}
			made := attempt{now, rng.IntN(3) == 0}
			if made.failed && len(all) > 0 {
				made.at = later(all[0].at, now.Add(-500*time.Millisecond)) // a failed probe ends with its timeout, so it started earlier
			}
			counted.add(made.at, made.failed)
			all = append(all, made)
			want := steering.Loss{Target: 7}
			began := all[0].at
			slices.SortStableFunc(all, func(a, b attempt) int { return a.at.Compare(b.at) })
			word, failure := "", -1
			for i, one := range all {
				if int(now.Sub(began)/time.Second)-int(one.at.Sub(began)/time.Second) < minute {
					want.Minute = count(want.Minute, one)
				}
				if now.Sub(one.at) >= recentPeriod {
					continue
				}
				want.Recent = count(want.Recent, one)
				word += map[bool]string{true: "f", false: "p"}[one.failed]
				if one.failed {
					if failure >= 0 && failure < i-1 && one.at.Sub(all[failure].at) < sameLoss {
						want.Again++
					}
					failure = i
				}
			}
			if got := counted.loss(7, now); got != want {
				t.Fatalf("after %v: %+v, want %+v", word, got, want)
			}
		}
	}
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

func count(sum steering.Tries, one attempt) steering.Tries {
	sum.Made++
	if one.failed {
		sum.Failed++
	}
	return sum
}

// An outage or a short interruption causes one series of consecutive failures. A path that loses packets causes failures again and
// again.
func TestFailingAgain(t *testing.T) {
	for _, c := range []struct {
		name string
		w    world
		most uint8
	}{
		{"outage", worldWithOutages(silent, 30*time.Second), 0},
		{"blip", worldWithOutages(silent, 30*time.Second, 32*time.Second), 0},
		{"two blips", worldWithOutages(silent, 30*time.Second, 31*time.Second, 35*time.Second, 36*time.Second), 0},
		{"one soon after another", worldWithOutages(silent, 30*time.Second, 31*time.Second, 32*time.Second, 33*time.Second), 1},
	} {
		onStage(t, Options{}, c.w, func(s *stage) {
			time.Sleep(30 * time.Second)
			most := uint8(0)
			for range 100 {
				time.Sleep(100 * time.Millisecond)
				if l := s.Losses(); len(l) > 0 {
					most = max(most, l[0].Again)
				}
			}
			if most != c.most {
				t.Errorf("%s: tries failed again %d times, want %d", c.name, most, c.most)
			}
		})
	}
}

// If a target answers only two of three probes, its share of losses is known quickly. A target that always answers is
// not reported.
func TestLossesAreMeasured(t *testing.T) {
	var tries atomic.Int32
	w := func(at time.Duration) (time.Duration, error) {
		if at > 30*time.Second && tries.Add(1)%3 == 0 {
			return noAnswer, nil
		}
		return 20 * time.Millisecond, nil
	}
	onStage(t, Options{}, w, func(s *stage) {
		time.Sleep(29 * time.Second)
		if got := s.Losses(); len(got) != 0 {
			t.Errorf("nothing was lost, and told is %v", got)
		}
		time.Sleep(21 * time.Second)
		got := s.Losses()
		if len(got) != 1 || got[0].Recent.Made < 36 || got[0].Recent.Failed < 8 || got[0].Recent.Failed > 24 || got[0].Again < 3 {
			t.Errorf("of 4 tries a second a third is lost, and told is %+v", got)
		}
	})
}

// Probes use odd and even source ports. Linux alone would choose only even ports, and a router that balances connections by their ports
// might then send all probes over half of its paths.
func TestProbesComeFromOddAndEvenPorts(t *testing.T) {
	for _, host := range loopbacks {
		t.Run(host, func(t *testing.T) {
			from := make(chan int, 40)
			a, addr := checkOf(t, steering.Check{}, serve(t, host, func(c net.Conn) { from <- c.RemoteAddr().(*net.TCPAddr).Port }))
			var odd int
			for range cap(from) {
				if got := try(t, a, addr, longTimeout); got != "passed" {
					t.Fatal(got)
				}
				odd += <-from % 2
			}
			if odd == 0 || odd == cap(from) {
				t.Errorf("%d of %d source ports are odd", odd, cap(from))
			}
		})
	}
}

// A check pads its HTTP request to the size of a full packet. If a server refuses the request because of its length, the check repeats
// it without padding.
func TestHTTPRequestsFillAPacket(t *testing.T) {
	for _, c := range []struct {
		name       string
		longStatus int // status with which the server answers long requests
		want       []int
	}{
		{"taken as it is", http.StatusOK, []int{minRequest}},
		{"too long for the server", http.StatusRequestHeaderFieldsTooLarge, []int{minRequest, 100}},
	} {
		var mu sync.Mutex
		var sizes []int
		at := site(t, "127.0.0.1", func(w http.ResponseWriter, r *http.Request) {
			size := 100
			if len(r.Header.Get("X-Padding")) > 1200 {
				size = minRequest
				w.WriteHeader(c.longStatus)
			}
			mu.Lock()
			defer mu.Unlock()
			sizes = append(sizes, size)
		})
		a, addr := checkOf(t, steering.Check{Type: steering.CheckHTTP}, at)
		if got := try(t, a, addr, longTimeout); got != "passed" || !slices.Equal(sizes, c.want) {
			t.Errorf("%s: %s, after requests of %v octets, want %v", c.name, got, sizes, c.want)
		}
	}
	h, err := newHTTPCheck(withDefaults(steering.Check{Type: steering.CheckHTTP}), &dialer{})
	if err != nil {
		t.Fatal(err)
	}
	request, err := h.request("www.example.com")
	if err != nil || len(pad(request)) != minRequest {
		t.Errorf("a request has %d octets (%v), want %d", len(pad(request)), err, minRequest)
	}
}

// A doubtful target gets four probes a second, although this node has seen no failure.
func TestDoubtfulTargetIsProbedMoreOften(t *testing.T) {
	target := mapOf(t, "north").Targets()[0]
	for doubtful, want := range map[bool]int{false: 10, true: 40} {
		probes := 0
		a := Assignment{Targets: []steering.Target{target}, Doubtful: func(steering.TargetID) bool { return doubtful }}
		s := Simulate(Options{}, a, epoch, func(netip.Addr, time.Time) bool { probes++; return false })

		s.Run(epoch.Add(time.Second))
		probes = 0
		if s.Run(epoch.Add(11 * time.Second)); probes != want {
			t.Errorf("doubtful %v: %d probes in 10 s, want %d", doubtful, probes, want)
		}
	}
}
