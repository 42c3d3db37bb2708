package benchmark

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/miekg/dns"

	"leeward/cmd/internal/netns"
	"leeward/cmd/leeward-bench/internal/figure"
	"leeward/cmd/leeward-bench/internal/peer"
	"leeward/cmd/leeward-bench/internal/wire"
	"leeward/cmd/leeward-bench/internal/workload"
)

const (
	hotNames  = 20               // few enough for the kernel to have an answer to each
	learnTime = 20 * time.Second // time limit for the kernel to learn these answers
	checkPort = 80               // on which the colos can be probed; each server has all ports of its namespace
)

// inKernel measures processor time at fixed rates, with answers in the kernel and over sockets. Each server has a virtual network card with
// an XDP program. The time for receiving packets counts.
func inKernel(ctx context.Context, b *Bench) (Result, error) {
	var r Result
	r.Table.Heading = []string{"server", "queries/s", "CPU µs/query", "leeward ÷ server", "in the kernel", "busy",
		"lost", "load paused"}
	if err := wire.Permitted(); err != nil {
		r.Notes = []string{fmt.Sprintf("Not measured, because this needs root: %v.", err)}
		return r, nil
	}
	if _, err := netns.RemoveDead(); err != nil {
		return Result{}, err
	}

	for _, k := range kernelCases() {
		contenders, err := k.contenders(b)
		if err != nil {
			return r, err
		}
		if err := b.measureOverWires(ctx, k, contenders, &r); err != nil {
			return r, err
		}
	}
	return r, nil
}

// kernelCase is a kind of answer that inKernel measures.
type kernelCase struct {
	label  string
	static bool          // the names are not steered
	rates  []int         // queries per second
	policy string        // if set, the queries for each name have their own client subnet
	ramp   time.Duration // of the first colo, during the measurement; 0: none
}

func kernelCases() []kernelCase {
	all, top := []int{10_000, 20_000, 40_000, 60_000}, []int{60_000}
	return []kernelCase{
		{label: "static", rates: all, static: true},
		{label: "steered", rates: all},
		{label: "weights", rates: top, policy: "policy=weighted; weight=ams:3,lhr:1,iad:3,sjc:2,sin:1,nrt:2"},
		{label: "pins", rates: top, policy: "policy=nearest; country=DE:nrt,FR:sin"},
		{label: "ramp", rates: top, policy: "policy=failover; order=ams,lhr,iad,sjc,sin,nrt", ramp: 10 * time.Minute},
	}
}

// contenders returns Leeward and the release in the kernel, Leeward over sockets, and the peers.
func (k kernelCase) contenders(b *Bench) ([]*contender, error) {
	ours := func(w workload.Workload) []*contender {
		return append(b.own(w), &contender{label: "leeward over sockets", program: b.Leeward, workload: w})
	}
	if k.static {
		w, err := workload.Static(b.newDir("zones"), hotNames)
		return append(ours(w), b.rivals(w, gdnsd, "nsd")...), err // at these rates, Knot's socket overflows
	}

	database, err := b.database(networks)
	if err != nil {
		return nil, err
	}
	dir := b.newDir("zones")
	steer := peer.Steer{Colos: workload.Colos(), Database: database, Port: checkPort, Ramp: k.ramp}
	if k.ramp > 0 {
		steer.Check = ", fall: 1, rise: 1" // so that the ramp begins soon
	}
	w, err := workload.Steered(dir, hotNames, steer, workload.Steering{Policy: k.policy, Subnets: k.policy != ""})
	if err != nil {
		return nil, err
	}
	theirs, err := w.ForGdnsd(hotNames, "geoip")
	return append(ours(w), b.rivals(theirs, gdnsd)...), err
}

// measureOverWires adds the results of some servers to the table. Those of Bench.own come first, and answer
// in the kernel.
func (b *Bench) measureOverWires(ctx context.Context, k kernelCase, contenders []*contender, r *Result) error {
	probed := checkTargets{port: checkPort}
	defer func() {
		b.stop(contenders)
		probed.close()
		for _, c := range contenders {
			if c.wire != nil {
				if err := c.wire.Close(); err != nil {
					b.logf("%v", err)
				}
			}
		}
	}()
	for i, c := range contenders {
		if err := b.connect(ctx, c, i, &probed); err != nil {
			return err
		}
	}
	for _, c := range contenders[:len(b.leewards())] {
		if err := b.learn(ctx, c); err != nil {
			return err
		}
	}

	for _, rate := range k.rates {
		for _, c := range contenders {
			c.samples, c.problem = nil, ""
		}
		if err := b.measureRounds(ctx, contenders, fixedRate(rate)); err != nil {
			return err
		}
		for _, c := range contenders {
			r.Table.Add(k.label+", "+c.label, fmt.Sprint(rate), figure.Of(c.values(cpu)).Text(2),
				r.addRatio(fmt.Sprintf("%s at %d/s", k.label, rate), contenders[0], c, cpu),
				c.median("%.0f %%", func(s sample) float64 { return 100 * (1 - float64(s.Delivered)/float64(s.Correct+s.Wrong)) }),
				c.median("%.0f %%", busyPercent),
				c.lostQueries(), c.median("%.1f %%", pausedPercent))
		}
		for _, problem := range problems(contenders) {
			problem = fmt.Sprintf("%s, %d queries/s: %s", k.label, rate, problem)
			r.Bad, r.Notes = append(r.Bad, problem), append(r.Notes, problem)
		}
	}

	if k.ramp > 0 && contenders[0].problem == "" && awaitAnswer(ctx, contenders[0], inRamp) != nil {
		r.Bad = append(r.Bad, "the ramp ended before the last round")
	}
	return ctx.Err()
}

// connect starts a server at the end of a new wire. The first ones answer in the kernel.
func (b *Bench) connect(ctx context.Context, c *contender, number int, probed *checkTargets) (err error) {
	if c.wire, err = wire.New(number); err != nil {
		return err
	}
	if number < len(b.leewards()) {
		c.workload.Site.Kernel = c.wire.Device
	} else if err := c.wire.PassThrough(); err != nil {
		return err
	}

	steer := c.workload.Site.Steer
	ramps := steer != nil && steer.Ramp > 0 && b.isLeeward(c.program)
	addrs := coloAddresses()
	if ramps {
		addrs = addrs[1:] // the first colo is down
	}
	if err := probed.listenAt(c.wire, addrs); err != nil {
		return err
	}
	if err := b.open(ctx, c, fixedRate(10_000)); err != nil || c.problem != "" {
		return err
	}
	if ramps {
		if err := beginRamp(ctx, c, probed); err != nil {
			return err
		}
	}

	for deadline := time.Now().Add(patience); ; time.Sleep(10 * time.Millisecond) {
		if attached, err := c.wire.HasProgram(); err != nil {
			return err
		} else if attached {
			break
		}
		if time.Now().After(deadline) {
			return errors.New(c.label + " has not attached its XDP program: see its log with --keep")
		}
	}
	return c.wire.ReceiveByThreads(b.ServerCPUs[0], b.LoadCPU)
}

// listenAt listens on more addresses, at the server's end of a wire.
func (p *checkTargets) listenAt(w *wire.Wire, addrs []netip.Addr) error {
	p.addrs = addrs
	return w.AtServer(p.listenOnAll)
}

// outageForRamp is longer than a blip, after which all clients return at once.
const outageForRamp = 25 * time.Second

// beginRamp waits until clients have left the first colo, lets it recover, and waits for its ramp.
func beginRamp(ctx context.Context, c *contender, probed *checkTargets) error {
	first := workload.Colos()[0].Address
	left := func(a *dns.A, _ uint8) bool { return a.A.String() != first.String() }
	if err := awaitAnswer(ctx, c, left); err != nil {
		return fmt.Errorf("%s: waiting for the failure of a colo: %w", c.label, err)
	}

	select {
	case <-time.After(outageForRamp):
	case <-ctx.Done():
		return ctx.Err()
	}
	if err := probed.listenAt(c.wire, []netip.Addr{first}); err != nil {
		return err
	}
	if err := awaitAnswer(ctx, c, inRamp); err != nil {
		return fmt.Errorf("%s: waiting for a ramp: %w", c.label, err)
	}
	return nil
}

// inRamp reports whether an answer shows a ramp. With the policy failover, nothing else makes it depend on the client.
func inRamp(_ *dns.A, scope uint8) bool { return scope > 0 }

// awaitAnswer repeats the first query of the workload until wanted accepts the address and scope of the answer.
func awaitAnswer(ctx context.Context, c *contender, wanted func(a *dns.A, scope uint8) bool) error {
	query := new(dns.Msg)
	if err := query.Unpack(c.workload.Set[0].Wire); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()

	for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
		var r *dns.Msg
		err := c.wire.AtClients(func() (err error) {
			r, _, err = new(dns.Client).Exchange(query, c.server.Addr.String())
			return err
		})
		if err != nil || len(r.Answer) == 0 || r.IsEdns0() == nil {
			continue
		}
		for _, option := range r.IsEdns0().Option {
			a, isA := r.Answer[0].(*dns.A)
			if subnet, ok := option.(*dns.EDNS0_SUBNET); ok && isA && wanted(a, subnet.SourceScope) {
				return nil
			}
		}
	}
	return ctx.Err()
}

// learn sends queries until the kernel answers nearly all of them.
func (b *Bench) learn(ctx context.Context, c *contender) error {
	for began := time.Now(); c.problem == "" && time.Since(began) < learnTime; {
		c.samples = nil
		b.measureRound(ctx, c, fixedRate(20_000), 500*time.Millisecond)
		if len(c.samples) == 0 || c.samples[0].Delivered < c.samples[0].Correct/100 {
			break
		}
	}
	return ctx.Err()
}
