package served

import (
	"context"
	"slices"
	"time"

	"leeward/dnsserver"
	"leeward/internal/util"
	"leeward/steering"
)

// How long a node waits for the first addresses of outside names, while these keep coming, and then for their first
// probes.
const (
	hostsWait  = 10 * time.Second
	probesWait = 1500 * time.Millisecond
)

// AwaitHosts returns when the node may begin to answer: it would otherwise give no addresses, or dead ones. Only then
// are the addresses for transfers chosen. Any goroutine may call it.
func (c *Chain) AwaitHosts(ctx context.Context, renewed func() *dnsserver.View) {
	defer c.serving.Store(true)
	resolving, cancel := context.WithTimeout(ctx, hostsWait)
	defer cancel()
	c.Hosts.Await(resolving, c.Hosts.Outside())

	probing, cancel := context.WithTimeout(ctx, probesWait)
	defer cancel()
	for range util.NowAndEvery(probing, 100*time.Millisecond) {
		if !slices.ContainsFunc(c.Current().Services, isCheckedHost) || !awaitsProbes(renewed()) {
			return
		}
	}
}

func isCheckedHost(s steering.Service) bool { return s.Host != "" && s.Check != "" }

// awaitsProbes reports whether a view has a host of whose addresses none is up yet, and some are not probed yet.
func awaitsProbes(view *dnsserver.View) bool {
	if view == nil || view.Hosts == nil {
		return false
	}
	for _, h := range view.Hosts.ByService {
		if slices.ContainsFunc(h.Probed, func(p steering.Probed) bool { return p.Pending }) &&
			!slices.ContainsFunc(h.Probed, func(p steering.Probed) bool { return p.Voted && p.Vote.State == steering.VoteUp }) {
			return true
		}
	}
	return false
}
