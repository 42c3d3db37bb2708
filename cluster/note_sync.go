package cluster

import (
	"cmp"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"time"

	"leeward/steering"
)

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

// toggleNote adds a note to the digest of its bucket. A second call removes it again, because the digest is the XOR of
// the hashes of all notes in the bucket.
func (b *buckets) toggleNote(h *storedNote) {
	d := &b[bucketOf(h.Topic, h.Key)]
	binary.BigEndian.PutUint64(d[:], binary.BigEndian.Uint64(d[:])^h.sum)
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

// differingNotes returns the notes from buckets whose digests differ, up to the size of a reply. It starts at a random
// bucket, because notes that the receiver refuses could otherwise fill every reply.
func (s *notes) differingNotes(theirs *buckets) (list []Note) {
	var in [len(buckets{})][]*storedNote
	for _, of := range s.byTopic {
		for _, h := range of {
			if i := bucketOf(h.Topic, h.Key); theirs[i] != s.buckets[i] {
				in[i] = append(in[i], h)
			}
		}
	}

	first, size := rand.IntN(len(in)), 0
	for i := range in {
		for _, h := range in[(first+i)%len(in)] {
			if size += len(putNote(nil, &h.Note)); size > maxAnswered {
				return list
			}
			list = append(list, h.Note)
		}
	}
	return list
}

// newestNotes returns the notes that were issued last, up to the limit of a snapshot. Rollovers come first, because a
// node must not sign a zone with an old key.
func (s *notes) newestNotes() []Note {
	list := s.sortedNotes()
	other := func(n *Note) int {
		if n.Topic == TopicRollover {
			return 0
		}
		return 1
	}
	slices.SortFunc(list, func(a, b Note) int { return cmp.Or(other(&a)-other(&b), cmp.Compare(b.Version, a.Version)) })

	size := 0
	for i := range list {
		if size += len(putNote(nil, &list[i])); size > maxExchanged {
			return list[:i]
		}
	}
	return list
}

// answerNotes returns the reply to a request for notes, or nil if nothing is missing.
func (f *facts) answerNotes(a *noteRequest, now time.Time) []byte {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.forgetNotes(now)
	if list := f.notes.differingNotes(&a.Buckets); len(list) > 0 {
		return putNotes(header(kindNotesReply), list)
	}
	return nil
}
