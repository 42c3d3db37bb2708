package consensus

import (
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"
	"testing"
)

func TestFaultOf(t *testing.T) {
	used := map[string]*contact{"b": {greeting: greeting{Index: 2}}}
	waits := func(contacts map[string]*contact) error {
		return fmt.Errorf("%w %w", errWaiting, begin("a", "A", []string{"a", "b"}, contacts).wait)
	}

	for problem, want := range map[error]Fault{
		nil:                                   0,
		errLocked:                             0,
		waits(used):                           LacksMajority,
		waits(map[string]*contact{"b": {}}):   LacksVoters,
		&os.PathError{Err: syscall.ENOSPC}:    CannotWrite,
		damage(errors.New("wrong")):           Damaged,
		fmt.Errorf("entry 7 %w", errBadEntry): Damaged,

		errors.New("failed to create snapshot: no space left on device"): CannotWrite,
		errors.New("failed to load any existing snapshots"):              Damaged,
		&net.OpError{Op: "dial", Err: os.ErrDeadlineExceeded}:            TimesOut,
		&net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}:              0,
	} {
		if got := faultOf(problem); got != want {
			t.Errorf("%v: got %d, want %d", problem, got, want)
		}
	}
}
