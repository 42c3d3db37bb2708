package probe

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"leeward/internal/virtual"
)

// batch is how many probes start before results are read again.
const batch = 256

// runner makes the probes that its scheduler asks for. TCP probes of services go to the connector. Every other probe
// runs in its own goroutine.
type runner struct {
	*scheduler
	dialer    *dialer
	connector *connector // nil: there is none
	results   chan ended
	probing   sync.WaitGroup
}

// ended is a probe and its reply.
type ended struct {
	probe
	reply
}

// Run probes the assigned targets until ctx ends, and waits for running probes. It returns an error at once if Run is
// already running.
//
// If a check is invalid, its targets get no vote, and all other checks continue. If the invalid check is in the
// Options, Run returns its error when ctx ends.
func (p *Prober) Run(ctx context.Context) error {
	if !p.running.CompareAndSwap(false, true) {
		return errors.New("the prober is already running")
	}
	defer p.running.Store(false)

	virtual.Stagger(ctx, 500*time.Nanosecond)
	r := &runner{
		scheduler: newScheduler(p, p.now()),
		dialer:    &dialer{control: p.control},
		results:   make(chan ended, batch),
	}
	if p.control == nil && p.checkFunc == nil && virtual.HostOf(ctx) == nil {
		r.connector = newConnector()
	}

	var invalid error
	for _, c := range p.named {
		invalid = errors.Join(invalid, r.prepare(c))
	}

	r.probing.Go(func() { p.lag.run(ctx) })
	r.loop(ctx)
	r.stop()
	return invalid
}

func (r *runner) loop(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	r.adopt(r.now())

	for ctx.Err() == nil {
		for range len(r.results) {
			r.end(<-r.results)
		}
		r.review(r.now(), r.lag.total())
		r.startDue(ctx)
		waiting := r.connector.collect(r.now(), r.end)

		now := r.now()
		wait := r.wake(now).Sub(now)
		if waiting {
			clock := now.Sub(r.began)
			wait = min(wait, nextTick(clock+1)-clock)
		}

		timer.Reset(wait)
		select {
		case <-ctx.Done():
		case <-timer.C:
		case <-r.assigned:
			r.adopt(r.now())
		case e := <-r.results:
			r.end(e)
		}
	}
}

// startDue starts a batch of the probes that are due.
func (r *runner) startDue(ctx context.Context) {
	lag := r.lag.total()
	for range batch {
		p, ok := r.take(r.now())
		if !ok {
			return
		}
		p.lag = lag

		switch w := p.watch; {
		case w.witness == nil && r.prepare(w.check) != nil:
			r.end(ended{p, reply{err: invalidCheck{w.check.invalid}}})
		case r.connector != nil && w.isService() && w.check.connects() && w.target.Addr.Zone() == "":
			if err := r.connector.connect(p); err != nil {
				r.end(ended{p, reply{err: err}})
			}
		default:
			r.probing.Go(func() { r.results <- ended{p, r.ask(ctx, p)} })
		}
	}
}

// prepare creates c.run, the function that sends the probe, on first use. It returns an error if the check is invalid.
func (r *runner) prepare(c *check) error {
	switch {
	case r.checkFunc != nil:
		return nil
	case c.run == nil && c.invalid == nil:
		c.run, c.invalid = newCheckFunc(c.Check, r.dialer)
	}
	return c.invalid
}

// ask probes a target or witness once.
func (r *runner) ask(ctx context.Context, p probe) (a reply) {
	w := p.watch
	limited, cancel := context.WithTimeout(context.WithValue(ctx, replyKey{}, &a), p.timeout())
	defer cancel()

	began := time.Now()
	switch {
	case w.witness != nil && r.witnessFunc != nil:
		a.err = r.witnessFunc(limited, *w.witness)
	case w.witness != nil:
		a.err = r.dialer.probeWitness(limited, *w.witness)
	case r.checkFunc != nil:
		a.err = r.checkFunc(limited, w.target.Addr)
	case p.kind == connectOnly:
		a.err = r.dialer.connectTo(w.check.Port)(limited, w.target.Addr)
	default:
		a.err = w.check.run(limited, w.target.Addr)
	}
	a.took, a.cancelled = time.Since(began), ctx.Err() != nil
	return a
}

// end passes a reply to the scheduler. It marks the reply as late or cancelled if this node lagged during the probe.
func (r *runner) end(e ended) {
	late := r.lag.total() - e.lag
	e.cancelled, e.late = e.cancelled || late > maxLag, late > e.watch.check.Timeout/5
	if e.validity != nil {
		e.watch.validity.Store(e.validity)
	}
	if e.status != 0 {
		e.watch.redirected.Store(e.err == nil && e.status/100 == 3 && e.status != http.StatusNotModified)
	}
	r.finish(e.probe, e.reply, r.now())
}

// stop ends the running probes, so that the histories are consistent if the Prober runs again.
func (r *runner) stop() {
	r.connector.close(r.end)
	for r.budget.running > 0 {
		r.end(<-r.results)
	}
	r.probing.Wait()
}
