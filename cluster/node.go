package cluster

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"leeward/steering"
)

// Node is this node's view of the cluster. Without gossip it is a cluster of one, with its own sheet, overrides and
// notes. All methods may be called at any time, from several goroutines.
type Node struct {
	options       Options
	now           func() time.Time
	logger        *slog.Logger
	facts         *facts
	updateQueue   *memberlist.TransmitLimitedQueue // broadcasts of sheets and overrides
	beatQueue     *memberlist.TransmitLimitedQueue // broadcasts of heartbeats and losses
	noteQueue     *memberlist.TransmitLimitedQueue // broadcasts of notes
	ready         chan struct{}
	requests      chan request
	noteRequests  chan noteRequest
	conflicts     chan nameConflict
	rejoin        chan struct{} // one slot: join peers now
	toAnnounce    chan struct{} // one slot: newSheet, newBeat or newLosses was set
	suspend       chan suspendRequest
	resume        chan struct{}          // one slot
	previousPeers []netip.AddrPort       // members that the previous process knew, to join at once
	newNotes      chan []byte            // own notes to send to all members
	newSheet      atomic.Pointer[[]byte] // own sheet to send to all members; nil: none
	newBeat       atomic.Pointer[[]byte] // own heartbeat to send to all members; nil: none
	newLosses     atomic.Pointer[[]byte] // own losses to send to all members; nil: none
	packets       atomic.Uint64          // number of packets filled with broadcasts
	addrs         atomic.Pointer[[]netip.AddrPort]
	keys          *keyring
	hasPeers      bool                      // cluster.join is not empty
	link          atomic.Pointer[multipath] // transport of the present session; nil: none
	streams       *acceptor
	dnsStreams    *acceptor
	ledger        *ledgerSync
	bulletins     *bulletins
	sumsOut       chan [][]byte             // one slot
	sumsIn        atomic.Pointer[chan Sums] // nil: nobody has called Sums
	refused       refusals
	dropped       atomic.Uint64
}

// New checks the options and returns a node. It opens no socket.
func New(o Options) (*Node, error) {
	if err := o.check(); err != nil {
		return nil, err
	}
	o.setDefaults()

	n := &Node{
		options:       o,
		now:           o.Now,
		logger:        o.Logger,
		hasPeers:      len(o.Join) > 0,
		facts:         newFacts(&o, packetSize-overhead),
		ready:         make(chan struct{}),
		requests:      make(chan request, 64),
		noteRequests:  make(chan noteRequest, 64),
		newNotes:      make(chan []byte, 64),
		conflicts:     make(chan nameConflict, 16),
		rejoin:        make(chan struct{}, 1),
		toAnnounce:    make(chan struct{}, 1),
		suspend:       make(chan suspendRequest),
		resume:        make(chan struct{}, 1),
		previousPeers: o.Resume.Peers,
		streams:       newAcceptor(o.Name),
		dnsStreams:    newAcceptor(o.Name),
		ledger:        newLedgerSync(o.Name, o.Ledger),
		bulletins:     newBulletins(o.Name),
		sumsOut:       make(chan [][]byte, 1),
	}

	if err := errors.Join(n.facts.resume(o.Resume.State, o.Now()), n.bulletins.resume(o.Resume.Bulletin)); err != nil {
		n.logger.Warn("cannot read the state of the previous process: starting without its votes", "error", err)
	}

	n.updateQueue = newQueue(updateSends, func() int { return max(n.facts.size(), updateNodes) })
	n.noteQueue = newQueue(updateSends, func() int { return max(n.facts.size(), updateNodes) })
	n.beatQueue = newQueue(beatSends, func() int { return beatNodes(n.facts.size()) })
	n.keys = newKeyring(n.facts, o.Keys, o.Next)
	n.addrs.Store(&o.Advertise)
	return n, nil
}

// leaveTimeout limits how long a node announces that it leaves.
const leaveTimeout = time.Second

// Run takes part in the cluster until the context ends. Then it tells the other nodes that this node leaves, which
// takes at most one second, and waits for all its goroutines. Run may be called only once.
//
// Run returns an error early if it cannot listen. It returns a *NameError if a node with the same name is running at
// the start, and a *KeyError if all peers that answer at the start use another gossip key. If no peer answers, Run
// keeps trying.
func (n *Node) Run(ctx context.Context) error {
	defer n.streams.Close()
	defer n.dnsStreams.Close()
	if n.options.isStandalone() {
		close(n.ready)
		<-ctx.Done()
		return nil
	}

	for again := true; again; {
		switch err := n.session(ctx); {
		case err == errSuspended:
			again = n.awaitResume(ctx)
		case isNameTaken(err) && n.isReady():
			n.logger.Error("this node has left the cluster, and goes on alone", "error", err)
			again = n.awaitName(ctx)
		default:
			return err
		}
	}
	return nil
}

// session takes part in the cluster until the context ends or the node is suspended.
func (n *Node) session(ctx context.Context) error {
	t, self, err := n.listen(ctx)
	if err != nil {
		return err
	}

	n.addrs.Store(&self)
	n.link.Store(t)
	defer n.link.Store(nil)
	m, err := memberlist.Create(n.config(t, self[0]))
	if err != nil {
		t.Shutdown()
		return err
	}

	parent := ctx
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	var all sync.WaitGroup
	defer all.Wait()
	defer m.Shutdown() // aborts open joins and replies

	var maintaining sync.WaitGroup
	maintaining.Go(func() { n.maintain(ctx, m) })
	all.Go(func() { n.announce(ctx, m) })
	all.Go(func() { n.syncBulletins(ctx, m) })
	all.Go(func() { n.sendSums(ctx, m) })
	if n.options.Ledger != nil {
		all.Go(func() { n.syncLedger(ctx, m) })
	}
	for range answerers {
		all.Go(func() { n.answer(ctx, m) })
	}
	all.Go(func() { end((&joiner{Node: n, list: m}).run(ctx, &all)) })

	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case request := <-n.suspend:
			s := n.endSession(t, func() {
				end(errSuspended)
				m.Shutdown() // aborts what the next lines wait for
				maintaining.Wait()
				all.Wait()
				n.link.Store(nil) // before Suspend returns
			})
			request.result <- s
			if s.err == nil {
				return errSuspended
			}
		}
	}

	maintaining.Wait()
	if err := context.Cause(ctx); err != context.Cause(parent) {
		return err // without announceLeave: others could think that the node with the same name leaves
	}
	n.announceLeave(m)
	return nil
}

// announceLeave tells the other nodes that this node leaves. Before this node has joined them, it does nothing.
func (n *Node) announceLeave(m *memberlist.Memberlist) {
	if !n.isReady() {
		return
	}

	n.beat(true)
	if err := m.Leave(leaveTimeout); err != nil {
		n.logger.Debug("could not inform all nodes that this node leaves", "error", err)
	}
}

// markReady closes the channel that Ready returns, unless it is closed already. Only the session calls markReady.
func (n *Node) markReady() {
	if !n.isReady() {
		close(n.ready)
	}
}

func (n *Node) isReady() bool {
	select {
	case <-n.ready:
		return true
	default:
		return false
	}
}

// Ready returns a channel that is closed after the first exchange with a peer. If there are no peers, or none answers
// at the start, the channel is closed too.
func (n *Node) Ready() <-chan struct{} { return n.ready }

// Addr returns the first address at which peers reach this node. Before Run has opened its sockets, Addr returns the
// configured address, or zero.
func (n *Node) Addr() netip.AddrPort { return n.ownAddrs()[0] }

func (n *Node) ownAddrs() []netip.AddrPort {
	if list := *n.addrs.Load(); len(list) > 0 {
		return list
	}
	return make([]netip.AddrPort, 1)
}

// Refused counts the packets and streams that were refused, by cause.
func (n *Node) Refused() Refusals { return n.refused.read() }

// Dropped counts messages from members that could not be decoded, because they were malformed or had another format
// version.
func (n *Node) Dropped() uint64 { return n.dropped.Load() }

// Publish sets the votes, the demand and the load of this node's sheet. A new sheet is sent only if something has
// changed. The sheet has at most 3000 votes (the lowest target IDs), the 500 busiest regions, and 64 octets of each
// detail.
func (n *Node) Publish(votes []steering.Vote, demand steering.Demand, load steering.Load) {
	if s := n.facts.publish(votes, demand, load); s != nil {
		msg := putSheet(header(kindSheet), s)
		n.enqueue(n.updateQueue, "sheet "+s.Observer, msg)
		n.announceNext(&n.newSheet, msg)
		n.beatIfReady()
	}
}

// SetDigests sets the digests that this node sends with its heartbeats. Other nodes compare them with their own.
func (n *Node) SetDigests(network, verdicts steering.Digest) {
	n.facts.setDigests(network, verdicts, n.now())
}

// SetReady sets whether this node is in service and healthy. A change is sent at once.
func (n *Node) SetReady(ready bool) {
	if n.facts.setReady(ready) {
		n.beatIfReady()
	}
}

// Sheets returns this node's sheet, with age 0, and then the sheets of all other members by name. The sheet of a member
// that left or died is kept for a minute, and its age grows.
func (n *Node) Sheets() []steering.Heard {
	now := n.now()
	return n.bulletins.addTo(n.facts.sheets(now), now.Add(-lostBeats*n.options.Heartbeat))
}

// Members returns all members by name, including this node and those that left or died.
func (n *Node) Members() []Member { return n.facts.members(n.ownAddrs(), n.now()) }

// Overrides returns the newest override of each place, ordered by place, including expired overrides and tombstones.
// The caller should store the list, and pass it in Options at the next start.
func (n *Node) Overrides() []steering.Override { return slices.Clone(n.facts.listOverrides(n.now())) }

// Override issues an override: it sets Version and Issuer, and sends the override to all members. The error says why
// the override is invalid.
func (n *Node) Override(o steering.Override) error {
	o, err := n.facts.issueOverride(o, n.now())
	if err != nil {
		return err
	}
	n.enqueue(n.updateQueue, "override "+string(o.Place), putOverrides(header(kindOverride), []steering.Override{o}))
	n.beatIfReady()
	return nil
}

// Changed delivers a value after a change of a sheet, a member, an override or a note, and when a silent member is
// heard again. Several changes may produce only one value. So there must be a single reader, and it must check
// everything.
func (n *Node) Changed() <-chan struct{} { return n.facts.changed }
