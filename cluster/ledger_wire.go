package cluster

import (
	"encoding/binary"

	"leeward/steering"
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
