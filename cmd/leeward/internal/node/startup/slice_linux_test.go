package startup

import (
	"os"
	"runtime"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"
)

// TestShortenTimeSlices: all threads get the short time slice, and so do threads that start later.
func TestShortenTimeSlices(t *testing.T) {
	before, err := unix.SchedGetAttr(0, 0)
	if err != nil || before.Runtime == 0 {
		t.Skip("this system has no time slices for threads")
	}
	ShortenTimeSlices()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		runtime.LockOSThread() // never unlocked, so Go needs another thread
	}()
	<-ended
	threads, err := os.ReadDir("/proc/self/task")
	if err != nil {
		t.Fatal(err)
	}
	for _, thread := range threads {
		id, err := strconv.Atoi(thread.Name())
		if err != nil {
			t.Fatal(err)
		}
		attr, err := unix.SchedGetAttr(id, 0)
		if err != nil {
			continue // the thread has ended
		}
		if attr.Runtime != uint64(timeSlice) {
			t.Errorf("thread %d has a slice of %d ns", id, attr.Runtime)
		}
	}
}
