package dynamic

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"leeward/internal/util"
	"leeward/zones"
	"leeward/zones/update"
)

// lostPrefix begins the names of the files with changes that were lost.
const lostPrefix = "lost-"

const lostHeading = `; Node %s has given up its log of dynamic records at %s, for the log of another node.
; Each paragraph shows what this node had, and what replaces it. Leeward never reads this file.
`

// keepLost writes the changes that only lost has to a new file. See describeLost.
func (c *reconciler) keepLost(lost, won, common *update.State) error {
	text := describeLost(c.Server(), lost, won, common)
	if text == "" {
		return nil
	}

	now := time.Now().UTC()
	path := c.path(lostPrefix + now.Format("20060102-150405.000") + ".txt")
	text = fmt.Sprintf(lostHeading, c.Node, now.Format(time.RFC3339)) + text
	if err := util.WriteFile(path, []byte(text)); err != nil {
		return err
	}
	c.Logger.Warn("changes of dynamic records were lost in a recovery", "file", path)
	return util.Sync(c.Directory)
}

// lostFiles returns the paths of the files that keepLost has written, oldest first.
func (c *reconciler) lostFiles() (paths []string) {
	entries, _ := os.ReadDir(c.Directory) // the log reports a directory that cannot be read
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), lostPrefix) && strings.HasSuffix(e.Name(), ".txt") {
			paths = append(paths, c.path(e.Name()))
		}
	}
	return paths
}

// describeLost returns a paragraph for each thing that differs between lost and won. If common is known, which is the
// state from which won has continued, it leaves out what only won has changed.
func describeLost(server update.Server, lost, won, common *update.State) string {
	// A zone that only one side has moved into the log, and perhaps deleted there, is compared with its file.
	moved := slices.AppendSeq(slices.Collect(maps.Keys(lost.Homes())), maps.Keys(won.Homes()))
	inFile := func(s *update.State, z zones.Name) bool { return s.Head(z) == nil && s.Home(z).Deleted.IsZero() }
	moved = slices.DeleteFunc(moved, func(z zones.Name) bool { return inFile(lost, z) == inFile(won, z) })

	had, has := linesOf(server, lost, moved), linesOf(server, won, moved)
	before := has
	if common != nil {
		before = linesOf(server, common, moved)
	}
	subjects := slices.AppendSeq(slices.Collect(maps.Keys(had)), maps.Keys(has))
	slices.Sort(subjects)

	var text strings.Builder
	for _, subject := range slices.Compact(subjects) {
		if slices.Equal(had[subject], has[subject]) || slices.Equal(had[subject], before[subject]) {
			continue
		}

		paragraph := func(lines []string, prefix, none string) {
			if len(lines) == 0 {
				lines = []string{none}
			}
			for _, line := range lines {
				fmt.Fprintln(&text, prefix+util.Printable(line, ""))
			}
		}
		paragraph([]string{subject}, "\n; ", "")
		paragraph(had[subject], "", "; this node had none")
		paragraph(has[subject], "; now: ", "none")
	}
	return text.String()
}

// linesOf returns the content of a state as sorted lines of a zone file, for each RRset, note and token. It adds
// the files of some zones, unless these are in the log.
func linesOf(server update.Server, s *update.State, files []zones.Name) map[string][]string {
	lines := map[string][]string{}
	add := func(subject, line string) { lines[subject] = append(lines[subject], line) }
	ofSet := func(origin, owner zones.Name, typ uint16) string {
		return fmt.Sprintf("zone %s: %s %s", origin.Bare(), owner, zones.TypeName(typ))
	}

	heads := new(update.Heads).AddTo(zones.NewSet(), s, server.Network)
	for origin := range s.Zones() {
		records := slices.Collect(s.Records(origin))
		if head := s.Head(origin); head != nil {
			add("zone "+origin.Bare(), fmt.Sprintf("; a zone without a file; signed: %t", head.Signed))
			records = slices.AppendSeq(records, heads.Zone(origin).All())
		}
		for _, r := range records {
			add(ofSet(origin, r.Owner, r.Type), r.String())
		}

		for n := range s.Notes(origin, "") {
			if kind := noteKinds[n.Kind]; kind != "" {
				add(ofSet(origin, n.Owner, n.Type), fmt.Sprintf("; %s: %q", kind, n.Texts))
			}
		}
	}

	for _, origin := range files {
		if file := s.File(server.Files, origin); file != nil && file.Unready() == "" && s.Head(origin) == nil {
			for r := range file.All() {
				add(ofSet(origin, r.Owner.Lower(), r.Type), r.String())
			}
		}
	}

	for t := range s.Tokens() {
		const format = "; created at %s for the zones %s and the names %s"
		add("token "+t.Name, fmt.Sprintf(format, t.Created.UTC().Format(time.RFC3339), t.Zones, t.Names))
	}

	for subject, list := range lines {
		slices.Sort(list)
		lines[subject] = slices.Compact(list)
	}
	return lines
}

// noteKinds names the notes that people have written.
var noteKinds = map[update.NoteKind]string{update.Comments: "comments", update.Disabled: "disabled records"}
