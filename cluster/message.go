package cluster

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// format is the version of all messages: the first octet of every message and of every member's metadata.
const format = 1

// kind is the type of a message: its second octet.
type kind byte

const (
	kindBeat            kind = 1 + iota // heartbeat, sent to all members
	kindSheet                           // sheet, sent to all members
	kindRequest                         // request for a sheet or for all overrides
	kindSheetReply                      // reply with the requested sheet
	kindOverride                        // overrides, sent to all members
	kindOverridesReply                  // reply with the requested overrides
	kindSnapshot                        // everything a node knows, exchanged when nodes join
	kindNote                            // notes, sent to all members
	kindNoteRequest                     // request for notes, with the sender's digests
	kindNotesReply                      // reply with the requested notes
	kindLosses                          // a node's lost connections, sent to all members; unknown to release 0.1
	kindLedgerHead                      // state of the sender's ledger, sent to all members that keep one
	kindLedgerRequest                   // request for changes of the ledger
	kindLedgerReply                     // reply with the requested changes
	kindBulletin                        // changes of a bulletin, sent to all members with a ledger, or as a reply
	kindBulletinRequest                 // request for changes of a bulletin
	kindSums                            // counts of a node, sent to all members that keep a ledger
)

var errFormat = errors.New("message has another format version")

func header(k kind) []byte { return []byte{format, byte(k)} }

// splitHeader checks the format of a message, and returns its kind and a reader of the rest.
func splitHeader(msg []byte) (kind, *reader, error) {
	if len(msg) < 2 {
		return 0, nil, errShort
	}
	if msg[0] != format {
		return 0, nil, errFormat
	}
	return kind(msg[1]), &reader{b: msg[2:]}, nil
}

// receive processes a message, and passes it on if it was a broadcast with new content.
func (n *Node) receive(msg []byte) error {
	k, r, err := splitHeader(msg)
	if err != nil {
		return err
	}

	now, name, queue := n.now(), "", n.updateQueue
	switch k {
	case kindBeat:
		b := r.beat()
		if err := r.end(); err != nil {
			return err
		}
		if n.facts.receiveBeat(&b, 0, now) {
			name, queue = "beat "+b.Name, n.beatQueue
		}
	case kindSheet, kindSheetReply:
		s := r.sheet()
		if err := r.end(); err != nil {
			return err
		}
		if n.facts.receiveSheet(s) && k == kindSheet {
			name = "sheet " + s.Observer
		}
	case kindOverride, kindOverridesReply:
		list := r.overrides()
		if err := r.end(); err != nil {
			return err
		}
		if taken := n.facts.mergeOverrides(list, now); len(taken) > 0 && k == kindOverride {
			name = "override " + string(taken[0].Place)
		}
	case kindNote, kindNotesReply:
		list := r.notes()
		if err := r.end(); err != nil {
			return err
		}
		if taken := n.facts.mergeNotes(list, now); len(taken) > 0 && k == kindNote {
			name, queue = taken[0].name(), n.noteQueue
		}
	case kindLosses:
		l := r.losses()
		if err := r.end(); err != nil {
			return err
		}
		if n.facts.receiveLosses(&l, now) {
			name, queue = "losses "+l.Name, n.beatQueue
		}
	case kindNoteRequest:
		a := r.noteRequest()
		if err := r.end(); err != nil {
			return err
		}
		select {
		case n.noteRequests <- a:
		default: // the sender repeats the request
		}
	case kindRequest:
		a := r.request()
		if err := r.end(); err != nil {
			return err
		}
		select {
		case n.requests <- a:
		default: // the sender repeats the request
		}
	case kindLedgerHead, kindLedgerRequest, kindLedgerReply:
		return n.ledger.receive(k, r)
	case kindBulletin:
		return n.receiveBulletin(r)
	case kindSums:
		return n.receiveSums(r)
	case kindBulletinRequest:
		a := r.ledgerRequest()
		if err := r.end(); err != nil {
			return err
		}
		select {
		case n.bulletins.requests <- a:
		default: // the sender repeats the request
		}
	default:
		return fmt.Errorf("unknown kind of message: %d", k)
	}

	if name != "" {
		n.enqueue(queue, name, append([]byte(nil), msg...))
	}
	return nil
}

// request asks for the sheet of the node Origin, with at least the given number. If Origin is empty, it asks for all
// overrides.
type request struct {
	From        string
	Origin      string
	Incarnation uint64
	Number      uint64
}

func putRequest(b []byte, v *request) []byte {
	b = putText(b, v.From)
	b = putText(b, v.Origin)
	b = binary.BigEndian.AppendUint64(b, v.Incarnation)
	return binary.AppendUvarint(b, v.Number)
}

func (r *reader) request() (v request) {
	v.From = r.text(maxName)
	v.Origin = r.text(maxName)
	v.Incarnation = r.uint64()
	v.Number = r.uvarint()
	return v
}
