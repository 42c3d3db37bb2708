package geo

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"net/netip"
	"strconv"
	"strings"

	"github.com/oschwald/maxminddb-golang/v2"
)

// mmdb is a MaxMind DB (format version 2) in memory. It is immutable.
type mmdb struct {
	reader *maxminddb.Reader
	tree   searchTree
	name   string
}

// openMMDB opens a database. The caller must not change data afterwards.
func openMMDB(data []byte) (mmdb, error) {
	reader, err := maxminddb.OpenBytes(data, maxminddb.DisableStringCache())
	if err != nil {
		return mmdb{}, fmt.Errorf("not a MaxMind DB: %w", err)
	}
	t, err := newTree(data, reader.Metadata)
	if err != nil {
		return mmdb{}, err
	}

	return mmdb{reader: reader, tree: t, name: cmp.Or(reader.Metadata.DatabaseType, "database")}, nil
}

// decode decodes the record to which an entry of the search tree points. It returns false if there is none.
func (d *mmdb) decode(at uint32, into any) (bool, error) {
	if at == d.tree.count {
		return false, nil
	}

	if at-d.tree.count < separator {
		return false, fmt.Errorf("the search tree is damaged: it points between tree and data")
	}
	if err := d.reader.LookupOffset(uintptr(at - d.tree.count - separator)).Decode(into); err != nil {
		return false, d.recordError(at, err)
	}
	return true, nil
}

// recordError adds the position of the record to an error.
func (d *mmdb) recordError(at uint32, err error) error {
	return fmt.Errorf("record at %d of the data: %w", at-d.tree.count-separator, err)
}

// requireRecord calls match for each record, until it returns true or an error. If none matches, the error names lack.
func (d *mmdb) requireRecord(lack string, match func(at uint32) (bool, error)) error {
	for node := range d.tree.count {
		for _, at := range d.tree.children(node) {
			if d.tree.isNode(at) {
				continue
			}
			if ok, err := match(at); ok || err != nil {
				return err
			}
		}
	}

	return fmt.Errorf("%s has %s", d.name, lack)
}

// searchTree reads the search tree of a MaxMind DB node by node. The library only offers a list of networks. That
// list does not show the shape of the tree, which Compile needs, and a damaged file can make it endless.
//
// An entry of the tree is a number. If it is below count, it is the number of a node. If it is equal to count, there is
// no record. Higher numbers point into the data section. The zero value is an empty tree.
type searchTree struct {
	data   []byte
	count  uint32 // number of nodes
	size   uint   // bits in a record: 24, 28 or 32
	v4, v6 uint32 // root nodes; the IPv4 tree is a part of the IPv6 tree, at ::/96, often with aliases
}

// separator is the number of bytes between the search tree and the data section.
const separator = 16

func newTree(data []byte, meta maxminddb.Metadata) (searchTree, error) {
	switch {
	case meta.BinaryFormatMajorVersion != 2:
		return searchTree{}, fmt.Errorf("MaxMind DB format version %d: only version 2 is supported",
			meta.BinaryFormatMajorVersion)
	case meta.RecordSize != 24 && meta.RecordSize != 28 && meta.RecordSize != 32:
		return searchTree{}, fmt.Errorf("search tree with records of %d bits: must be 24, 28 or 32", meta.RecordSize)
	case meta.IPVersion != 4 && meta.IPVersion != 6:
		return searchTree{}, fmt.Errorf("database for IP version %d", meta.IPVersion)
	case meta.NodeCount > 1<<32-1 || meta.NodeCount*meta.RecordSize/4 > uint(len(data)):
		return searchTree{}, fmt.Errorf("search tree of %d nodes does not fit in the file (%d bytes)",
			meta.NodeCount, len(data))
	}

	t := searchTree{data: data, count: uint32(meta.NodeCount), size: meta.RecordSize}
	if meta.IPVersion == 4 {
		t.v6 = t.count
		return t, nil
	}

	for depth := 0; depth < 96 && t.isNode(t.v4); depth++ {
		t.v4 = t.children(t.v4)[0]
	}
	return t, nil
}

func (t *searchTree) isNode(at uint32) bool { return at < t.count }

// children returns the two records of a node.
func (t *searchTree) children(node uint32) [2]uint32 {
	switch t.size {
	case 24:
		b := t.data[int(node)*6:][:6]
		return [2]uint32{
			uint32(b[0])<<16 | uint32(b[1])<<8 | uint32(b[2]),
			uint32(b[3])<<16 | uint32(b[4])<<8 | uint32(b[5]),
		}
	case 28: // the middle byte has the four highest bits of both records
		b := t.data[int(node)*7:][:7]
		return [2]uint32{
			uint32(b[3]>>4)<<24 | uint32(b[0])<<16 | uint32(b[1])<<8 | uint32(b[2]),
			uint32(b[3]&15)<<24 | uint32(b[4])<<16 | uint32(b[5])<<8 | uint32(b[6]),
		}
	default:
		b := t.data[int(node)*8:][:8]
		return [2]uint32{binary.BigEndian.Uint32(b), binary.BigEndian.Uint32(b[4:])}
	}
}

// childrenIPv6 returns the records of a node in the IPv6 tree, without the IPv4 tree at ::/96 and its aliases
// (::ffff:0:0/96, 2001::/32, 2002::/16). No IPv6 client has an address in ::/96 or ::ffff:0:0/96. Teredo addresses
// (2001::/32) start with the address of the server, not of the client. 6to4 addresses (2002::/16, RFC 7526) are not
// worth a second copy of the IPv4 map.
func (t *searchTree) childrenIPv6(node uint32) [2]uint32 {
	h := t.children(node)
	for i := range h {
		if h[i] == t.v4 && t.isNode(t.v4) {
			h[i] = t.count
		}
	}
	return h
}

// find returns the record of an address. An IPv4-mapped address counts as IPv4. The zero address has no data.
func (t *searchTree) find(addr netip.Addr) uint32 {
	addr = addr.Unmap()

	at, halves := t.v6, t.childrenIPv6
	if addr.Is4() {
		at, halves = t.v4, t.children
	}

	a := bitsOf(addr)
	for depth := 0; depth < addr.BitLen() && t.isNode(at); depth++ {
		at = halves(at)[a.bitAt(depth)]
	}

	if t.isNode(at) {
		return t.count // the tree is damaged: it is deeper than an address is long. Compile reports that
	}
	return at
}

// treeWalk visits the tree of one family once. An empty tree has no nodes to visit.
type treeWalk struct {
	tree     *searchTree
	root     uint32
	children func(node uint32) [2]uint32
	visited  uint32
	progress func(visited uint32) // may be nil
}

// progressEvery is the number of visited nodes between two progress reports.
const progressEvery = 1 << 12

// split returns the two children of an entry. bitsLeft is the number of address bits that remain. A damaged tree could
// make the walk endless, so split fails if the tree is deeper than an address is long, or if the walk has visited more
// nodes than the tree has.
func (w *treeWalk) split(at uint32, bitsLeft int) ([2]uint32, error) {
	if !w.tree.isNode(at) {
		return [2]uint32{at, at}, nil
	}
	if w.visited++; bitsLeft == 0 || w.visited > w.tree.count {
		return [2]uint32{}, fmt.Errorf("the search tree is damaged: it does not end")
	}

	if w.progress != nil && w.visited%progressEvery == 0 {
		w.progress(w.visited)
	}
	return w.children(at), nil
}

// ASNs finds the AS number of an address. It keeps a MaxMind DB in memory. It is immutable and safe for concurrent use.
type ASNs struct{ mmdb }

// OpenASNs opens a MaxMind DB (format version 2). The caller must not change data afterwards. Records need
// autonomous_system_number (MaxMind and DB-IP) or asn (ipinfo), as a number or as text such as "64496" or "AS64496". A
// database without AS numbers is an error.
func OpenASNs(data []byte) (*ASNs, error) {
	d := &ASNs{}
	var err error
	if d.mmdb, err = openMMDB(data); err != nil {
		return nil, err
	}

	err = d.requireRecord("no AS numbers", func(at uint32) (bool, error) {
		n, err := d.number(at)
		return n != 0, err
	})
	if err != nil {
		return nil, err
	}

	return d, nil
}

// number returns the AS number in a database record, or 0. at is the search tree entry that points to the record.
func (d *ASNs) number(at uint32) (uint32, error) {
	var r struct {
		MaxMind any `maxminddb:"autonomous_system_number"`
		Flat    any `maxminddb:"asn"`
	}
	if found, err := d.decode(at, &r); !found {
		return 0, err
	}

	n, err := asNumber(cmp.Or(r.MaxMind, r.Flat))
	if err != nil {
		return 0, d.recordError(at, err)
	}
	return n, nil
}

// asNumber converts a field to an AS number, whatever its type. Empty fields are 0.
func asNumber(field any) (uint32, error) {
	text := fmt.Sprint(field)
	if s, ok := field.(string); ok {
		text = strings.TrimPrefix(s, "AS")
	}
	if field == nil || text == "" {
		return 0, nil
	}

	n, err := strconv.ParseUint(text, 10, 32)
	if err != nil {
		return 0, fmt.Errorf("AS number %v has type %T: must be a number below 2^32", field, field)
	}
	return uint32(n), nil
}
