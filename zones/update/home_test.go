package update

import (
	"slices"
	"testing"

	"github.com/miekg/dns"

	"leeward/zones"
)

// moveOf returns a request with the records of a file of node a.
func moveOf(order Order, file *zones.Zone) Request {
	r := Request{Zone: file.Origin(), Order: order, Strict: true, Node: "a", Digest: file.Digest().String()}
	for record := range file.All() {
		r.Changes = append(r.Changes, Record{record, dns.ClassINET})
	}
	return r
}

func TestMovesKeepRecordsAndNotes(t *testing.T) {
	const ns, www = "ns.z. 60 A 192.0.2.53", "www.z. 60 A 192.0.2.1"
	origin, file := name(t, "z."), zoneOf(t, 100, ns, www)
	k := newKeeper(t, zoneOf(t, 99, ns))
	note := Note{Owner: name(t, "router.z."), Type: dns.TypeA, Texts: []string{"rack 4"}}
	r := k.order(Change, "z.", "+router.z. 60 A 192.0.2.7", "+www.z. 60 A 192.0.2.8")
	r.Notes = []Note{note}
	k.expect("NOERROR", r)
	k.Files = zones.NewSet(file) // hides the dynamic address of www
	k.do()

	move := func(r Request) {
		t.Helper()
		before := k.zone("z.")
		k.expect("NOERROR", r)
		if z := k.zone("z."); z.Digest() != before.Digest() || !zones.Ahead(z.Serial(), before.Serial()) {
			t.Errorf("got %v, before %v", records(z), records(before))
		}
		if !k.state.HasNote(origin, note) {
			t.Error("the comment is lost")
		}
	}
	move(moveOf(ToLog, file))
	k.expect("REFUSED: zone z has just moved", moveOf(ToLog, file))
	k.expect("REFUSED: zone z still has its old file", k.order(Delete, "z."))
	if got := k.state.ForFile(k.zone("z.")); len(got) != file.Records() {
		t.Errorf("for the file: %v", got)
	}

	// A file that was written before the last change would undo it.
	k.expect("NOERROR", k.order(Change, "z.", "+www.z. 60 A 192.0.2.2"))
	k.expect("REFUSED: the file does not have the present records (www.z A would change)", moveOf(ToFile, file))

	file = zoneOf(t, 5, ns, www, "www.z. 60 A 192.0.2.2")
	k.Files = zones.NewSet(file)
	move(moveOf(ToFile, file))
	if got := slices.Collect(k.state.Records(origin)); len(got) != 1 || k.state.Head(origin) != nil {
		t.Errorf("dynamic records: %v", got)
	}

	// No file brings the deleted zone back, until it is reopened. Then its file may be on any node.
	move(moveOf(ToLog, file))
	k.Files = zones.NewSet()
	k.expect("NOERROR", k.order(Delete, "z."))
	k.Files = zones.NewSet(file)
	if k.expect("REFUSED", moveOf(ToLog, file)); k.zone("z.") != nil {
		t.Error("the deleted zone is served")
	}
	k.expect("NOERROR", k.order(ToFile, "z."))
	if homes := k.state.Homes(); len(homes) > 0 || k.zone("z.") != file {
		t.Errorf("homes: %v", homes)
	}
}

func TestMoveRefusesToDropARecord(t *testing.T) {
	file := zoneOf(t, 1, "ns.z. 60 A 192.0.2.53", "sub.z. 60 NS missing.z.")
	k := newKeeper(t, file)
	k.expect("REFUSED: sub.z: ", moveOf(ToLog, file))
	if k.zone("z.") != file {
		t.Error("the zone has changed")
	}
}

// A node has moved a created zone to a file, in a log that has lost. The winner has fetched that file already.
func TestLostMoveDoesNotWin(t *testing.T) {
	for _, newer := range []Order{Change, Delete} {
		k := newKeeper(t)
		k.Sources = customer("a")
		k.expect("NOERROR", k.order(Create, "z.", "+z. 60 SOA n. h. 1 2 3 4 5", "+z. 60 NS n."))
		common, file := k.state, k.zone("z.")
		k.expect("NOERROR", Request{Zone: file.Origin(), Order: ToLog, Node: "a"})
		k.expect("NOERROR", moveOf(ToFile, file))
		lost := k.Losing(k.state, nil)

		k.state = common
		k.expect("NOERROR", k.order(newer, "z.", "+z. 60 NS newer."))
		k.Files = zones.NewSet(file)
		if k.state.With(k.Supersede(k.state, lost)).File(k.Files, file.Origin()) != nil {
			t.Errorf("order %d: the file is served", newer)
		}
	}
}

func (c customer) FileNode(zones.Name) string { return string(c) }
