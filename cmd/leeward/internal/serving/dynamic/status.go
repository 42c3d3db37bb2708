package dynamic

import (
	"fmt"
	"iter"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"leeward/cmd/leeward/internal/api"
	"leeward/internal/util"
	"leeward/zones"
)

// Lacking returns why the answers of this node lack the dynamic records, or "" if they have them. It works for a nil pointer, too.
func (r *Records) Lacking() string {
	if r == nil || !r.shown.Load().missing {
		return ""
	}
	if names, _ := r.awaited.Load().(string); names != "" {
		return "it has no copy of the dynamic records, and waits for " + names
	}
	return "it has no copy of the dynamic records yet"
}

// Status tells whether updates are possible. Without dynamic records, it returns nil.
func (r *Records) Status() *api.Dynamic {
	if r.idle() {
		return nil
	}
	log := r.log.Status()
	st := &api.Dynamic{Batches: r.served.Load().number, Majority: log.Majority, Leader: log.Leader, Problem: log.Problem, Voters: []api.Voter{},
		Members: slices.AppendSeq([]string{}, maps.Keys(log.Members))}
	slices.Sort(st.Members)
	for _, v := range log.Voters {
		shown := api.Voter{Name: v.Name, Problem: v.Problem}
		if log.Majority && shown.Problem == "" && !log.Members[v.Name] {
			shown.Problem = "it has no vote yet"
		}
		if !v.Contact.IsZero() {
			heard := v.Contact.UTC().Truncate(time.Second)
			shown.Heard = &heard
		}
		st.Voters = append(st.Voters, shown)
	}
	return st
}

// MayLackZones reports whether zones without a file may have been created while this node was away.
func (r *Records) MayLackZones() bool {
	return r.Incomplete() || !r.current.Load() && hasZones(r.State())
}

// Problems reports changes that were lost, nodes with another log, and dynamic policies that have no effect. It works
// for a nil pointer, too.
func (r *Records) Problems(f *api.Findings, gossipPort uint16) {
	if r == nil {
		return
	}
	r.reconciler.problems(f)
	if names, _ := r.awaited.Load().(string); names != "" && r.served.Load().missing {
		f.Warn("names and types that are not in the zone files get SERVFAIL until this node hears from %s", names).
			Do("start %s, and open port %d (UDP and TCP) between the nodes. Only in a new cluster: leeward recover --new",
				names, gossipPort)
	}

	if r.faults.Load() == nil {
		return
	}
	faults := maps.Collect(r.faults.Load().(iter.Seq2[zones.Name, string]))
	if list := slices.Sorted(maps.Values(faults)); len(list) > 0 {
		f.Warn("%s", util.FirstFew(list, 3, "; ")).Do("correct the policy, in the console or with the program that wrote it")
	}
}

// idle reports whether the log does not run, because nothing has needed it yet. It works for a nil pointer, too.
func (r *Records) idle() bool {
	if r == nil {
		return true
	}
	select {
	case <-r.wanted:
		return false
	default:
		return true
	}
}

// demandedName is the file that says that a request has started the log. Without it, a node whose saved records were lost
// would not look into its log.
const demandedName = "demanded"

func wasDemanded(directory string) bool {
	_, err := os.Stat(filepath.Join(directory, demandedName))
	return err == nil
}

// demand starts the log, unless it runs already.
func (r *Records) demand() error {
	if !r.idle() {
		return nil
	}
	err := r.file.flush()
	if err == nil {
		err = os.WriteFile(filepath.Join(r.Directory, demandedName), nil, 0o600)
	}
	if err != nil {
		return fmt.Errorf("cannot store dynamic records: %w", err)
	}
	r.want()
	return nil
}
