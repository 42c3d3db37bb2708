package areas

import (
	"compress/gzip"
	"encoding/binary"
	"errors"
	"io"
)

// A tree is stored as unsigned varints, compressed with gzip. The first is the number of its splits. Then each prefix
// has a symbol, depth first, with the lower half before the upper one.
const (
	symbolSplit  = iota // the two halves of the prefix follow
	symbolRepeat        // as the last prefix that was not split
	symbolNone          // the prefix is in no area
	symbolArea          // plus the position of the area in the list
)

// None is the area of addresses without a location.
const None = -1

// Tree is a prefix that is in one area, or that is split into two halves.
type Tree struct {
	Area   int      // position in the list, or None
	Halves *[2]Tree // nil: the prefix is not split
}

// WriteTree writes the tree of an address family.
func WriteTree(w io.Writer, t Tree) error {
	e := encoder{last: None}
	e.add(t)

	compressed, err := gzip.NewWriterLevel(w, gzip.BestCompression)
	if err != nil {
		return err
	}
	_, err = compressed.Write(append(binary.AppendUvarint(nil, e.splits), e.symbols...))
	return errors.Join(err, compressed.Close())
}

type encoder struct {
	symbols []byte
	splits  uint64
	last    int
}

func (e *encoder) add(t Tree) {
	switch {
	case t.Halves != nil:
		e.splits++
		e.symbols = append(e.symbols, symbolSplit)
		e.add(t.Halves[0])
		e.add(t.Halves[1])
	case t.Area == e.last:
		e.symbols = append(e.symbols, symbolRepeat)
	default:
		e.last = t.Area
		e.symbols = binary.AppendUvarint(e.symbols, uint64(symbolArea+t.Area))
	}
}

// EntryBits is the size of an entry in the result of ReadTree.
const EntryBits = 24

const (
	entrySize = EntryBits / 8
	nodeSize  = 2 * entrySize
	maxSplits = 1 << (EntryBits - 1) // leaves room for the numbers of areas
)

var errDamaged = errors.New("the tree of areas is damaged")

// ReadTree reads what WriteTree has written, and returns it in the form of the search tree of a MaxMind DB. So each
// node has two big-endian entries, and the root is node 0. An entry below count is another node. The entry count
// means None, and count+1 the first area. areas is the length of the list.
func ReadTree(r io.Reader, areas int) (nodes []byte, count uint32, err error) {
	plain, err := gzip.NewReader(r)
	if err != nil {
		return nil, 0, err
	}

	d := decoder{from: plain, areas: uint32(areas)}
	if d.count = d.next(); d.count > maxSplits {
		return nil, 0, errDamaged
	}
	d.nodes, d.last = make([]byte, d.count*nodeSize), d.count
	d.entry()

	d.refill() // the checksum comes last
	if d.damaged || d.used != d.count || len(d.unread) > 0 {
		return nil, 0, errDamaged
	}
	return d.nodes, d.count, nil
}

type decoder struct {
	from        io.Reader
	buffer      [1 << 16]byte
	unread      []byte // a part of buffer
	areas       uint32
	nodes       []byte
	count, used uint32 // of the nodes
	last        uint32 // the entry of the last prefix that was not split
	damaged     bool
}

// next returns the next number. After an error, it returns a symbol that ends the recursion.
func (d *decoder) next() uint32 {
	if len(d.unread) < binary.MaxVarintLen32 {
		d.refill()
	}

	n, size := binary.Uvarint(d.unread)
	if size <= 0 {
		d.damaged = true
		return symbolNone
	}
	d.unread = d.unread[size:]
	return uint32(n)
}

// refill reads ahead. A bufio.Reader would take twice as long for each number.
func (d *decoder) refill() {
	size := copy(d.buffer[:], d.unread)
	for size < len(d.buffer) {
		n, err := d.from.Read(d.buffer[size:])
		size += n
		if err != nil {
			d.damaged = d.damaged || !errors.Is(err, io.EOF)
			break
		}
	}
	d.unread = d.buffer[:size]
}

// entry reads a prefix, and returns its entry.
func (d *decoder) entry() uint32 {
	switch symbol := d.next(); {
	case symbol == symbolSplit && d.used < d.count:
		return d.split()
	case symbol == symbolSplit, symbol >= symbolArea+d.areas:
		d.damaged = true
	case symbol != symbolRepeat:
		d.last = d.count + symbol - symbolNone
	}
	return d.last
}

// split reads the halves of a prefix into a new node, and returns its number.
func (d *decoder) split() uint32 {
	node := d.used
	d.used++
	for half := range uint32(2) {
		entry, to := d.entry(), d.nodes[node*nodeSize+half*entrySize:]
		to[0], to[1], to[2] = byte(entry>>16), byte(entry>>8), byte(entry)
	}
	return node
}
