package transfer

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"leeward/internal/util"
	"leeward/zones"
)

// Notifier notifies secondaries when the serial of a zone changes (RFC 1996). At the start it notifies them of every
// zone, because it does not know what was sent before. Several goroutines may use it at the same time.
type Notifier struct {
	log  *slog.Logger
	send func(context.Context, Target, *zones.Zone) error
	wake chan struct{}

	mu       sync.Mutex // guards the fields below
	queues   []*targetQueue
	served   *zones.Set
	excluded []zones.Name // zones without notifications
}

// targetQueue has the notifications for one target. Each target has its own, so that a silent one does not
// delay the others.
type targetQueue struct {
	target        Target
	pending       map[zones.Name]*notification
	queue         []*notification // to send now, oldest first
	sending       int
	failureLogged bool // a failure was logged, and nothing succeeded since
}

// notification is about one zone, for one target.
type notification struct {
	zone     *zones.Zone // the newest version
	tries    int
	sending  bool
	outdated bool        // the version that is being sent is no longer the newest
	timer    *time.Timer // starts the next try; nil: no try is waiting
}

// maxConcurrent limits how many NOTIFY requests to one target run at the same time.
const maxConcurrent = 16

// retryDelays has the times after which an unanswered NOTIFY is repeated. Together they are a minute.
var retryDelays = [...]time.Duration{
	2 * time.Second, 4 * time.Second, 8 * time.Second, 16 * time.Second, 30 * time.Second,
}

// NewNotifier returns a Notifier without targets. Without a logger it logs nothing.
func NewNotifier(log *slog.Logger) *Notifier {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}

	const answer = 2 * time.Second
	return &Notifier{
		log: log, wake: make(chan struct{}, 1), served: zones.NewSet(),
		send: func(ctx context.Context, t Target, z *zones.Zone) error { return send(ctx, t, z, answer) },
	}
}

// Targets sets the secondaries to notify. New secondaries are notified of every zone.
func (n *Notifier) Targets(targets []Target) {
	n.mu.Lock()
	defer n.mu.Unlock()

	var queues []*targetQueue
	for _, t := range targets {
		i := slices.IndexFunc(n.queues, func(q *targetQueue) bool { return q.target.equal(t) })
		if i >= 0 {
			queues = append(queues, n.queues[i])
			continue
		}

		q := &targetQueue{target: t, pending: map[zones.Name]*notification{}}
		queues = append(queues, q)
		for _, z := range n.served.All() {
			if n.announces(z) {
				q.add(z)
			}
		}
	}

	for _, q := range n.queues {
		if !slices.Contains(queues, q) {
			q.clear()
		}
	}
	n.queues = queues
	n.wakeUp()
}

// Serve sets the served zones. except lists the zones for which no notifications are sent. If the serial of a zone has
// changed since the last call, Serve notifies all targets.
func (n *Notifier) Serve(served *zones.Set, except []zones.Name) {
	n.mu.Lock()
	defer n.mu.Unlock()

	last := n.served
	n.served, n.excluded = served, except
	if len(n.queues) == 0 {
		return
	}

	for _, origin := range slices.Sorted(slices.Values(served.Changed(last))) {
		z := served.Zone(origin)
		before := last.Zone(origin)
		if !n.announces(z) || before != nil && before.Unready() == "" && before.Serial() == z.Serial() {
			continue
		}
		for _, q := range n.queues {
			q.add(z)
		}
	}

	n.wakeUp()
}

// Notify sends a NOTIFY for the zone origin to all targets, even if the zone's serial has not changed.
func (n *Notifier) Notify(origin zones.Name) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if z := n.served.Zone(origin); n.announces(z) {
		for _, q := range n.queues {
			q.add(z)
		}
		n.wakeUp()
	}
}

// announces reports whether targets are notified of a zone. The zone may be nil. The caller has the lock.
func (n *Notifier) announces(z *zones.Zone) bool {
	return z != nil && z.Unready() == "" && !slices.Contains(n.excluded, z.Origin())
}

// Run sends notifications until the context ends. Then it waits until running ones have finished, and returns nil.
func (n *Notifier) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	for {
		select {
		case <-ctx.Done():
			n.Targets(nil)
			return nil
		case <-n.wake:
			n.sendDue(ctx, &running)
		}
	}
}

// sendDue sends queued notifications.
func (n *Notifier) sendDue(ctx context.Context, running *sync.WaitGroup) {
	n.mu.Lock()
	defer n.mu.Unlock()

	for _, q := range n.queues {
		for q.sending < maxConcurrent && len(q.queue) > 0 {
			e := q.queue[0]
			q.queue = q.queue[1:]
			if !n.announces(n.served.Zone(e.zone.Origin())) {
				delete(q.pending, e.zone.Origin())
				continue
			}

			e.sending = true
			e.tries++
			q.sending++
			z := e.zone

			running.Go(func() {
				err := n.send(ctx, q.target, z)
				n.mu.Lock()
				defer n.mu.Unlock()

				q.sending--
				if ctx.Err() == nil {
					n.finish(q, e, err)
				}
				n.wakeUp()
			})
		}
	}
}

func (n *Notifier) wakeUp() { util.Signal(n.wake) }
