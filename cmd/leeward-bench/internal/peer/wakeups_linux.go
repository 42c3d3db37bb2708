package peer

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// Wakeups says for each thread how often it has gone to sleep, and so how often it has woken.
type Wakeups map[string]int

// Wakeups returns the counts of all threads of all processes of the server.
func (s *Server) Wakeups() (Wakeups, error) {
	pids, err := s.processes()
	if err != nil {
		return nil, err
	}
	return wakeupsOf(pids...)
}

func wakeupsOf(pids ...int) (Wakeups, error) {
	counts := Wakeups{}
	for _, pid := range pids {
		dir := fmt.Sprintf("/proc/%d/task", pid)
		threads, err := os.ReadDir(dir)
		if err != nil {
			return nil, err
		}

		for _, thread := range threads {
			text, err := os.ReadFile(filepath.Join(dir, thread.Name(), "status"))
			if errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ESRCH) {
				continue // it has just ended
			}
			if err != nil {
				return nil, err
			}

			var n int
			_, rest, _ := strings.Cut(string(text), "\nvoluntary_ctxt_switches:")
			if _, err := fmt.Sscan(rest, &n); err != nil {
				return nil, fmt.Errorf("context switches of thread %s: %w", thread.Name(), err)
			}
			counts[thread.Name()] = n
		}
	}
	return counts, nil
}

// Since returns the number of wake-ups after an earlier count. It misses those of threads that have ended meanwhile,
// so count often.
func (w Wakeups) Since(earlier Wakeups) (sum int) {
	for thread, n := range w {
		sum += n - earlier[thread]
	}
	return sum
}
