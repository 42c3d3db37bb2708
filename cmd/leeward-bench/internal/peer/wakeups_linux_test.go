package peer

import (
	"os"
	"testing"
)

func TestWakeupsOfAllThreads(t *testing.T) {
	if own, err := wakeupsOf(os.Getpid()); err != nil || len(own) < 2 {
		t.Errorf("got %v, %v, want the several threads of a Go program", own, err)
	}

	earlier := Wakeups{"1": 10, "2": 20}
	if n, err := (Wakeups{"1": 11, "2": 22, "3": 4}).Since(earlier); err != nil || n != 7 {
		t.Errorf("with a new thread: got %d, %v, want 7", n, err)
	}
	if n, err := (Wakeups{"1": 11}).Since(earlier); err == nil {
		t.Errorf("with a thread that has ended: got %d, want an error", n)
	}
}
