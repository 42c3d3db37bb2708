package zones

import (
	"hash/maphash"
	"math/bits"
	"sync/atomic"
)

// SignatureCache has the signatures of all zones. When it is full, new signatures replace old ones. Reading
// takes no lock.
type SignatureCache struct {
	slots atomic.Pointer[[]atomic.Pointer[cachedSignature]] // the number of slots is a power of 2
	seeds [2]maphash.Seed
}

// cachedSignature has the signatures of an RRset.
type cachedSignature struct {
	key     signatureKey
	day     uint32 // when the signatures were made, in days since 1970
	records []byte // packed RRSIG records
}

// signatureKey identifies an RRset and the keys that sign it. With 128 bits, collisions do not happen in practice.
type signatureKey [2]uint64

// slotsPerKey is how many slots of the cache a signatureKey may be stored in.
const slotsPerKey = 8

// NewSignatureCache returns a cache for at least count signatures.
func NewSignatureCache(count int) *SignatureCache {
	c := &SignatureCache{seeds: [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}}
	c.slots.Store(newSlots(count))
	return c
}

func newSlots(count int) *[]atomic.Pointer[cachedSignature] {
	slots := make([]atomic.Pointer[cachedSignature], 1<<bits.Len(uint(max(count, slotsPerKey)-1)))
	return &slots
}

// Grow makes room for at least count signatures. Only one goroutine may call it at a time.
func (c *SignatureCache) Grow(count int) {
	before := *c.slots.Load()
	if len(before) >= count {
		return
	}

	c.slots.Store(newSlots(count))
	for i := range before {
		if known := before[i].Load(); known != nil {
			c.add(known)
		}
	}
}

// keyOf returns the key of an RRset. The order of the records does not matter, because answers rotate them.
func (c *SignatureCache) keyOf(id uint64, r *Covered) (key signatureKey) {
	for i, seed := range c.seeds {
		sum := uint64(0)
		for rdata, rest := []byte(nil), r.Records; len(rest) > 0; {
			rdata, rest = r.next(rest)
			sum += maphash.Bytes(seed, rdata)
		}

		high, low := bits.Mul64(maphash.String(seed, string(r.Owner))^uint64(r.Type)<<32^uint64(r.TTL), sum^id)
		key[i] = high ^ low
	}
	return key
}

// find returns the signatures with this key, or nil.
func (c *SignatureCache) find(key signatureKey) *cachedSignature {
	slots := *c.slots.Load()
	for i := range slotsPerKey {
		if known := slotOf(slots, key, i).Load(); known != nil && known.key == key {
			return known
		}
	}
	return nil
}

// slotOf returns one of the slots in which key may be stored. i selects which one.
func slotOf(slots []atomic.Pointer[cachedSignature], key signatureKey, i int) *atomic.Pointer[cachedSignature] {
	return &slots[(key[0]^uint64(i))&uint64(len(slots)-1)]
}

// add stores signatures. It replaces older signatures with the same key. If there are none, it uses a free slot, or
// else the slot with the oldest signatures.
func (c *SignatureCache) add(made *cachedSignature) {
	slots := *c.slots.Load()
	var oldest *atomic.Pointer[cachedSignature]
	day := ^uint32(0)
	for i := range slotsPerKey {
		slot := slotOf(slots, made.key, i)
		known := slot.Load()
		if known == nil || known.key == made.key {
			if known == nil || known.day <= made.day {
				slot.Store(made)
			}
			return
		}

		if known.day < day {
			oldest, day = slot, known.day
		}
	}

	oldest.Store(made)
}
