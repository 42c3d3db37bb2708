package control

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"leeward/cluster"
	"leeward/cmd/leeward/internal/api"
	"leeward/internal/util"
)

// dynamicProblems reports why dynamic updates fail, or soon may, and which zones hide dynamic records.
//
//	this node                              finding
//	does not store updates                 the reason
//	has left its cluster                   updates fail; the nodes that have the log
//	reaches no majority of voting nodes    updates fail; the missing nodes
//	does not reach some voting nodes       the missing nodes
//	hears nodes without dynamic records    which
//	hides dynamic records                  how many, for each zone
//	has records of a zone in signed        they are not served, and secondaries may miss edits
//
// The map signed has the zones that are signed in their files, with the number that updates had added to the serial.
func dynamicProblems(f *api.Findings, st api.Status, directory string, signed map[string]uint32) {
	if d := st.Dynamic; d != nil {
		voterProblems(f, d, st, filepath.Join(directory, "dynamic"))
		for _, m := range st.Members {
			if d.Majority && m.State == string(cluster.Alive) && !slices.Contains(d.Members, m.Name) {
				f.Warn("node %s does not serve the dynamic records", m.Name).Do("set the same cluster.voters on %s, or upgrade it", m.Name)
			}
		}
	}
	shown := 0
	for _, z := range st.Zones {
		if z.Dynamic == 0 || shown >= mostLines {
			continue
		}
		zone := strings.TrimSuffix(z.Origin, ".")
		if added, is := signed[z.Origin]; is {
			shown++
			f.Warn("zone %s is signed in its file: its %d dynamic records are not served, and its serial lacks the %d that updates had added, so secondaries may keep the old version",
				zone, z.Dynamic, added).Do("raise the serial in the file by more than %d, sign it, then: leeward zone remove-records %s --below", added, zone)
		} else if z.Hidden > 0 {
			shown++
			f.Warn("zone %s: %d of its %d dynamic records are not served, because their target has no address, its file has other records there, or they are errors (see the log)", zone, z.Hidden, z.Dynamic).
				Do("add the address, correct the file, or remove them; to see them: leeward zone records %s", zone)
		}
	}
}

// joiningTime is how long a node needs after its start to reach the voting nodes.
const joiningTime = 3 * time.Second

func voterProblems(f *api.Findings, d *api.Dynamic, st api.Status, directory string) {
	members, joining := st.Members, time.Since(st.Started) < joiningTime
	var missing []string
	living := 0
	for _, v := range d.Voters {
		alive := slices.ContainsFunc(members, func(m api.Member) bool { return m.Name == v.Name && m.State == string(cluster.Alive) })
		if v.Problem == "" || joining && alive && v.Heard == nil {
			continue
		}
		text := v.Name
		if v.Heard != nil {
			text += ", heard at " + util.Clock(*v.Heard, time.Now())
		}
		missing = append(missing, fmt.Sprintf("%s (%s)", text, v.Problem))
		if alive {
			living++
		}
	}
	count, needed := fmt.Sprintf("%d of %d voting nodes", len(d.Voters)-len(missing), len(d.Voters)), len(d.Voters)/2+1
	var found api.Added
	switch {
	case d.Problem != "":
		f.Warn("dynamic updates to this node fail: %s", d.Problem).Do("%s", repair(d, directory))
		return
	case !d.Majority && len(missing) == 0 && len(members) < 2 && len(d.Members) > 1:
		f.Warn("dynamic updates fail: this node has no cluster now, but its log needs most of %s", strings.Join(d.Members, ", ")).
			Do("if the others are gone for good: leeward recover")
		return
	case !d.Majority && len(missing) == 0:
		f.Warn("dynamic updates wait until the voting nodes have chosen a leader").
			Do("if this lasts for a minute: leeward recover")
		return
	case !d.Majority:
		found = f.Warn("dynamic updates fail: only %s are connected, and %d are needed; missing: %s", count, needed, firstOf(missing))
	case len(missing) > 0 && len(d.Voters)-len(missing) < needed:
		found = f.Warn("%s takes dynamic updates in place of the voting nodes; missing: %s", d.Leader, firstOf(missing))
	case len(missing) > 0:
		found = f.Warn("only %s are connected, and dynamic updates need %d; missing: %s", count, needed, firstOf(missing))
	default:
		return
	}
	switch {
	case living < len(missing) && !d.Majority:
		found.Do("start the missing voting nodes; to take changes here without them: leeward recover")
	case living < len(missing):
		found.Do("start the missing voting nodes, or replace them in cluster.voters on all nodes")
	case !strings.Contains(strings.Join(missing, ""), "another log"): // that problem says what to do
		found.Do("run the same release with the same cluster.voters on all nodes")
	}
}

// repair says what to do if a node does not store updates.
//
//	the problem                     advice
//	waits for a majority            start the others, or recover the log if they have lost it
//	waits for other voting nodes    configure and start them
//	cannot write                    make the directory writable
//	damaged log                     remove it: the node gets it from the others, or begins a new one with the records that it serves
//	any other                       none: the problem says it
func repair(d *api.Dynamic, directory string) string {
	is := func(texts ...string) bool {
		return slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(d.Problem, text) })
	}
	switch {
	case is("no majority"):
		return "start all voting nodes; if most have lost their disks, run leeward recover on the one that has the log"
	case strings.HasPrefix(d.Problem, "waiting") && len(d.Voters) == 1:
		return fmt.Sprintf("start %s, with the same cluster.voters", d.Voters[0].Name)
	case strings.HasPrefix(d.Problem, "waiting"):
		return "start all voting nodes, with the same cluster.voters on all nodes; until all are installed, list only one"
	case is("no space left", "permission denied", "read-only"):
		return fmt.Sprintf("make %s writable, with free space", directory)
	case is("damaged", "invalid database", "checksum error", "log not found", "failed to load any existing snapshots"):
		return fmt.Sprintf("stop this node, remove %s, and start it again: no records are lost", filepath.Join(directory, "log"))
	}
	return ""
}
