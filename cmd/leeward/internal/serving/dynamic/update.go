package dynamic

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"leeward/cluster/consensus"
	"leeward/internal/util"
	"leeward/zones/update"
)

// updateTime limits how long an update may take.
const updateTime = 5 * time.Second

var errNotServed = errors.New("the update is stored, but this node does not serve it yet: see leeward status")

// Update carries out an update on all nodes. It returns when a majority of the voting nodes has stored the change, and this node has it on
// disk and answers with it: many clients look at the zone right after an update.
//
//	the log                                               result
//	has a leader                                          as the leader decides
//	has no leader                                         SERVFAIL: nothing has changed
//	loses the leader before it has answered               SERVFAIL: the client must look, or repeat the update
//	has the change, but this node does not get it         SERVFAIL: the same
func (r *Records) Update(u update.Request) update.Result {
	ctx, cancel := context.WithTimeout(r.Running, updateTime)
	defer cancel()
	result, err := r.carryOut(ctx, u)
	if err != nil {
		why := err.Error()
		if errors.Is(err, consensus.ErrNoLeader) {
			why = "no leader can be reached: see leeward status; if the voting nodes are down, run leeward recover"
		}
		result = update.Result{RCode: rcodeServFail, Why: why}
	}
	if result.RCode == rcodeServFail { // customers get this text, and must not see paths
		result.Why = strings.ReplaceAll(result.Why, r.Directory+"/", "")
	}
	return result
}

func (r *Records) carryOut(ctx context.Context, u update.Request) (result update.Result, err error) {
	if r.updating.Acquire(ctx, 1) != nil {
		return result, consensus.ErrNoLeader
	}
	defer r.updating.Release(1)
	if err := r.demand(); err != nil {
		return result, err
	}

	if !r.served.until(ctx, func(*version) bool { return !r.reconciler.holds() }) {
		return result, consensus.ErrNoLeader
	}

	before := r.served.Load()
	d, err := r.ask(ctx, u)
	if err != nil || d.RCode == rcodeServFail { // no majority has confirmed the version in such an answer
		return d.Result, err
	}

	shown := r.dropAhead(ctx, before, d.version) && r.awaitServed(ctx, d.version) &&
		r.shown.until(ctx, func(v *version) bool { return !v.missing && v.numberOf(u.Zone) >= d.version })
	switch {
	case d.RCode != rcodeNoError:
		return d.Result, nil
	case !shown:
		return result, errNotServed
	}
	if err := r.file.flush(); err != nil {
		return result, fmt.Errorf("the update is in effect, but this node cannot save its own copy: %w", err)
	}
	return d.Result, nil
}

// ask lets the leader decide about an update.
func (r *Records) ask(ctx context.Context, u update.Request) (d decision, err error) {
	request, err := u.MarshalBinary()
	if err != nil {
		return d, err
	}
	reply, err := r.log.Ask(ctx, request)
	if err != nil {
		return d, err
	}
	return decodeDecision(reply)
}

// dropAhead handles records that were served before the leader decided, and yet have the number of its version or a higher one. They may
// have been lost in a recovery, so the log's records must replace them. It returns false if the context ends before.
func (r *Records) dropAhead(ctx context.Context, before *version, decided uint64) bool {
	if decided == 0 || before.number < decided || before == r.logged.Load() {
		return true
	}
	if !r.logged.await(ctx, decided) {
		return false
	}
	r.serveOlder(before, decided)
	now := r.served.Load()
	return r.shown.until(ctx, func(v *version) bool { return v != before || v == now })
}

// awaitServed waits until this node has a version that the leader has named. If the entries do not come, it asks for a
// copy of the records.
func (r *Records) awaitServed(ctx context.Context, number uint64) bool {
	soon, cancel := context.WithTimeout(ctx, entriesTime)
	defer cancel()
	if r.served.Load().missing && number > 0 && r.logged.await(soon, number) {
		r.adopt(r.logged.Load())
	}
	if !r.served.await(soon, number) {
		util.Signal(r.behind)
	}
	return r.served.await(ctx, number)
}
