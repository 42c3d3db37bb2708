package cluster

import (
	"bytes"
	"context"
	"time"

	"github.com/hashicorp/memberlist"
)

// Sums is a packet with counts that a node has collected. This package does not interpret it, and does not resend lost
// packets: the sender repeats the counts that still matter.
type Sums struct {
	From string
	Data []byte
}

// queuedSums limits how many packets of sums wait to be read. Further packets are dropped.
const queuedSums = 1024

// sumsPause is the pause after sending each packet of sums. At the receiver, sums and heartbeats share the socket's
// buffer and memberlist's queue, which drop packets when they are full. Linux's usual buffer holds fewer than 200
// packets.
const sumsPause = 5 * time.Millisecond

// SumsSize returns how many octets a packet for SendSums may have.
func (n *Node) SumsSize() int {
	return n.facts.maxMessage - len(putText(header(kindSums), n.options.Name))
}

// SendSums sends packets to all living members, except members that run release 0.1 or 0.2. It does not wait. If the
// packets of the previous call are still queued, it drops the new packets.
func (n *Node) SendSums(packets [][]byte) {
	select {
	case n.sumsOut <- packets:
	default:
	}
}

// Sums delivers the packets of other members. It returns the same channel each time. Before the first call, packets are
// dropped.
func (n *Node) Sums() <-chan Sums {
	if n.sumsIn.Load() == nil {
		n.sumsIn.CompareAndSwap(nil, new(make(chan Sums, queuedSums)))
	}
	return *n.sumsIn.Load()
}

// sendSums sends this node's sums. It has a goroutine of its own, so that heartbeats never wait for them.
func (n *Node) sendSums(ctx context.Context, m *memberlist.Memberlist) {
	for {
		select {
		case <-ctx.Done():
			return
		case packets := <-n.sumsOut:
			peers := n.facts.ledgerPeers()
			for _, data := range packets {
				msg := append(putText(header(kindSums), n.options.Name), data...)
				for _, p := range peers {
					m.SendBestEffort(recipient(p.name, p.addrs[0]), msg)
				}
				time.Sleep(sumsPause)
			}
		}
	}
}

func (n *Node) receiveSums(r *reader) error {
	from := r.text(maxName)
	data := r.b
	if r.b = nil; r.end() != nil {
		return r.end()
	}

	if in := n.sumsIn.Load(); in != nil && n.facts.isPeer(from) {
		select {
		case *in <- Sums{from, bytes.Clone(data)}:
		default:
		}
	}
	return nil
}

func (f *facts) isPeer(name string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.peers[name] != nil
}
