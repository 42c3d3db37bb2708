package dynamic

import (
	"bytes"
	"context"
	"encoding/gob"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"leeward/cluster/consensus"
	"leeward/cmd/leeward/internal/api"
	"leeward/internal/util"
	"leeward/zones/update"
)

// The files of a recovery, in Options.Directory.
const (
	recoveredName = "recovered" // the version with which this node went on alone
	losingName    = "losing"    // exists while the saved records are from a log that has lost; contains loss.Fork
)

// recoverTime limits how long Recover may take.
const recoverTime = time.Minute

// Recover lets this node take updates alone. It fails while a majority of the voting nodes works. It works for a nil
// pointer, too.
func (r *Records) Recover(ctx context.Context, request api.RecoverRequest) (api.Recovery, error) {
	switch {
	case r.idle():
		return api.Recovery{}, errors.New("this node stores no dynamic records")
	case request.New:
		return r.beginEmpty()
	case r.served.Load().missing:
		return api.Recovery{}, errors.New("this node has no copy of the dynamic records: " +
			"start a node that has one; if the cluster is new, first run: leeward recover --new")
	}

	ctx, cancel := context.WithTimeout(ctx, recoverTime)
	defer cancel()
	if c := (&copier{Records: r}); r.log.Status().Leader == "" {
		c.copyFrom(ctx, util.Filter(c.peers(ctx, true)[1:], func(p consensus.Peer) bool { return p.Related }))
	}

	from := r.served.Load()
	if err := r.log.Recover(ctx); err != nil {
		return api.Recovery{}, err
	}
	r.continued.Store(false)
	if err := util.WriteFile(r.reconciler.path(recoveredName), from.encode()); err != nil {
		return api.Recovery{}, err
	}

	// The missing nodes may never return, and secondaries may have their later serials.
	_, err := r.reconciler.supersede(ctx, r.Server().Losing(from.state.AfterBatches(lostBatches), nil))
	return api.Recovery{Node: r.Node, Batches: from.number}, err
}

// beginEmpty ends the search for a copy. Only the operator can tell a new cluster from a lost disk while the voting
// nodes are away. It begins no log, so if they have records after all, these replace the empty ones.
func (r *Records) beginEmpty() (api.Recovery, error) {
	r.adopt(noRecords())
	if served := r.served.Load(); served.missing || served.number > 0 {
		return api.Recovery{}, errors.New("the cluster is not new: it has dynamic records")
	}
	return api.Recovery{Node: r.Node}, r.Save()
}

// reconciler moves a node from a log that has lost to the one that has won. The node goes on serving its old records
// until the leader has raised the serials above theirs, and has revoked the tokens that were revoked here. Then it
// writes what is lost to a file, and serves the log's records.
type reconciler struct {
	*Records
	fork  atomic.Pointer[uint64]         // see loss.Fork; nil: the served records have not lost
	turns chan func(ctx context.Context) // are called between two batches of updates
}

func newReconciler(r *Records) *reconciler {
	c := &reconciler{Records: r, turns: make(chan func(context.Context))}
	if text, err := os.ReadFile(c.path(losingName)); err == nil {
		fork, _ := strconv.ParseUint(string(text), 10, 64) // 0 is always safe
		c.fork.Store(&fork)
	}
	return c
}

func (c *reconciler) path(name string) string { return filepath.Join(c.Directory, name) }

// holds reports whether the served records are from a log that has lost, and must not be replaced yet.
func (c *reconciler) holds() bool { return c.fork.Load() != nil }

// hold is called before this node gives up its log.
func (c *reconciler) hold(fork consensus.Fork) error {
	c.takeMu.Lock()
	defer c.takeMu.Unlock()
	if c.holds() { // the served records are from an even earlier log
		fork = consensus.Fork{}
	}

	if number := c.served.Load().number; number > fork.Saved || number > 0 && !fork.Linear {
		if err := util.WriteFile(c.path(losingName), strconv.AppendUint(nil, fork.Saved, 10)); err != nil {
			return err
		}
		c.fork.Store(&fork.Saved)
	}
	c.logged.Store(noRecords())
	return os.RemoveAll(c.path(recoveredName))
}

// These octets precede a loss and a receipt. No update and no decision begins with them.
const (
	lossMark    = 0
	receiptMark = "\xff"
)

// loss is the request of a node whose log has lost.
type loss struct {
	Lost update.Lost
	Fork uint64 // number of the version from which the winner has continued; 0: unknown
}

// receipt is the leader's reply to a loss.
type receipt struct {
	Version uint64 // number of the first version that may replace the lost records
	Common  []byte // the version with the number loss.Fork; nil: the leader does not have it
	Error   string
}

func encodeGob(to []byte, value any) []byte {
	buffer := bytes.NewBuffer(to)
	if err := gob.NewEncoder(buffer).Encode(value); err != nil {
		panic(err) // cannot happen: both types can be encoded
	}
	return buffer.Bytes()
}

// handle answers a loss on the leader.
func (c *reconciler) handle(ctx context.Context, request []byte) []byte {
	var l loss
	var reply receipt
	err := gob.NewDecoder(bytes.NewReader(request)).Decode(&l)
	if err == nil {
		reply.Version, err = c.supersede(ctx, l.Lost)
	}
	if err != nil {
		return encodeGob([]byte(receiptMark), receipt{Error: err.Error()})
	}

	octets, _ := os.ReadFile(c.path(recoveredName)) // only the node that has recovered the log has it
	if v, err := decodeVersion(octets); err == nil && v.number == l.Fork {
		reply.Common = octets
	}
	return encodeGob([]byte(receiptMark), reply)
}

// supersede appends the entry with which the log's records can replace lost ones, and returns their new number.
func (c *reconciler) supersede(ctx context.Context, lost update.Lost) (uint64, error) {
	result := make(chan error, 1)
	store := func(ctx context.Context) {
		err := c.continueSaved(ctx)
		if err == nil {
			err = c.store(ctx, c.Server().Supersede(c.logged.Load().state, lost))
		}
		result <- err
	}

	select {
	case c.turns <- store:
		err := <-result
		return c.logged.Load().number, err
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

// ask sends a loss to the leader.
func (c *reconciler) ask(ctx context.Context, l loss) (reply receipt, err error) {
	octets, err := c.log.Ask(ctx, encodeGob([]byte{lossMark}, l))
	if err != nil {
		return reply, err
	}

	octets, understood := bytes.CutPrefix(octets, []byte(receiptMark))
	if !understood { // release 0.3 refuses it as an update
		reply.Version, err = c.newest(ctx, answerTime)
		return reply, err
	}
	if err = gob.NewDecoder(bytes.NewReader(octets)).Decode(&reply); err == nil && reply.Error != "" {
		err = errors.New(reply.Error)
	}
	return reply, err
}

// settle replaces the records that have lost by those of the log.
func (c *reconciler) settle(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, copyTime)
	defer cancel()

	fork, lost := c.fork.Load(), c.served.Load()
	revoked, err := c.AllRevoked()
	if err != nil {
		return err
	}
	reply, err := c.ask(ctx, loss{Lost: c.Server().Losing(lost.state, revoked), Fork: *fork})
	if err != nil {
		return err
	}

	// The log may lose again meanwhile, so this node asks again soon.
	soon, cancel := context.WithTimeout(ctx, updateTime)
	defer cancel()
	c.logged.await(soon, reply.Version)

	c.takeMu.Lock()
	defer c.takeMu.Unlock()
	won := c.logged.Load()
	if c.fork.Load() != fork || c.suspended.Load() || won.number < reply.Version {
		return errors.New("the log has not arrived yet")
	}

	var common *update.State
	if v, err := decodeVersion(reply.Common); err == nil {
		common = v.state
	}
	if err := c.keepLost(lost.state, won.state, common); err != nil {
		return err
	}

	c.fork.Store(nil)
	c.serve(won, nil, nil)
	if err := c.file.flush(); err != nil {
		return err
	}
	return os.Remove(c.path(losingName))
}

// problems reports changes that were lost, and two logs.
func (c *reconciler) problems(f *api.Findings) {
	for _, path := range c.lostFiles() {
		f.Warn("changes that this node had taken were lost in a recovery: they are in %s", path).
			Do("repeat those that you still need, then remove the file")
	}
	if c.holds() {
		f.Warn("this node still serves the dynamic records of a log that has been replaced").
			Do("if this lasts for a minute, see the log of this node")
	}

	st := c.log.Status()
	for _, name := range st.Rivals {
		if !slices.ContainsFunc(st.Voters, func(v consensus.Voter) bool { return v.Name == name }) { // see Voter.Problem
			f.Warn("node %s has another log of dynamic records, and may serve other records", name).
				Do("if this lasts for two minutes, choose one log: see docs/running/backup.md")
		}
	}
}
