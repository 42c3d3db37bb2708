package cluster

import (
	"encoding/binary"
	"time"

	"leeward/steering"
)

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

// buckets contains the digests of 64 groups of notes. Such a group is a bucket. The topic and key of a note determine
// its bucket.
type buckets [64]steering.Digest

func bucketOf(topic Topic, key string) int {
	h := uint32(2166136261) // FNV-1a: the same on all nodes
	for _, c := range append([]byte{byte(topic)}, key...) {
		h = (h ^ uint32(c)) * 16777619
	}
	return int((h ^ h>>16) % uint32(len(buckets{})))
}

// noteRequest carries the sender's digests. The receiver replies with its notes from the buckets whose digests differ.
type noteRequest struct {
	From    string
	Buckets buckets
}

func putNoteRequest(b []byte, v *noteRequest) []byte {
	b = putText(b, v.From)
	for _, d := range v.Buckets {
		b = append(b, d[:]...)
	}
	return b
}

func (r *reader) noteRequest() (v noteRequest) {
	v.From = r.text(maxName)
	for i := range v.Buckets {
		v.Buckets[i] = r.digest()
	}
	return v
}

// Limits in octets: maxAnswered for the notes in a reply, and maxExchanged for the notes in a snapshot. Snapshots have
// fewer notes, because nodes exchange them regularly.
const (
	maxAnswered  = 256 << 10
	maxExchanged = 32 << 10
)

// ledgerHead describes a node's copy of the ledger.
type ledgerHead struct {
	Name   string
	Epoch  uint64 // random: each process numbers its changes from 1
	Last   uint64
	Digest steering.Digest
}

// ledgerRequest asks a node for the changes that follow number After in the given epoch.
type ledgerRequest struct {
	From         ledgerHead
	Epoch, After uint64
}

// ledgerReply contains the changes with the numbers from After+1 to UpTo.
type ledgerReply struct {
	From        ledgerHead
	After, UpTo uint64
	Entries     string
}

func putLedgerHead(b []byte, v *ledgerHead) []byte {
	b = binary.BigEndian.AppendUint64(putText(b, v.Name), v.Epoch)
	return append(binary.AppendUvarint(b, v.Last), v.Digest[:]...)
}

func (r *reader) ledgerHead() ledgerHead {
	return ledgerHead{Name: r.text(maxName), Epoch: r.uint64(), Last: r.uvarint(), Digest: r.digest()}
}

func putLedgerRequest(b []byte, v *ledgerRequest) []byte {
	return binary.AppendUvarint(binary.BigEndian.AppendUint64(putLedgerHead(b, &v.From), v.Epoch), v.After)
}

func (r *reader) ledgerRequest() ledgerRequest {
	return ledgerRequest{From: r.ledgerHead(), Epoch: r.uint64(), After: r.uvarint()}
}

func putLedgerReply(b []byte, v *ledgerReply) []byte {
	b = binary.AppendUvarint(putLedgerHead(b, &v.From), v.After)
	return putText(binary.AppendUvarint(b, v.UpTo), v.Entries)
}

func (r *reader) ledgerReply() ledgerReply {
	return ledgerReply{From: r.ledgerHead(), After: r.uvarint(), UpTo: r.uvarint(), Entries: r.text(maxStream)}
}

// agedBeat is a heartbeat in a snapshot. It carries its age, so that a dead node does not look alive to the receiver.
type agedBeat struct {
	Beat beat
	Age  time.Duration // to the millisecond
}

const maxAge = 365 * 24 * time.Hour

func putAgedBeat(b []byte, v *agedBeat) []byte {
	b = putBeat(b, &v.Beat)
	return binary.AppendUvarint(b, uint64(min(max(v.Age, 0), maxAge)/time.Millisecond))
}

func (r *reader) agedBeat() agedBeat {
	return agedBeat{Beat: r.beat(), Age: r.duration(maxAge)}
}

// snapshot has all data of a node. Two nodes exchange snapshots when one joins the other, and regularly after that.
type snapshot struct {
	Beats     []agedBeat
	Sheets    []*steering.Sheet
	Overrides []steering.Override
	Notes     []Note
}

// maxSnapshot limits the size of all sheets in a snapshot, in octets. The receiver requests the missing sheets later.
const maxSnapshot = 1 << 20

func putSnapshot(b []byte, s *snapshot) []byte {
	b = binary.AppendUvarint(b, uint64(len(s.Beats)))
	for i := range s.Beats {
		b = putAgedBeat(b, &s.Beats[i])
	}

	b = putOverrides(b, s.Overrides)
	b = binary.AppendUvarint(b, uint64(len(s.Sheets)))
	for _, sheet := range s.Sheets {
		b = putSheet(b, sheet)
	}
	return putNotes(b, s.Notes)
}

const minSheet = 1 + 1 + 8 + 1 + 1 // octets

func (r *reader) snapshot() *snapshot {
	s := &snapshot{}
	for range r.count(maxPeers+1, minBeat+1) {
		s.Beats = append(s.Beats, r.agedBeat())
	}

	s.Overrides = r.overrides()
	for range r.count(maxPeers+1, minSheet) {
		s.Sheets = append(s.Sheets, r.sheet())
	}
	s.Notes = r.notes()
	return s
}
