package dnsserver

import (
	"net"
	"testing"
)

// idleBatch returns a listener whose socket has become idle, its batch, and a function that passes one query to it.
func idleBatch(t *testing.T) (*Listener, *udpBatch, func()) {
	l, err := Listen(port("127.0.0.1:0"), Sockets{Count: 1})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })

	d, err := newUDPBatch(l.udp[0], 1)
	if err != nil {
		t.Fatal(err)
	}
	awaitIdle(t, d)

	client, err := net.Dial("udp4", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })

	query := []byte("query")
	return l, d, func() {
		if _, err := client.Write(query); err != nil {
			t.Fatal(err)
		}
		if taken, err := d.receive(); taken != 1 || err != nil {
			t.Fatalf("%d queries, %v", taken, err)
		}
	}
}

func awaitIdle(t *testing.T, d *udpBatch) {
	for range 100 { // a signal may interrupt the wait
		if taken, err := d.receive(); taken != 0 || err != nil {
			t.Fatalf("%d queries, %v", taken, err)
		}
		if d.idle.isIdle {
			return
		}
	}
	t.Fatal("a socket without queries stays busy")
}

func TestSocketIsBusyOnlyWithManyQueries(t *testing.T) {
	_, d, ask := idleBatch(t)
	for range 3 {
		queries := 0
		for ; d.idle.isIdle && queries < 1000; queries++ {
			ask()
		}
		if d.idle.isIdle || queries < busyAfter {
			t.Fatalf("after %d queries, idle is %v", queries, d.idle.isIdle)
		}

		ask()
		awaitIdle(t, d)
	}
}

func TestIdleSocketAllocatesNothing(t *testing.T) {
	_, d, ask := idleBatch(t)
	stayIdle := func() {
		d.idle.shortWaits = 0
		ask()
	}
	if n := testing.AllocsPerRun(100, stayIdle); n != 0 {
		t.Errorf("%v allocations for each query", n)
	}
}

// The watchdog would stop a server whose loops do not run.
func TestLoopCountsWakeAnIdleLoop(t *testing.T) {
	l, d, ask := idleBatch(t)
	for range 3 {
		l.LoopCounts()
		if taken, err := d.receive(); taken != 0 || err != nil {
			t.Fatalf("%d queries, %v", taken, err)
		}
		ask()
	}
}
