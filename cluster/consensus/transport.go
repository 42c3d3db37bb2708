package consensus

import (
	"context"
	"time"

	"github.com/hashicorp/raft"
)

// sendAgain is the time until entries are sent again to a node that cannot be reached.
const sendAgain = 500 * time.Millisecond

// transport sends Raft's messages. It repeats entries until the other node has them. Raft itself would wait longer
// after each error, up to 10 seconds. A node that returns would then lag for that long.
type transport struct {
	*raft.NetworkTransport
	ctx    context.Context // ends with the session
	isOver func(term uint64) bool
}

func (t *transport) AppendEntries(
	id raft.ServerID, to raft.ServerAddress, request *raft.AppendEntriesRequest, reply *raft.AppendEntriesResponse,
) error {
	request.Entries = fitting(request.Entries)
	for {
		err := t.NetworkTransport.AppendEntries(id, to, request, reply)
		heartbeat := request.PrevLogEntry == 0 && len(request.Entries) == 0 // Raft must know that it got no answer
		if err == nil || heartbeat || t.isOver(request.Term) {
			return err
		}

		select {
		case <-time.After(sendAgain):
		case <-t.ctx.Done():
			return err
		}
	}
}

// fitting returns as many of the first entries as fit into a message, but at least one. Raft sends the rest in its next
// message, because it reads from the shortened request what was sent.
func fitting(entries []*raft.Log) []*raft.Log {
	size := 0
	for i, entry := range entries {
		if size += len(entry.Data); size > messageOctets && i > 0 {
			return entries[:i]
		}
	}
	return entries
}
