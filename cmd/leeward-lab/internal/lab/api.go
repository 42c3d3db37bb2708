//go:build linux

package lab

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"leeward/cmd/leeward-lab/internal/plan"
	"leeward/internal/util"
)

// Status is the part of /v1/status that scenarios check.
type Status struct {
	VerdictDigest string `json:"verdict_digest"`
	Overrides     []any  `json:"overrides"`
	Challenges    []any  `json:"challenges"`
	Colos         []struct {
		Name    string
		Uplinks []struct {
			Upstreams       []string
			Verdict, Reason string
			Stale           bool
			Votes           []any
		}
	}
	Services []struct{ Address, Verdict string }
	Members  []struct{ State string }
}

// Status requests the node's status.
func (n *Node) Status(ctx context.Context) (*Status, error) {
	var s Status
	return &s, n.request(ctx, "/v1/status", &s)
}

// StatusText requests the node's status as text.
func (n *Node) StatusText(ctx context.Context) (text string, err error) {
	return text, n.get(ctx, "/v1/status", func(reply io.Reader) error {
		octets, err := io.ReadAll(reply)
		text = string(octets)
		return err
	})
}

// request requests a path of the node's admin API and decodes the reply.
func (n *Node) request(ctx context.Context, path string, into any) error {
	return n.get(ctx, path, func(reply io.Reader) error { return json.NewDecoder(reply).Decode(into) })
}

// APIClient returns a client of the node's admin socket, which keeps its connection.
func (n *Node) APIClient() *http.Client {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", n.socket())
	}
	return &http.Client{Transport: &http.Transport{DialContext: dial}}
}

// get requests a path of the node's admin API, and calls read() for the reply.
func (n *Node) get(ctx context.Context, path string, read func(io.Reader) error) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	client := n.APIClient()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://leeward"+path, nil)
	if err != nil {
		return err
	}
	request.Close = true
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	return read(response.Body)
}

// notReady returns why the node does not see everything up, or "".
func (n *Node) notReady(ctx context.Context, nodes int) string {
	s, err := n.Status(ctx)
	if err != nil {
		return err.Error()
	}
	if alive := s.Alive(); alive != nodes {
		return fmt.Sprintf("%d of %d members are alive", alive, nodes)
	}
	for _, c := range s.Colos {
		for _, u := range c.Uplinks {
			name := c.Name + "/" + strings.Join(u.Upstreams, "+")
			if u.Verdict != "up" || u.Stale {
				return fmt.Sprintf("%s is %s: %s", name, u.Verdict, u.Reason)
			}
			if len(u.Votes) < nodes {
				return fmt.Sprintf("%d of %d votes on %s", len(u.Votes), nodes, name)
			}
		}
	}
	return ""
}

// Alive returns the number of members that the node considers alive.
func (s *Status) Alive() int {
	return util.Count(s.Members, func(m struct{ State string }) bool { return m.State == "alive" })
}

// ServicesUp reports whether the node lists checked addresses, and all are up.
func (s *Status) ServicesUp() bool {
	for _, service := range s.Services {
		if service.Verdict != "up" {
			return false
		}
	}
	return len(s.Services) > 0
}

// Incident is an incident as a node reports it.
type Incident struct {
	ID, State, Title string
	Cause            struct{ Kind, Name, Words string }
	Start            time.Time
	First            *time.Time `json:"first_failure"`
	End              *time.Time
	Colos, Names     []string
	Share            *float64 `json:"client_share"`
	Detected         string   `json:"detected_after"`
	Agreed           string   `json:"agreed_after"`
	Moved            string   `json:"moved_after"`
	Updated          time.Time
	Events           []IncidentEvent
}

// IncidentEvent is a change during an incident.
type IncidentEvent struct {
	At                                   time.Time
	Kind, On, From, To, Reason, By, Node string
}

// Incidents returns all incidents that the node reports, newest first.
func (n *Node) Incidents(ctx context.Context) ([]Incident, error) {
	var list struct{ Incidents []Incident }
	err := n.request(ctx, "/v1/incidents", &list)
	return list.Incidents, err
}

// Forecast is a node's prediction for one client. For each name whose answer would change, it has the current and the future answer.
type Forecast map[string]struct{ Before, After plan.Answer }

// WhatIf runs "leeward whatif", which predicts the node's answers for a client if the targets were down or drained.
func (n *Node) WhatIf(targets []string, drained bool, client netip.Prefix) (Forecast, error) {
	flag := "--down"
	if drained {
		flag = "--drained"
	}
	output, err := n.Command("whatif", flag, strings.Join(targets, ","), "--client", client.String(), "--json")
	if err != nil {
		return nil, err
	}
	var all struct {
		Client struct {
			Answers []struct {
				Name, Type    string
				Before, After []netip.Addr
			}
		}
	}
	if err := json.Unmarshal(output, &all); err != nil {
		return nil, fmt.Errorf("leeward whatif printed %q: %w", output, err)
	}
	f := Forecast{}
	for _, a := range all.Client.Answers {
		f[a.Name] = struct{ Before, After plan.Answer }{plan.AnswerOf(a.Before...), plan.AnswerOf(a.After...)}
	}
	return f, nil
}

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
