package geodns

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"leeward/cmd/leeward/internal/tools/importer"
	"leeward/steering"
)

// defaultTimeout is the time limit in seconds of a test that names none. It is long, so that slow servers stay in
// service.
const defaultTimeout = 5

// health converts the health test of a label. It returns nil if the label has none.
//
//	type     check
//	tcp      tcp
//	http     http, or https with "https": true
//	others   none, with a note
func (z *zone) health(of string, n *node) (*importer.Check, error) {
	h := n.get("health")
	if h == nil || h.kind != isObject {
		return nil, nil
	}
	if check, done := z.checks[of]; done {
		return check, nil
	}
	kind := h.get("type").text()
	check := &importer.Check{At: h.at}
	fallback := 80
	switch kind {
	case "tcp":
		check.Type = steering.CheckTCP
	case "http":
		check.Type, check.Path, check.Host = steering.CheckHTTP, h.get("uri").text(), h.get("host").text()
		if ssl := h.get("https"); ssl != nil && ssl.scalar == true {
			check.Type, check.Verify, fallback = steering.CheckHTTPS, true, 443
		}
	default:
		z.site.Lose(h.at, fmt.Sprintf("%q: health: type %s", of, kind), "it finds out which addresses are up",
			"its addresses are not probed: add check= to the policy")
		z.checks[of] = nil
		return nil, nil
	}
	port, err := h.get("port").number("port", fallback, 65535)
	if err != nil {
		return nil, err
	}
	check.Port = uint16(max(port, 1))
	seconds, err := h.get("timeout").number("timeout", 0, 1<<31-1)
	if err != nil {
		return nil, err
	}
	check.Timeout = time.Duration(cmp.Or(seconds, defaultTimeout)) * time.Second
	interval, err := h.get("frequency").number("frequency", 0, 1<<31-1)
	if err != nil {
		return nil, err
	}
	check.Interval = time.Duration(interval) * time.Second
	retries, err := h.get("retries").number("retries", 0, 1<<31-1)
	if err != nil {
		return nil, err
	}
	check.Fall = retries
	check.Name = strings.TrimSpace(fmt.Sprintf("health %s %d %s%s", kind, check.Port, check.Host, check.Path))
	z.checks[of] = check
	z.noteHealth(of, h, check)
	return check, nil
}

// noteHealth notes how a check differs from the test of a label.
func (z *zone) noteHealth(of string, h *node, check *importer.Check) {
	known := []string{"type", "port", "uri", "host", "https", "timeout", "frequency", "retries"}
	for _, m := range h.members {
		if !slices.Contains(known, m.key) {
			z.site.Lose(m.at, fmt.Sprintf("%q: health: %s", of, m.key), "a setting of the test",
				"the check has no such setting: see docs/reference/configuration.md")
		}
	}

	if h.get("port") == nil && check.Type == steering.CheckTCP {
		z.site.Lose(h.at, fmt.Sprintf("%q: health without a port", of), "another program probes the addresses",
			fmt.Sprintf("Leeward probes port %d: correct the check", check.Port))
	}
	z.site.Task("names whose addresses are all down", "geodns gives no address, and Leeward gives them anyway: "+
		"to prevent this, add empty=closed to their policies")
}
