package dnsserver

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"time"

	"leeward/zones"
)

// maxTransfers limits how many transfers run on all connections together. It counts only transfers that need several
// messages. maxTransfersPerConn limits the transfers on one connection, whatever their size. A transfer that cannot
// start within transferWait is refused.
const (
	maxTransfers        = 16
	maxTransfersPerConn = 4
	transferWait        = 5 * time.Second
)

// sendBufferSize is the size of a socket's send buffer during a transfer; at other times it is tcpBufferSize. With a
// larger buffer, a slow client could seem idle for longer than the idle timeout.
const sendBufferSize = 256 << 10

// isTransferQuery reports whether a message is a query of type AXFR or IXFR.
func isTransferQuery(msg []byte) bool {
	if len(msg) < headerSize || get16(msg, 2)&(flagQR|0xF<<11) != 0 || get16(msg, 4) != 1 {
		return false
	}

	end := skipName(msg, headerSize, false)
	if end < 0 || end+4 > len(msg) {
		return false
	}
	qtype := get16(msg, end)
	return qtype == typeAXFR || qtype == typeIXFR
}

// startTransfer answers a transfer query concurrently. If maxTransfersPerConn transfers are running on the connection,
// it waits first.
func (c *tcpConn) startTransfer(ctx context.Context, msg []byte) bool {
	if c.ownTransfers == nil {
		c.ownTransfers = make(chan struct{}, maxTransfersPerConn)
	}

	select {
	case c.ownTransfers <- struct{}{}:
	case <-ctx.Done():
		return false
	}

	if tap := c.Server.tap.Load(); tap != nil {
		c.showExchange(tap, msg, nil, c.Server.View(), time.Now())
	}

	msg = slices.Clone(msg)
	c.running.Go(func() {
		defer func() { <-c.ownTransfers }()
		if c.sendTransfer(ctx, msg) != nil {
			_ = c.conn.Close() // the client must notice that the transfer is incomplete
		}
	})
	return true
}

var errDefect = errors.New("a defect")

// sendTransfer sends the messages of a transfer. It needs an encode slot to prepare them, and releases the slot while
// it sends or waits.
func (c *tcpConn) sendTransfer(ctx context.Context, msg []byte) (err error) {
	if stream, ok := c.conn.(interface{ Peer() string }); ok && c.Server.OnPeerTransfer != nil {
		origin := zones.Name(msg[headerSize:skipName(msg, headerSize, false)]).Lower()
		if err := c.Server.OnPeerTransfer(stream.Peer(), origin); err != nil {
			return err
		}
	}

	buf := bufferPool.Get().(*buffer)
	defer bufferPool.Put(buf)

	reserved, begun := false, false
	defer func() {
		if reserved {
			c.conns.addTransfers(c.entry, -1)
			<-c.Transports.transferSlots
		}
	}()

	recorder := c.Lanes.newRecorder()
	begin := func() { c.encodeSlots <- struct{}{}; recorder.begin(msg) }
	end := func() { recorder.end(); <-c.encodeSlots }
	meanwhile := func(f func()) { end(); defer begin(); f() }
	begin()

	defer func() {
		end()
		if defect := recover(); defect != nil {
			c.reportPanic(defect, msg, c.client)
			if err = errDefect; !begun {
				err = c.writeNow(c.Server.answerDefect(msg, c.client, c.transport, buf[:0]))
			}
		}
	}()

	return c.Server.answerInMessages(msg, c.client.Unmap(), c.transport, buf[:0], messageSink{
		oldTLS: c.secure != nil && c.secure.ConnectionState().Version < tls.VersionTLS13,
		beginSeveral: func() bool {
			meanwhile(func() { reserved = c.reserveTransfer(ctx) })
			tcp, ok := c.conn.(*net.TCPConn)
			return reserved && (!ok || tcp.SetWriteBuffer(sendBufferSize) == nil)
		},
		send: func(msg []byte) (err error) {
			begun = true
			meanwhile(func() { err = c.writeNow(msg) })
			return err
		},
	})
}

// reserveTransfer waits for a transfer slot. It returns false after transferWait.
func (c *tcpConn) reserveTransfer(ctx context.Context) bool {
	late := time.NewTimer(transferWait)
	defer late.Stop()

	select {
	case c.Transports.transferSlots <- struct{}{}:
		c.conns.addTransfers(c.entry, 1)
		return true
	case <-late.C:
	case <-ctx.Done():
	}
	return false
}

// writeNow sends one message of a transfer, and waits until the system has accepted it.
func (c *tcpConn) writeNow(msg []byte) error {
	c.mu.Lock()
	defer c.mu.Unlock()

	if !c.conns.beginWrite(c.entry, c.Idle) {
		return errConnEnded
	}
	if err := c.flushLocked(); err != nil {
		return err
	}

	c.queue(msg)
	return c.flushLocked()
}
