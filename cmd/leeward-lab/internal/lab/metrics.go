//go:build linux

package lab

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// Metrics has the lines of /metrics: the value of each name with its labels.
type Metrics map[string]float64

// Metrics requests the node's metrics.
func (n *Node) Metrics(ctx context.Context) (Metrics, error) {
	m := Metrics{}
	return m, n.get(ctx, "/metrics", func(text io.Reader) error {
		lines := bufio.NewScanner(text)
		for lines.Scan() {
			line := lines.Text()
			end := strings.LastIndexByte(line, ' ')
			if value, err := strconv.ParseFloat(line[end+1:], 64); err == nil && line[0] != '#' {
				m[line[:end]] = value
			}
		}
		return lines.Err()
	})
}

// Sum adds all values of a metric that have this label.
func (m Metrics) Sum(name, label string) (sum float64) {
	for line, value := range m {
		if is, labels, _ := strings.Cut(line, "{"); is == name && strings.Contains(labels, label) {
			sum += value
		}
	}
	return sum
}

// Usage is what a node uses at one moment.
type Usage struct {
	Process time.Time          // start of the process, which differs after each restart and upgrade
	Of      map[string]float64 // amounts of the resources below
}

// The resources.
const (
	Memory     = "memory in octets"
	Goroutines = "goroutines"
	OpenFiles  = "open files"
	StateSize  = "octets of state"
)

// hasLimit reports whether a file grows until it reaches a limit of its own: the audit log, incidents with challenges, and versions of zones.
func hasLimit(name string) bool {
	return name == "audit.log" || name == "notes.json" || strings.HasSuffix(name, ".kept")
}

// Usage measures what the node uses.
func (n *Node) Usage(ctx context.Context) (Usage, error) {
	m, err := n.Metrics(ctx)
	if err != nil {
		return Usage{}, err
	}
	size := 0.0
	err = filepath.WalkDir(filepath.Join(n.dir, stateDirectory), func(_ string, file fs.DirEntry, err error) error {
		if err != nil || hasLimit(file.Name()) {
			return nil // an error means that a temporary file is gone
		}
		if info, err := file.Info(); err == nil && info.Mode().IsRegular() {
			size += float64(info.Size())
		}
		return nil
	})
	return Usage{time.UnixMilli(int64(1000 * m["process_start_time_seconds"])), map[string]float64{Memory: m["process_resident_memory_bytes"],
		Goroutines: m["go_goroutines"], OpenFiles: m["process_open_fds"], StateSize: size}}, err
}

// Cost returns the processor time that the node has used, and its memory in octets. Unlike Usage, it causes no work
// there.
func (n *Node) Cost() (cpu time.Duration, memory int, err error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", n.process.cmd.Process.Pid))
	if err != nil {
		return 0, 0, err
	}

	fields := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:]))
	field := func(number int) int { // as in proc(5), where the name in parentheses is the second
		value, _ := strconv.Atoi(fields[number-3]) // the kernel writes numbers
		return value
	}
	const tick = 10 * time.Millisecond
	return time.Duration(field(14)+field(15)) * tick, field(24) * os.Getpagesize(), nil
}

// PeakMemory returns the most memory that the node has used, in octets.
func (n *Node) PeakMemory() (int, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.process.cmd.Process.Pid))
	if err != nil {
		return 0, err
	}

	var kib int
	_, rest, _ := strings.Cut(string(text), "VmHWM:")
	_, err = fmt.Sscan(rest, &kib)
	return kib << 10, err
}
