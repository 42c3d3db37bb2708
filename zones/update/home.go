package update

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/miekg/dns"

	"leeward/zones"
)

// This file has the decisions that move a zone between its file and the log. The requests bring the records of the
// file, so the leader need not have it. Neither move changes an answer, and both raise the serial.

// Home says whose file belongs to a zone that was moved. The zero value is for a zone that never was.
type Home struct {
	Node     string    // the files of other nodes do not count
	Left     []string  // digests of the last files that were moved into the log
	Outrun   []string  // the same of files with lost edits, whose serials the zone has passed
	Deleted  time.Time // if not zero, no file counts until the next move, even if the zone is created again
	Replaced []string  // nodes on which the file of Node has replaced a former one
}

// withDigest appends to one of the lists of a Home, and drops its oldest entry if it is full.
func withDigest(list []string, digest string) []string {
	const most = 8
	return append(list[max(0, len(list)+1-most):], digest)
}

// replacesFile is a key in Head.Labels. Such a head is served even if the zone has a file.
const replacesFile = "replaces the file"

// homes is the origin of the notes that store all homes. Their owners are the zones, and their types these:
const (
	homes = zones.Name(notesPrefix + "of the homes of the moved zones.\x00")

	homeNode    = 1 // Node, Deleted and Replaced: so each move resets these, also with a leader of release 0.4
	homeLeft    = 2
	homeDynamic = 3 // the RRsets that were dynamic beside the file, see keyOf
	homeOutrun  = 4
)

func keyOf(owner zones.Name, typ uint16) string { return string(owner) + zones.TypeName(typ) }

// homeNotes returns the texts about the home of a zone, by their type.
func (s *State) homeNotes(origin zones.Name) map[uint16][]string {
	c := s.zones.Get(homes)
	if c == nil {
		return nil
	}

	texts := map[uint16][]string{}
	for _, n := range notesIn(c.names.get(notesName(homes, origin))) {
		texts[n.Type] = n.Texts
	}
	return texts
}

// Home returns the home of a zone.
func (s *State) Home(origin zones.Name) (h Home) {
	if texts := s.homeNotes(origin); len(texts[homeNode]) > 0 {
		h = Home{Node: texts[homeNode][0], Left: texts[homeLeft], Outrun: texts[homeOutrun]}
		if len(texts[homeNode]) > 1 {
			h.Deleted, _ = time.Parse(time.RFC3339Nano, texts[homeNode][1])
			h.Replaced = texts[homeNode][2:]
		}
	}
	return h
}

// Homes returns the zones that were moved, each with its Home.Node.
func (s *State) Homes() map[zones.Name]string {
	nodes := map[zones.Name]string{}
	for n := range cmp.Or(s.zones.Get(homes), &content{}).names.all() {
		for _, note := range notesIn(n.sets[:1]) {
			nodes[note.Owner] = note.Texts[0]
		}
	}
	return nodes
}

// SameHomes reports whether no zone has moved between two states.
func (s *State) SameHomes(other *State) bool { return s.Shares(other, homes) }

// File returns the zone from the set of files. It returns nil if there is none, or if the zone has moved into the log.
func (s *State) File(files *zones.Set, origin zones.Name) *zones.Zone {
	if file := files.Zone(origin); file != nil && !s.Head(origin).ReplacesFile() && s.Home(origin).Deleted.IsZero() {
		return file
	}
	return nil
}

// ReplacesFile reports whether the zone was moved into the log. The head may be nil.
func (h *Head) ReplacesFile() bool { return h != nil && h.Labels[replacesFile] != "" }

// updatedOrigin returns the origin of the marks that list, for each name, the types that dynamic updates have set.
func updatedOrigin(origin zones.Name) zones.Name { return notesOrigin("updated "+origin, true) }

// markUpdated marks the RRsets that a dynamic update sets in a zone without a file. A mark ends with its RRset.
func (b *batch) markUpdated(d *draft, r *Request) {
	if b.Customers == nil || d.stored.head == nil || r.Source != "" {
		return
	}

	in, marks, set := updatedOrigin(r.Zone), map[zones.Name][]string{}, map[string]bool{}
	for _, c := range r.Changes {
		set[keyOf(c.Owner, c.Type)] = r.From.IsValid()
	}
	for name := range d.before {
		marks[name] = nil
		for _, s := range setsOf(d.sets(name), "") {
			if typ := zones.TypeName(s.typ); set[keyOf(name, s.typ)] || slices.Contains(b.state.marks(in, name), typ) {
				marks[name] = append(marks[name], typ)
			}
		}
	}
	b.store(Entry{zones: b.state.setMarks(in, marks)})
}

// ForFile returns those records of a zone in the log that move to its file. The others stay dynamic: the RRsets that
// were dynamic beside the last file, and those that updates have set, for which release 0.4 has only its history.
// So do those of sources. The zone must have its dynamic records.
func (s *State) ForFile(z *zones.Zone) []zones.Record {
	dynamic := map[string]bool{}
	for _, key := range s.homeNotes(z.Origin())[homeDynamic] {
		dynamic[key] = true
	}
	for _, p := range s.History(z.Origin()) {
		for _, r := range p.After {
			if p.Automatic && p.Source == "" &&
				r.Type != dns.TypeSOA && (r.Type != dns.TypeNS || r.Owner != z.Origin()) {
				dynamic[keyOf(r.Owner, r.Type)] = true
			}
		}
	}

	c := cmp.Or(s.zones.Get(z.Origin()), &content{})
	ofSources := func(r zones.Record) bool {
		inHead := r.Owner == z.Origin() && (r.Type == dns.TypeSOA || r.Type == dns.TypeNS)
		isOwn := func(s rrset) bool { return s.typ == r.Type && !hasSource(s) }
		return c.sourced > 0 && !inHead && !slices.ContainsFunc(c.names.get(r.Owner.Lower()), isOwn)
	}

	return slices.DeleteFunc(slices.Collect(z.All()), func(r zones.Record) bool {
		return dynamic[keyOf(r.Owner, r.Type)] || ofSources(r) ||
			slices.Contains(s.marks(updatedOrigin(z.Origin()), r.Owner.Lower()), zones.TypeName(r.Type))
	})
}

// setHome returns the step that replaces some texts about the home of a zone.
func (b *batch) setHome(origin zones.Name, texts map[uint16][]string) zoneEntry {
	n := &node{name: notesName(homes, origin)}
	n.sets = cmp.Or(b.state.zones.Get(homes), &content{}).names.get(n.name)
	for typ, list := range texts {
		n.sets = Note{Owner: origin, Type: typ, Kind: Spellings, Texts: list}.putInto(n.sets)
	}
	return zoneEntry{origin: homes, nodes: []*node{n}}
}

// deleteHome returns the step after which the former files of a deleted zone stay out of service.
func (b *batch) deleteHome(origin zones.Name, node string, at time.Time) zoneEntry {
	return b.setHome(origin, map[uint16][]string{homeNode: {node, at.UTC().Format(time.RFC3339Nano)}})
}

// toLog makes the log the home of a zone.
//
//	the request has        the zone                    result
//	the records of a file  is in the log already       REFUSED: another node was faster
//	the records of a file  is not                      see takeFile
//	at most an SOA         has a head                  it replaces all files now; its serial passes that of the SOA
//	at most an SOA         has none                    REFUSED
func (b *batch) toLog(r *Request) Result {
	b.flush(r.Zone)
	old, hasFile := cmp.Or(b.state.zones.Get(r.Zone), &content{}), len(r.Changes) > 1
	switch {
	case hasFile && !old.head.ReplacesFile() && b.state.Home(r.Zone).Deleted.IsZero():
		return b.takeFile(r, old)
	case hasFile || old.head == nil:
		return refused("zone %s has just moved: see leeward status", r.Zone.Bare())
	}

	z := zoneEntry{origin: r.Zone, offset: old.offset + serialStep, head: old.head.withLabel(replacesFile, "yes")}
	if len(r.Changes) > 0 && zones.Ahead(r.Changes[0].Serial(), z.head.serial()) {
		z.head.setSerial(r.Changes[0].Serial())
	}
	b.store(Entry{zones: []zoneEntry{z, b.setHome(r.Zone, map[uint16][]string{homeNode: {r.Node}})}})
	return Result{}
}

// takeFile makes the records of a file dynamic. It drops the dynamic records that the file hides.
func (b *batch) takeFile(r *Request, old *content) Result {
	file, result := b.fileIn(r)
	if result.RCode != dns.RcodeSuccess {
		return result
	}
	head, rest, result := (&Head{}).after(r)
	if result.RCode != dns.RcodeSuccess {
		return result
	}

	head = head.withLabel(replacesFile, "yes")
	d := newDraft(head.zone(r.Zone, b.Network), old)
	d.head = head
	var dynamic []string
	for n := range old.names.all() {
		d.setSets(n.name, visible(file, n.name, n.sets))
		for _, s := range d.sets(n.name) {
			dynamic = append(dynamic, keyOf(n.name, s.typ))
		}
	}
	for _, c := range rest.Changes {
		if result := d.add(c); result != (Result{}) {
			return refused("%s", result.Why)
		}
	}

	records, octets, written := d.growth()
	if result := b.checkLimits(records, octets, written); result.RCode != dns.RcodeSuccess {
		return result
	}
	e := Entry{zones: d.entries()}
	if why := b.difference(file, old, d.base, old.with(e.zones[0])); why != "" {
		return refused("%s: correct the zone file first", why)
	}

	e.zones = append(b.moveNotes(e.zones, d.head), b.setHome(r.Zone, map[uint16][]string{
		homeNode: {r.Node}, homeLeft: withDigest(b.state.Home(r.Zone).Left, r.Digest), homeDynamic: dynamic,
	}))
	b.store(e)
	b.written += written
	return Result{}
}

// toFile makes a file the home of a zone that toLog has prepared for the same node. The records that the file lacks
// stay dynamic. A request without records reopens a deleted zone.
func (b *batch) toFile(r *Request) Result {
	b.flush(r.Zone)
	old := b.state.zones.Get(r.Zone)
	if len(r.Changes) == 0 && b.state.Head(r.Zone) == nil && !b.state.Home(r.Zone).Deleted.IsZero() {
		z := zoneEntry{origin: homes, nodes: []*node{{name: notesName(homes, r.Zone)}}} // as if it had never moved
		if r.Node != "" {
			z = b.setHome(r.Zone, map[uint16][]string{homeNode: {r.Node}})
		}
		b.store(Entry{zones: []zoneEntry{z}})
		return Result{}
	}
	if !b.state.Head(r.Zone).ReplacesFile() || b.state.Home(r.Zone).Node != r.Node {
		return refused("zone %s has just moved: see leeward status", r.Zone.Bare())
	}
	file, result := b.fileIn(r)
	if result.RCode != dns.RcodeSuccess {
		return result
	}

	z := zoneEntry{origin: r.Zone, offset: old.offset + serialStep}
	if zones.Ahead(old.head.serial(), file.Serial()) {
		z.offset += old.head.serial() - file.Serial()
	}
	for n := range old.names.all() {
		if sets := visible(file, n.name, n.sets); len(sets) > 0 {
			z.nodes = append(z.nodes, &node{n.name, sets})
		}
	}
	if why := b.difference(old.head.zone(r.Zone, b.Network), old, file, (&content{}).with(z)); why != "" {
		return refused("the file does not have the present records (%s): repeat the command", why)
	}

	// An entry can remove a head only together with its zone.
	steps := []zoneEntry{{origin: r.Zone, step: deleteZone}, {origin: r.Zone, step: purgeZone}, z}
	b.store(Entry{zones: append(b.moveNotes(steps, nil), b.setHome(r.Zone, map[uint16][]string{homeDynamic: nil}))})
	return Result{}
}

// outrun raises the serial above any that a node has served from a former file. Otherwise secondaries that have fetched
// its lost edits would keep them. A request without an SOA only adds its node to Home.Replaced.
func (b *batch) outrun(r *Request) Result {
	b.flush(r.Zone)
	base, home := b.base(r.Zone), b.state.Home(r.Zone)
	if len(r.Changes) == 0 && home.Node != "" && home.Deleted.IsZero() && b.state.Head(r.Zone) == nil {
		texts := append([]string{home.Node, "", r.Node}, home.Replaced...)
		b.store(Entry{zones: []zoneEntry{b.setHome(r.Zone, map[uint16][]string{homeNode: texts})}})
		return Result{}
	}
	if base == nil || base.Unready() != "" || home.Node == "" || len(r.Changes) != 1 {
		return refused("zone %s has not moved, or is not ready", r.Zone.Bare())
	}

	z := zoneEntry{origin: r.Zone, offset: b.state.SerialOffset(r.Zone) + serialStep}
	if lost := r.Changes[0].Serial(); zones.Ahead(lost, base.Serial()) {
		z.offset += lost - base.Serial()
	}
	outrun := map[uint16][]string{homeOutrun: withDigest(home.Outrun, r.Digest)}
	b.store(Entry{zones: []zoneEntry{z, b.setHome(r.Zone, outrun)}})
	return Result{}
}

// fileIn returns the zone that has the changes of a request as its records.
func (b *batch) fileIn(r *Request) (*zones.Zone, Result) {
	a := zones.Assemble(r.Zone)
	for _, c := range r.Changes {
		_ = a.Put(c.Record) // Zone returns the error
	}
	file, err := a.Zone(b.Network)
	if err == nil {
		err = file.Bars(r.Zone)
	}
	if err != nil {
		return nil, refused("%v", err)
	}
	return file, Result{}
}

// difference describes an answer that a move would change, or returns "". Each home is a base with dynamic records.
func (b *batch) difference(from *zones.Zone, before *content, to *zones.Zone, after *content) string {
	was, _ := before.merge(from, nil, time.Time{}) // the comparison shows the effect of invalid records
	is, _ := after.merge(to, nil, time.Time{})
	if was.served.Digest() == is.served.Digest() {
		return ""
	}
	if len(is.unfit) > len(was.unfit) {
		return describe(is.unfit[0])
	}

	c := zones.Between(was.served, is.served)
	first := slices.Concat(c.Removed, c.Added, []zones.Record{c.After})[0]
	return first.Owner.Bare() + " " + zones.TypeName(first.Type) + " would change"
}

// moveNotes adds the steps that keep the notes of a zone, which are stored elsewhere if it has a head. The first step
// names the zone. head is its new head, which nobody has seen yet, or nil.
func (b *batch) moveNotes(steps []zoneEntry, head *Head) []zoneEntry {
	origin := steps[0].origin
	z := zoneEntry{origin: notesOrigin(origin, head != nil), offset: serialStep}
	sets := map[zones.Name][]rrset{}
	for n := range b.state.Notes(origin, "") {
		name := notesName(z.origin, n.Owner)
		sets[name] = n.putInto(sets[name])
	}
	for _, name := range slices.SortedFunc(maps.Keys(sets), compare) {
		z.nodes = append(z.nodes, &node{name, sets[name]})
	}

	steps = slices.Concat(steps, b.dropNotes(notesOrigin(origin, true)), b.dropNotes(notesOrigin(origin, false)))
	if len(z.nodes) == 0 {
		return steps
	}
	if head != nil {
		head.Labels[hasNotes] = "yes"
	}
	return append(steps, z)
}
