//go:build linux

package scenario

import (
	"errors"
	"fmt"
	"net/netip"
	"time"

	"leeward/cmd/leeward-lab/internal/lab"
	"leeward/cmd/leeward-lab/internal/plan"
	"leeward/internal/util"
)

// inKernel returns the scenarios with answers in the kernel. In all of them, clients near ams query the node in iad at full load.
func inKernel() []Scenario {
	settings := sameSettings(plan.Settings{Kernel: true})
	return []Scenario{
		{Name: "xdp", world: plan.Two, settings: settings, play: changeAnswers,
			About: "at full load, with answers in the kernel, a zone, a drain and a verdict change: after 1 ms, no old answer leaves"},
		{Name: "xdp-process", world: plan.Two, settings: settings, play: replaceProcess,
			About: "at full load, with answers in the kernel, the node is upgraded, reloaded, killed and stopped: no query is lost, nothing is left on the interface"},
	}
}

const (
	switchTime = time.Millisecond        // after the first new answer, in which old ones may still leave
	learnTime  = 1500 * time.Millisecond // in which the kernel gets answers to the names that are asked
	hotNames   = 100
)

// hot returns names that all have the same address, and their records.
func hot(address netip.Addr) (names []string, records string) {
	for i := range hotNames {
		names = append(names, fmt.Sprintf("hot%d.%s.", i, plan.Origin))
		records += fmt.Sprintf("%s A %s\n", names[i], address)
	}
	return names, records
}

// serveHot replaces the zone on all nodes.
func (s *stage) serveHot(address netip.Addr) error {
	_, records := hot(address)
	return s.everyNode(func(n *lab.Node) error { return n.Replace(lab.ZoneFile, s.World.Zone(s.opts.TTL, s.Names)+records) })
}

// startStream begins the load, and waits until the kernel has answers.
func (s *stage) startStream(names []string) (*lab.Stream, error) {
	stream, err := s.StartStream(s.ctx, s.World.Eyeballs[0], s.World.Of("iad")[0], names...)
	if err != nil {
		return nil, err
	}
	return stream, s.sleep(learnTime)
}

func changeAnswers(s *stage) error {
	s.ignoreVerdicts() // at full load, probes may be late
	for _, u := range s.World.Of("ams") {
		s.everPossible[u] = append(s.everPossible[u], plan.Drained)
	}
	ams, iad := s.World.Web(s.World.Of("ams")[0]), s.World.Web(s.World.Of("iad")[0])
	before, after := netip.AddrFrom4([4]byte{192, 0, 2, 1}), netip.AddrFrom4([4]byte{192, 0, 2, 2})
	names, _ := hot(before)
	if err := s.serveHot(before); err != nil {
		return err
	}
	for _, c := range []addressChange{
		{"edited zone", names, after, func() error { return s.serveHot(after) }},
		{"drain", []string{plan.Name}, iad, s.commandAt("iad", "drain", "colo:ams", "--reason", "works", "--force")},
		{"end of the drain", []string{plan.Name}, ams, s.commandAt("iad", "undrain", "colo:ams")},
		{"verdict", []string{plan.Name}, iad, s.Web(s.World.Of("ams")[0]).Stop},
	} {
		if err := s.watch(c); err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
	}
	return errors.Join(s.Web(s.World.Of("ams")[0]).Start(), s.judgeVerdicts())
}

// addressChange gives some names another address.
type addressChange struct {
	name    string
	names   []string
	address netip.Addr
	do      func() error
}

// watch makes a change at full load.
func (s *stage) watch(c addressChange) error {
	stream, err := s.startStream(c.names)
	if err != nil {
		return err
	}
	delivered, err := s.Nodes["iad"].DeliveredUDP()
	if err != nil {
		return err
	}
	before := len(stream.Replies())
	if err := c.do(); err != nil {
		return err
	}
	if err := s.Await(s.ctx, s.patience, "new answers", func() string {
		replies := stream.Replies()
		last := netip.AddrFrom4(replies[len(replies)-1].Address)
		return unless(last == c.address, fmt.Sprintf("%s instead of %s", last, c.address))
	}); err != nil {
		return err
	}
	if err := s.sleep(time.Second); err != nil {
		return err
	}
	after, err := s.Nodes["iad"].DeliveredUDP()
	if err != nil {
		return err
	}
	replies, lost := stream.Stop()
	count, last := late(replies, c.address.As4())
	fromKernel := 1 - float64(after-delivered)/float64(len(replies)-before)
	s.note("%s: %d answers, %.0f %% of them from the kernel; the last old one came %.3f ms after the first new one", c.name, len(replies),
		100*max(0, fromKernel), last.Seconds()*1e3)
	if count > 0 || len(lost) > 0 || fromKernel < 0.5 {
		return fmt.Errorf("%d old answers left too late, %d queries were lost, and %.0f %% of answers came from the kernel, want most", count, len(lost), 100*max(0, fromKernel))
	}
	return nil
}

// late returns the number of old answers that left too late, and the time from the first new answer to the last old one. Only the arrival of
// answers can be seen. But an answer leaves after its query was sent, so an old answer has left too late if its query was sent more than
// switchTime after the first new answer had arrived.
func late(replies []lab.Reply, address [4]byte) (count int, last time.Duration) {
	first := time.Duration(-1)
	for _, r := range replies {
		switch {
		case r.Address == address && first < 0:
			first = r.Arrived
		case r.Address != address && first >= 0:
			last = r.Arrived - first
			if r.Sent > first+switchTime {
				count++
			}
		}
	}
	return count, last
}

// replaceProcess replaces the process of the node in iad in several ways.
func replaceProcess(s *stage) error {
	s.ignoreVerdicts()
	address := netip.AddrFrom4([4]byte{192, 0, 2, 1})
	names, _ := hot(address)
	if err := s.serveHot(address); err != nil {
		return err
	}
	node := s.Nodes["iad"]
	for _, r := range []replacement{
		{"upgrade", s.commandAt("iad", "upgrade"), false},
		{"reload", s.commandAt("iad", "reload", "--config-too"), false},
		{"kill", s.restart(node, node.Kill), true},
		{"stop", s.restart(node, node.Stop), true},
	} {
		if err := s.replace(names, r); err != nil {
			return fmt.Errorf("%s: %w", r.name, err)
		}
	}
	return s.judgeVerdicts()
}

// replacement replaces a process, or only its configuration.
type replacement struct {
	name string
	do   func() error
	dead bool // meanwhile, no process answers
}

// restart returns a function that ends a node, checks that it leaves nothing on its interface, and starts it again.
func (s *stage) restart(n *lab.Node, end func() error) func() error {
	return func() error {
		if err := end(); err != nil {
			return err
		}
		if left, err := n.HasXDP(s.World.Of(n.Colo)[0].Upstream); left || err != nil {
			return errors.Join(err, errors.New("an XDP program is left on the interface"))
		}
		return n.Start()
	}
}

// answerTime is the time in which the node answers nearly all queries at full load.
const answerTime = 100 * time.Millisecond

// replace replaces the process at full load. Queries may be lost only if no process answers when they arrive.
func (s *stage) replace(names []string, r replacement) error {
	stream, err := s.startStream(names)
	if err != nil {
		return err
	}
	from := stream.Since() - answerTime
	if err := r.do(); err != nil {
		return err
	}
	if err := s.Await(s.ctx, s.patience, "an XDP program on the interface", func() string {
		attached, err := s.Nodes["iad"].HasXDP(s.World.Of("iad")[0].Upstream)
		return unless(err == nil && attached, fmt.Sprintf("attached: %t, error: %v", attached, err))
	}); err != nil {
		return err
	}
	to := stream.Since()
	if err := s.sleep(settle); err != nil { // the former process ends, and detaches its program
		return err
	}
	replies, lost := stream.Stop()
	alive := util.Count(lost, func(sent time.Duration) bool { return !r.dead || sent < from || sent > to })
	s.note("%s: %d answers, %d queries lost, %d of them while a process answered", r.name, len(replies), len(lost), alive)
	if alive > 0 {
		return fmt.Errorf("%d queries were lost", alive)
	}
	return nil
}
