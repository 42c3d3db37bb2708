package dnsserver

import (
	"errors"
	"os"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A socket is busy after busyAfter waits in a row that were shorter than shortWait. It is idle again when no query has
// come for receiveTimeout.
const (
	busyAfter = 8
	shortWait = 5 * time.Millisecond
)

// idleWaiter lets the loop of an idle socket wait in the runtime's network poller. Each long wait in a system call
// would wake the runtime's monitor thread about 60 times.
//
// The poller must not watch a busy socket, and cannot be told to stop. So it watches an epoll instance, which contains
// the socket only while that is idle.
type idleWaiter struct {
	socket int
	epoll  int
	file   *os.File // owns epoll
	poller syscall.RawConn

	// Only the loop uses these fields.
	isIdle     bool
	shortWaits int
}

func newIdleWaiter(socket int) (*idleWaiter, error) {
	epoll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("epoll_create1", err)
	}
	if err := unix.SetNonblock(epoll, true); err != nil { // or NewFile would not use the poller
		return nil, errors.Join(err, unix.Close(epoll))
	}

	w := &idleWaiter{socket: socket, epoll: epoll, file: os.NewFile(uintptr(epoll), "epoll")}
	w.poller, err = w.file.SyscallConn()
	if err != nil {
		return nil, errors.Join(err, w.file.Close())
	}
	return w, nil
}

// becomeIdle lets the poller watch the socket. If the system refuses, the socket stays busy, which only costs more.
func (w *idleWaiter) becomeIdle() {
	if w.isIdle {
		return
	}
	err := unix.EpollCtl(w.epoll, unix.EPOLL_CTL_ADD, w.socket, &unix.EpollEvent{Events: unix.EPOLLIN})
	w.isIdle = err == nil
	w.shortWaits = 0
}

func (w *idleWaiter) becomeBusy() error {
	w.isIdle = false
	return unix.EpollCtl(w.epoll, unix.EPOLL_CTL_DEL, w.socket, nil)
}

// wait returns when the idle socket has a query, or after a call of interrupt.
func (w *idleWaiter) wait() error {
	began := time.Now()
	switch err := w.poller.Read(hasEvent); {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return w.file.SetReadDeadline(time.Time{})
	case err != nil:
		return errors.Join(err, w.becomeBusy())
	}

	w.shortWaits++
	if time.Since(began) >= shortWait {
		w.shortWaits = 0
	}
	if w.shortWaits == busyAfter {
		return w.becomeBusy()
	}
	return nil
}

// hasEvent reports whether an epoll instance may have an event. It does not block.
func hasEvent(epoll uintptr) bool {
	var event unix.EpollEvent
	n, _, errno := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, epoll, uintptr(unsafe.Pointer(&event)), 1, 0, 0, 0)
	return n > 0 || errno != 0
}

// interrupt ends the present or the next wait. Any goroutine may call it.
func (w *idleWaiter) interrupt() {
	_ = w.file.SetReadDeadline(time.Unix(1, 0)) // if it fails, no wait can last either
}
