package lifecycle

import (
	"math/bits"
	"testing"
	"time"

	"leeward/cluster"
)

// The test has the rows of the table above decide().
func TestDecide(t *testing.T) {
	blind, mute := Fault{Reason: "blind"}, Fault{Reason: "no zone", Mute: true}
	for _, row := range []struct {
		name string
		c    condition
		want decision
	}{
		{"starting", condition{clustered: true}, decision{atOnce: true, reason: "still starting"}},
		{"starting, and told to stop", condition{leaving: true, fault: blind, others: 2}, decision{atOnce: true, reason: "still starting"}},
		{"an early fault, the last", condition{serving: true, clustered: true, fault: Fault{Reason: "no records", Early: true}},
			decision{atOnce: true, reason: "no records"}},
		{"told to stop, the last of a cluster", condition{serving: true, leaving: true, clustered: true}, decision{ready: true, atOnce: true, reason: "leaving"}},
		{"told to stop, the last, with a fault", condition{serving: true, leaving: true, clustered: true, fault: blind}, decision{ready: true, atOnce: true, reason: "leaving"}},
		{"told to stop, others are in service", condition{serving: true, leaving: true, clustered: true, others: 1}, decision{atOnce: true, reason: "leaving"}},
		{"told to stop, without a cluster", condition{serving: true, leaving: true}, decision{atOnce: true, reason: "leaving"}},
		{"a fault, the last", condition{serving: true, clustered: true, fault: blind}, decision{ready: true, atOnce: true, reason: "blind"}},
		{"a fault, without a cluster", condition{serving: true, fault: blind}, decision{ready: true, atOnce: true, reason: "blind"}},
		{"nothing to answer, the last", condition{serving: true, clustered: true, fault: mute}, decision{ready: true, atOnce: true, reason: "no zone"}},
		{"nothing to answer, others are in service", condition{serving: true, clustered: true, fault: mute, others: 1}, decision{reason: "no zone"}},
		{"a fault, delayed, others are in service", condition{serving: true, clustered: true, fault: blind, others: 1, delayed: true}, decision{reason: "blind"}},
		{"a fault, half are out of service", condition{serving: true, clustered: true, fault: blind, others: 1}, decision{ready: true, atOnce: true, reason: "blind"}},
		{"a fault, others are in service", condition{serving: true, clustered: true, fault: blind, others: 1, room: true}, decision{reason: "blind"}},
		{"fit, the last", condition{serving: true, clustered: true}, decision{fit: true, ready: true, atOnce: true}},
		{"fit, without a cluster", condition{serving: true}, decision{fit: true, ready: true, atOnce: true}},
		{"fit, half are out of service", condition{serving: true, clustered: true, others: 3}, decision{fit: true, ready: true, atOnce: true}},
		{"fit, others are in service", condition{serving: true, clustered: true, others: 3, room: true}, decision{fit: true, ready: true}},
		{"delayed, the last", condition{serving: true, clustered: true, delayed: true}, decision{fit: true, ready: true, atOnce: true}},
		{"delayed, others are in service", condition{serving: true, clustered: true, delayed: true, others: 1},
			decision{fit: true, reason: "in reserve until no other node is ready (zones.delay)"}},
	} {
		if got := row.c.decide(); got != row.want {
			t.Errorf("%s: got %+v, want %+v", row.name, got, row.want)
		}
	}
}

// Each row has earlier decisions, a new decision, and how long the new decision has been the same. Then the node must be ready if want
// is true.
func TestDamper(t *testing.T) {
	unfit, leaving := decision{}, decision{atOnce: true}
	fit, last := decision{fit: true, ready: true}, decision{ready: true, atOnce: true}
	for _, row := range []struct {
		name    string
		before  []decision
		decided decision
		during  time.Duration
		want    bool
	}{
		{"the first decision", nil, fit, 0, true},
		{"the first decision, unfit", nil, unfit, 0, false},
		{"a short fault", []decision{fit}, unfit, unfitFor - time.Millisecond, true},
		{"a fault", []decision{fit}, unfit, unfitFor, false},
		{"told to stop", []decision{fit}, leaving, 0, false},
		{"a short recovery", []decision{unfit}, fit, fitFor - time.Millisecond, false},
		{"a recovery", []decision{unfit}, fit, fitFor, true},
		{"the last of all", []decision{unfit}, last, 0, true},
		{"a fault after one that ended", []decision{fit, unfit, fit}, unfit, unfitFor - time.Millisecond, true},
		{"a recovery after a short one", []decision{unfit, fit, unfit}, fit, fitFor - time.Millisecond, false},
	} {
		var d damper
		now := time.Unix(1e9, 0)
		for _, r := range row.before {
			d.add(r, now)
			now = now.Add(time.Second)
		}
		d.add(row.decided, now)
		if got := d.add(row.decided, now.Add(row.during)); got != row.want {
			t.Errorf("%s: ready %v", row.name, got)
		}
	}
}

// If nodes become unfit one after the other, at least one stays in service. If they become unfit together, at least one stays in
// service too, once they have heard of each other.
func TestTheLastNeverLeavesService(t *testing.T) {
	const nodes = 4
	now := time.Unix(1e9, 0)
	for pattern := range 1 << nodes {
		var dampers [nodes]damper
		var reported [nodes]bool // fit and in service
		unfit := 0               // bit i is set if node i is unfit
		for tick := range 200 {
			if tick == 20 {
				unfit = pattern
			}
			if tick == 100 {
				unfit = ^pattern & (1<<nodes - 1)
			}
			now = now.Add(500 * time.Millisecond)
			ready, heard := 0, reported
			for n := range nodes {
				c := condition{serving: true, clustered: true, room: true}
				for other := range nodes {
					if other != n && heard[other] {
						c.others++
					}
				}
				if unfit>>n&1 != 0 {
					c.fault.Reason = "unfit"
				}
				r := c.decide()
				inService := dampers[n].add(r, now)
				if inService {
					ready++
				}
				reported[n] = inService && r.fit
			}
			if ready == 0 {
				t.Fatalf("pattern %b: nobody is ready at tick %d", pattern, tick)
			}
			if settled := tick == 99 || tick == 199; settled && unfit != 1<<nodes-1 && ready != nodes-bits.OnesCount(uint(unfit)) {
				t.Errorf("pattern %b: %d are ready at tick %d", pattern, ready, tick)
			}
		}
	}
}

// If only delayed nodes are left, all of them stay in service.
func TestDelayedNodesDoNotWaitForEachOther(t *testing.T) {
	members := []cluster.Member{{Name: "a", State: cluster.Alive, Ready: true, Delayed: true}, {Name: "b", State: cluster.Alive, Ready: true, Delayed: true}}
	for _, normal := range []bool{false, true} {
		r := NewReadiness(ReadinessOptions{Node: "a", Clustered: true, Serving: func() bool { return true }, Fault: func(time.Time) Fault { return Fault{} },
			Delayed: func() bool { return true }, Members: func() []cluster.Member { return members }})
		if got := r.condition(time.Now(), unfit).decide().ready; got == normal {
			t.Errorf("with another node %v: ready %v", normal, got)
		}
		members = append(members, cluster.Member{Name: "c", State: cluster.Alive, Ready: true})
	}
}
