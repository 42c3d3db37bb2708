package cluster

import (
	"context"
	"sync/atomic"

	"github.com/hashicorp/memberlist"

	"leeward/internal/util"
)

// Memberlist sends each broadcast several times: updateSends or beatSends, multiplied by the number of digits of the
// cluster's size.
//
// For updates (sheets, overrides, notes), the cluster counts as having at least updateNodes nodes, so they are sent at
// least 12 times. With only 3 sends, a few percent of the updates missed a node of six. A node can request a missed
// update only after the next heartbeat.
//
// Heartbeats also go directly to every member. The broadcast helps members that miss the direct packet. It is sent 6
// times, because votes become stale after two missed heartbeats. In clusters with more than smallCluster nodes it is
// sent only 3 times, to save space in the packets.
const (
	updateSends  = 4
	updateNodes  = 999
	beatSends    = 3
	smallCluster = 99
)

// beatNodes returns the cluster size that memberlist uses to compute how many times it sends a heartbeat.
func beatNodes(members int) int {
	if members <= smallCluster {
		return 99
	}
	return 9
}

// broadcast is a message in the queue. A newer message with the same name replaces it.
type broadcast struct {
	name string
	msg  []byte
}

func (b broadcast) Name() string { return b.name }

func (b broadcast) Message() []byte { return b.msg }

func (b broadcast) Finished() {}

// Invalidates reports whether b replaces another broadcast. Memberlist does not call this method for broadcasts that
// have names.
func (b broadcast) Invalidates(other memberlist.Broadcast) bool {
	o, ok := other.(broadcast)
	return ok && o.name == b.name
}

// newQueue returns a queue that sends each broadcast several times: sends, multiplied by the number of digits of
// nodes().
//
// The queue always contains one message that is too large for any packet, so that it is never empty. When a queue of
// memberlist becomes empty, it numbers its messages from 1 again, and can then lose a message that has the same number
// as another one. Other nodes may then hear nothing for several seconds.
func newQueue(sends int, nodes func() int) *memberlist.TransmitLimitedQueue {
	q := &memberlist.TransmitLimitedQueue{NumNodes: nodes, RetransmitMult: sends}
	q.QueueBroadcast(broadcast{"bottom", make([]byte, packetSize)})
	return q
}

// enqueue queues a message for broadcast. It skips a message that is too large, because memberlist would keep it
// forever and never send it.
func (n *Node) enqueue(queue *memberlist.TransmitLimitedQueue, name string, msg []byte) {
	if !n.options.isStandalone() && len(msg) <= n.facts.maxMessage {
		queue.QueueBroadcast(broadcast{name, msg})
	}
}

// GetBroadcasts returns the messages for one packet. Of eight packets, four begin with updates, three with heartbeats,
// and one with notes.
//
// This order gives each kind of message a share. After a failure that many nodes notice, updates alone would fill all
// packets for seconds. No heartbeats would arrive, and all votes would become stale.
func (d delegate) GetBroadcasts(overhead, limit int) (msgs [][]byte) {
	updates, beats, notes := d.n.updateQueue, d.n.beatQueue, d.n.noteQueue
	order := [...]*memberlist.TransmitLimitedQueue{updates, beats, notes}
	switch number := d.n.packets.Add(1); {
	case number%8 == 0:
		order = [...]*memberlist.TransmitLimitedQueue{notes, beats, updates}
	case number%2 == 0:
		order = [...]*memberlist.TransmitLimitedQueue{beats, updates, notes}
	}

	for _, q := range order {
		for _, m := range q.GetBroadcasts(overhead, limit) {
			limit -= overhead + len(m)
			msgs = append(msgs, m)
		}
	}
	return msgs
}

// announce sends this node's heartbeats, sheets, losses and notes directly to every living member. They are also
// broadcast, for members that miss the direct packet.
//
// Broadcasts alone would be too slow: they wait in a queue, for several seconds if many nodes notice a failure at once.
func (n *Node) announce(ctx context.Context, m *memberlist.Memberlist) {
	for {
		select {
		case <-ctx.Done():
			return
		case msg := <-n.newNotes:
			n.sendToAll(m, msg)
		case <-n.toAnnounce:
			for _, next := range []*atomic.Pointer[[]byte]{&n.newSheet, &n.newBeat, &n.newLosses} {
				if msg := next.Swap(nil); msg != nil && len(*msg) <= n.facts.maxMessage {
					n.sendToAll(m, *msg)
				}
			}
		}
	}
}

// sendToAll sends a message to each living member. A member that misses the packet gets the message by broadcast.
func (n *Node) sendToAll(m *memberlist.Memberlist, msg []byte) {
	for _, p := range n.facts.livingPeers() {
		m.SendBestEffort(recipient(p.name, p.addrs[0]), msg)
	}
}

// announceNext sets the next message to announce. It replaces a message that was not sent yet.
func (n *Node) announceNext(next *atomic.Pointer[[]byte], msg []byte) {
	next.Store(&msg)
	util.Signal(n.toAnnounce)
}
