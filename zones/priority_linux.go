package zones

import (
	"runtime"
	"syscall"
)

// lowPriority is the priority (nice) for reading zones while others are served.
const lowPriority = 10

// LowerPriority lowers the priority of this goroutine's thread. Otherwise queries would have to wait while zones are
// read on all processors. The thread ends with the goroutine.
func LowerPriority() {
	runtime.LockOSThread()
	_ = syscall.Setpriority(syscall.PRIO_PROCESS, syscall.Gettid(), lowPriority)
}
