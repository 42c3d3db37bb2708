package zones

import (
	"fmt"
	"slices"
	"strings"

	"leeward/steering"
)

// apply applies the result of reading a zone.
func (s *Store) apply(sc scan, f zoneFile, r *readResult) []Outcome {
	st := s.state(f.id)
	if r.restoreErr != nil {
		lost := r.restoreErr.Error()
		if r.restored == nil {
			lost += ": using only the zone file, with its serial and without earlier versions"
		}
		s.config.Log.Warn(lost, "zone", f.id.origin.Bare())
	}
	if st.zone == nil && r.restored != nil {
		st.restore(r.restored, s.config.Now())
		if r.restoreErr != nil {
			st.saved = nil
		}
	}
	if r.err != nil {
		return st.refuse(sc, f, r)
	}
	st.missing, st.rejected, st.reread, st.file, st.inputs = false, false, false, f.file, r.inputs
	st.setErr(nil)
	if r.next != nil && !r.next.isFrom(r.content) {
		st.zone = r.next
		st.hold(r.content.records)
		return []Outcome{st.outcome(Held)}
	}
	if r.next == nil { // only a comment changed, or an error was undone
		st.setWarnings(r.warnings)
		return []Outcome{st.outcome(Unchanged)}
	}
	before := st.zone
	st.zone, st.loaded = r.next, r.at
	warnings := r.warnings
	if r.serialWarning != "" {
		warnings = append([]Warning{{File: f.file, Text: r.serialWarning}}, warnings...)
	}
	st.setWarnings(warnings)
	o := st.outcome(Loaded)
	o.setChangedNames(before, st.zone)
	return []Outcome{o}
}

// maxNames is the maximum number of changed names that an Outcome lists. If there are more, it lists none.
const maxNames = 8

// setChangedNames sets Touched and Names: the names that differ between two versions.
func (o *Outcome) setChangedNames(before, after *Zone) {
	history := after.History()
	if before == nil || before.content == after.content || len(history) == 0 {
		return
	}
	names := map[Name]bool{}
	c := history[len(history)-1]
	for _, list := range [][]Record{c.Removed, c.Added} {
		for _, r := range list {
			names[r.Owner.Lower()] = true
		}
	}
	if len(names) == 0 { // only the SOA changed
		names[after.origin] = true
	}
	if o.Touched = len(names); o.Touched > maxNames {
		return
	}
	for n := range names {
		o.Names = append(o.Names, n.relative(after.origin))
	}
	slices.Sort(o.Names)
}

// refuse stores an error, and keeps the version in service. It reports a known error again only if an operator requested the scan.
func (st *state) refuse(sc scan, f zoneFile, r *readResult) []Outcome {
	known := !sc.requested && !st.missing && st.err() != nil && st.err().Error() == r.err.Error()
	st.missing, st.file = false, f.file
	if !r.unchanged {
		st.setErr(r.err)
		st.reread = r.interrupted || r.unfinished
		if !r.unfinished {
			st.inputs, st.rejected = r.inputs, r.rejected
		}
	}
	switch {
	case known:
		return nil
	case r.unfinished:
		return []Outcome{st.outcome(Held)}
	}
	return []Outcome{st.outcome(Failed)}
}

// handleMissing handles zones whose files are missing. If keep is true, their directory cannot be read, and the files may still exist.
func (s *Store) handleMissing(sc scan, there []zoneFile, keep bool) []Outcome {
	var lost []*state
	var outcomes []Outcome
	served := 0
	for _, st := range s.states {
		if st.zone != nil {
			served++
		}
		switch {
		case st.id.isIn(there), st.id.path == s.config.Directory && st.id.origin == "":
		case st.zone == nil: // it was never in service
			delete(s.states, st.id)
			outcomes = append(outcomes, Outcome{Origin: st.id.origin, File: st.file, Action: Dropped, Err: st.goneError()})
		default:
			lost = append(lost, st)
		}
	}
	slices.SortFunc(lost, compareStates)
	many := served > 1 && 2*len(lost) > served
	for _, st := range lost {
		outcomes = append(outcomes, s.dropOrKeep(st, sc, missingFiles{len(lost), served, keep, many && !sc.force})...)
	}
	return outcomes
}

// missingFiles has the number of zones in service, the number of those without a file, and the reasons to keep them.
type missingFiles struct {
	missing, served  int
	unreadable, many bool
}

// dropOrKeep drops a zone whose file is missing, or stores why the zone stays.
func (s *Store) dropOrKeep(st *state, sc scan, l missingFiles) []Outcome {
	known := st.missing && !sc.requested
	st.missing = true
	why := st.goneError()
	switch {
	case known:
		return nil
	case l.unreadable:
		st.setErr(fmt.Errorf("%w, and its directory cannot be read: the last version stays in service", why))
	case sc.requested && !sc.firstScan && l.many:
		st.setErr(fmt.Errorf("%w (%d of %d zone files are missing): the last version stays in service (reload with --force to drop them)",
			why, l.missing, l.served))
	case sc.requested && !sc.firstScan:
		s.drop(st)
		return []Outcome{{Origin: st.id.origin, File: st.file, Action: Dropped, Err: why}}
	default:
		st.setErr(fmt.Errorf("%w: the last version stays in service; restore the file, or reload to drop the zone", why))
	}
	return []Outcome{st.outcome(Kept)}
}

// goneError returns the error for a missing file.
func (st *state) goneError() error {
	if st.id.origin == "" {
		return fmt.Errorf("%s is gone", st.file)
	}
	return fmt.Errorf("zone %s: %s is gone", st.id.origin.Bare(), st.file)
}

func (st *state) outcome(action Action) Outcome {
	o := Outcome{Origin: st.id.origin, File: st.file, Action: action, Err: st.err()}
	if o.Err == nil {
		o.Warnings = st.problems.allWarnings()
	}
	if st.zone != nil {
		o.Serial, o.Records = st.zone.Serial(), st.zone.Records()
	}
	return o
}

// checkPolicies sets an error if a policy in service does not fit a new network. The file of the zone stays valid, because the mistake
// may be in the network.
func (st *state) checkPolicies(n *steering.Network) {
	if st.err() != nil && !st.badPolicy {
		return
	}
	_, errs := parsePolicies(st.zone.content.sets(), n)
	st.badPolicy = len(errs) > 0
	st.setErr(nil)
	if st.badPolicy {
		st.setErr(fmt.Errorf("zone %s: %s: %w: until this is fixed, clients of these names get the nearest colo",
			st.id.origin.Bare(), errs[0].set.Owner.relative(st.id.origin), errs[0].err))
	}
}

// logOutcome logs an outcome of a scan that nobody requested.
func (s *Store) logOutcome(o Outcome) {
	s.logProblems(o)
	if o.Err == nil {
		s.logChange(o)
	}
}

// logChange logs a version that went into service.
func (s *Store) logChange(o Outcome) {
	attrs := []any{"serial", o.Serial, "records", o.Records}
	if o.Touched > 0 {
		attrs = append(attrs, "changed", o.Touched)
	}
	if len(o.Names) > 0 {
		attrs = append(attrs, "names", strings.Join(o.Names, ", "))
	}
	s.config.Log.Info(fmt.Sprintf("zone %s: %s", o.Origin.Bare(), o.Action), attrs...)
}

// logProblems logs the errors and warnings of an outcome.
func (s *Store) logProblems(o Outcome) {
	if o.Origin == "" && o.Err != nil { // a file or directory that names no zone
		s.config.Log.Error(o.Err.Error())
		return
	}
	for _, w := range o.Warnings {
		s.config.Log.Warn(w.String(), "zone", o.Origin.Bare())
	}
	switch {
	case o.Err == nil:
	case o.Action == Dropped:
		s.config.Log.Warn(o.Err.Error()+": no longer served", "zone", o.Origin.Bare())
	case o.Serial == 0 && o.Records == 0:
		s.config.Log.Error(o.Err.Error(), "zone", o.Origin.Bare(), "serving", "nothing")
	default:
		s.config.Log.Error(o.Err.Error(), "zone", o.Origin.Bare(), "serving", o.Serial)
	}
}
