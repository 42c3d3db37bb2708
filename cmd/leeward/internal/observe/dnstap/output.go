// Package dnstap sends queries and responses to a socket or file, as dnstap messages in frame streams. It never delays answers: if the
// reader is too slow, it drops and counts messages.
package dnstap

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"leeward/cmd/leeward/internal/observe/capture"
	"leeward/dnsserver"
	"leeward/internal/util"
)

// Options configure the output.
type Options struct {
	Network   string // unix, tcp or file
	Address   string // a path, or host:port
	Queries   bool
	Responses bool
	Sample    int // send one out of this many queries, with its response
	Identity  string
	Version   string
	Buffer    int // octets that may wait for the reader
	Logger    *slog.Logger
}

// Output sends messages to a reader. Its methods are safe for concurrent use.
type Output struct {
	opts    Options
	queue   *capture.Queue
	encoder *encoder
	reopen  chan struct{}
	written atomic.Uint64 // messages
	lost    atomic.Uint64 // messages that left the queue, but did not reach the reader
	open    atomic.Bool
	file    *file // used by Run only; stays open after errors
}

// New returns an output, which Run opens.
func New(o Options) *Output {
	return &Output{opts: o, queue: capture.New(capture.Options{Every: o.Sample, Size: o.Buffer}), encoder: newEncoder(o.Identity, o.Version),
		reopen: make(chan struct{}, 1)}
}

// Offer copies exchanges into the queue, from which Run sends them. Offer is a dnsserver.Tap.
func (o *Output) Offer(batch []dnsserver.Exchange) { o.queue.Offer(batch) }

// Reopen creates the file again if it was renamed or removed.
func (o *Output) Reopen() { util.Signal(o.reopen) }

// Counts are statistics of an output.
type Counts struct {
	Written uint64 // messages
	Dropped uint64 // messages
	Open    bool   // connected to the reader, or writing to the file
}

// Counts returns the statistics since the start.
func (o *Output) Counts() Counts {
	return Counts{Written: o.written.Load(), Dropped: o.queue.Dropped()*o.messagesPerExchange() + o.lost.Load(), Open: o.open.Load()}
}

// messagesPerExchange returns how many messages the output sends for one exchange.
func (o *Output) messagesPerExchange() uint64 {
	if o.opts.Queries && o.opts.Responses {
		return 2
	}
	return 1
}

// Pauses between attempts to connect. Each pause is twice as long as the previous one.
const (
	firstPause = 100 * time.Millisecond
	mostPause  = 5 * time.Second
)

// Run sends messages until the context ends. Then it sends those that are still in the queue.
func (o *Output) Run(ctx context.Context) error {
	retries, logged := 0, ""
	for ctx.Err() == nil {
		err := o.session(ctx, func() {
			o.opts.Logger.Info("dnstap connected", "to", o.to())
			retries, logged = 0, ""
		})
		if err == nil || ctx.Err() != nil {
			continue
		}
		if text := err.Error(); text != logged {
			o.opts.Logger.Warn("dnstap not connected: retrying, messages are dropped when the buffer is full", "to", o.to(), "error", err)
			logged = text
		}
		_ = util.Sleep(ctx, util.Backoff(firstPause, mostPause, retries))
		retries++
	}
	return o.closeFile()
}

func (o *Output) to() string { return o.opts.Network + ":" + o.opts.Address }

// session sends messages until an error occurs or the file must be reopened. When the output is open, it calls onOpen.
func (o *Output) session(ctx context.Context, onOpen func()) error {
	defer o.open.Store(false)
	works := func() {
		if !o.open.Swap(true) {
			onOpen()
		}
	}
	if o.opts.Network == "file" {
		fresh, err := o.openFile()
		if err != nil {
			return err
		}
		if fresh {
			works()
		}
		return o.feed(ctx, o.file, works)
	}
	to, err := dial(ctx, o.opts.Network, o.opts.Address)
	if err != nil {
		return err
	}
	works()
	defer to.closeAfter(ctx)()
	err = o.feed(ctx, to, works)
	closeErr := to.close()
	if err != nil {
		return err
	}
	return closeErr
}

// openFile creates the file. If the file is already open and has not been moved, it stays open.
func (o *Output) openFile() (fresh bool, err error) {
	if o.file != nil && o.file.wasMoved() {
		if err := o.closeFile(); err != nil {
			o.opts.Logger.Warn("the end of the dnstap file was not written", "to", o.to(), "error", err)
		}
	}
	if o.file != nil {
		return false, nil
	}
	o.file, err = create(o.opts.Address)
	return true, err
}

func (o *Output) closeFile() error {
	if o.file == nil {
		return nil
	}
	err := o.file.close()
	o.file = nil
	return err
}

// feed sends messages, and calls onBatch after each batch. It returns nil when the context ends, or when the file may have been moved.
func (o *Output) feed(ctx context.Context, to sink, onBatch func()) error {
	for {
		select {
		case b := <-o.queue.Full():
			if err := o.forward(to, b); err != nil {
				return err
			}
			onBatch()
		case <-o.reopen:
			if o.opts.Network == "file" {
				return nil
			}
		case <-ctx.Done():
			return o.drain(to)
		}
	}
}

// drain sends the messages that still wait.
func (o *Output) drain(to sink) error {
	for {
		select {
		case b := <-o.queue.Full():
			if err := o.forward(to, b); err != nil {
				return err
			}
		default:
			return nil
		}
	}
}

// atOnce is about the largest number of messages between two flushes.
const atOnce = 1000

// forward sends a batch and the batches that wait behind it, up to about atOnce messages.
func (o *Output) forward(to sink, b *capture.Batch) error {
	messages := uint64(0)
	for {
		n, err := o.put(to, b)
		o.queue.Done(b)
		if messages += n; err != nil {
			o.lost.Add(messages)
			return err
		}
		if messages >= atOnce {
			break
		}
		select {
		case b = <-o.queue.Full():
			continue
		default:
		}
		break
	}
	if err := to.flush(); err != nil {
		o.lost.Add(messages)
		return err
	}
	o.written.Add(messages)
	return nil
}

// put writes the messages of a batch, and returns their number.
func (o *Output) put(to sink, b *capture.Batch) (messages uint64, err error) {
	for i := range b.Exchanges {
		x := &b.Exchanges[i]
		o.encoder.fillCommon(x)
		if o.opts.Queries {
			messages++
			payload, encodeErr := o.encoder.query(x)
			err = errors.Join(err, encodeErr, to.write(payload))
		}
		if o.opts.Responses && len(x.Response) > 0 {
			messages++
			payload, encodeErr := o.encoder.response(x)
			err = errors.Join(err, encodeErr, to.write(payload))
		}
	}
	return messages, err
}
