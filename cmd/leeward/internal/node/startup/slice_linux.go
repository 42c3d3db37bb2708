package startup

import (
	"os"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// timeSlice is the time slice of all threads, the shortest that Linux permits. Its default is some milliseconds.
const timeSlice = 100 * time.Microsecond

// ShortenTimeSlices sets timeSlice, so that queries do not wait until other work on their processor has used up its time slice: a thread
// that wakes up interrupts threads with longer slices. Each thread's share of the processor stays the same. Linux before 6.12 ignores
// this.
func ShortenTimeSlices() {
	for range 2 { // the second time, for threads that others have started meanwhile: new threads take over the slice of their creator
		threads, _ := os.ReadDir("/proc/self/task")
		for _, thread := range threads {
			id, _ := strconv.Atoi(thread.Name())
			if attr, err := unix.SchedGetAttr(id, 0); err == nil && attr.Policy == unix.SCHED_NORMAL {
				attr.Runtime = uint64(timeSlice)
				_ = unix.SchedSetAttr(id, attr, 0)
			}
		}
	}
}
