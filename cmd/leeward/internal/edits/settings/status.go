package settings

import (
	"fmt"
	"strings"
	"time"

	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/edits/rollout"
	"leeward/internal/util"
)

// Newest returns the settings that are pending, or else those in force.
func (k *Keeper) Newest() *Settings {
	if p := k.pending.Load(); p != nil {
		return p.next
	}
	return k.InForce()
}

// Fate returns the fate of the newest valid settings.
func (k *Keeper) Fate() rollout.Fate {
	if p := k.pending.Load(); p != nil {
		return p.Fate
	}
	return rollout.Served
}

// Trying reports whether new settings are pending or, on the canary, being tried.
func (k *Keeper) Trying() bool { return k.pending.Load() != nil || !k.isProven(time.Now()) }

// Result returns when a configuration was last accepted, and why the newest one was refused. It returns nil if it was not.
func (k *Keeper) Result() (time.Time, *Refusal) {
	return time.Unix(k.appliedAt.Load(), 0), k.refused.Load()
}

// noteResult records whether the newest configuration was accepted.
func (k *Keeper) noteResult(err error) {
	if err == nil {
		k.refused.Store(nil)
		return
	}

	since, before := k.Result()
	r := &Refusal{Err: err, Since: since}
	if before != nil {
		r.Start, r.Gone = before.Start, before.Gone
	}
	k.refused.Store(r)
}

func (k *Keeper) logRefusal(err error) {
	if err != nil {
		k.Logger.Error("the configuration stays as it was", "error", err)
	}
}

// words says when pending settings are applied.
func (p *pending) words() string {
	if p.Fate == rollout.Withdrawn {
		return "valid, but withdrawn, because " + p.Reason
	}
	return "valid, applied at " + util.Clock(p.Until, time.Now())
}

// Outdated reports whether the files have a configuration that the node will not run until an operator acts.
func (k *Keeper) Outdated() bool {
	return k.Newest().Config.Source.Edited() != "" || k.Fate() == rollout.Withdrawn ||
		len(needRestart(k.Config, k.InForce().Config)) > 0 || k.LostKey()
}

// FileProblems reports if the configuration file was refused, needs a reload or a restart, or cannot be saved. It shows
// only the first error in the file, because leeward check shows all.
func (k *Keeper) FileProblems(f *api.Findings) {
	if r := k.refused.Load(); r != nil {
		first, rest, _ := strings.Cut(r.Err.Error(), "\n")
		if rest != "" {
			first += fmt.Sprintf(" (%d more: leeward check)", 1+strings.Count(rest, "\n"))
		}
		text := "edit not loaded, the configuration of %s is still in use: %s"
		if r.Start {
			text = "THE CONFIGURATION IS REFUSED, and the last good one, of %s, is in use instead: %s"
		}
		f.Warn(text, util.Clock(r.Since, time.Now()), first).
			Do("correct %s, then: leeward reload --config-too", k.Config.Source.File)
		if len(r.Gone) > 0 {
			f.Warn("not valid until the configuration is corrected: %s", strings.Join(r.Gone, "; "))
		}
	} else if file := k.Newest().Config.Source.Edited(); file != "" {
		f.Warn("the configuration has changed, but is not in use: %s", file).Do("leeward reload --config-too")
	} else if parts := needRestart(k.Config, k.InForce().Config); len(parts) > 0 {
		f.Warn("parts of the configuration need a restart: %s", strings.Join(parts, ", ")).
			Do("restart this node: systemctl restart leeward")
	}

	if k.LostKey() {
		f.Warn("cluster.key_file no longer has the gossip key in use: a restart would cut this node off").
			Do("restore the file and use leeward keys rotate, or restart all nodes with the new key")
	}
	if why, _ := k.unsavable.Load().(string); why != "" && k.FallBack {
		f.Warn("cannot save all of the configuration for a start with --last-good: %s", strings.ReplaceAll(why, "\n", "; ")).
			Do("make %s writable, with free space", k.state)
	}
}

// PendingProblems reports settings that are not in force, although they are valid.
func (k *Keeper) PendingProblems(f *api.Findings) {
	p := k.pending.Load()
	if p == nil {
		return
	}

	what := "the new configuration"
	if p.next.Config == k.InForce().Config {
		what = "a changed file of steering.geo"
	}
	if p.Fate == rollout.Withdrawn {
		f.Warn("%s is %s", what, p.words()).Do("correct it, or accept it on each node: leeward reload --now")
		return
	}
	f.Note("%s is %s. To apply it now: leeward reload --now", what, p.words())
}
