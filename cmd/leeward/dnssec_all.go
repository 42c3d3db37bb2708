package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"leeward/cmd/leeward/internal/admin"
	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/serving/dnssec"
	"leeward/internal/util"
)

// zoneOrAll accepts one zone, or none with --all.
func zoneOrAll(all *bool) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		switch {
		case !*all && len(args) == 0:
			return usageError{fmt.Errorf("name a zone, or use --all (see: %s --help)", cmd.CommandPath())}
		case !*all:
			return argCount(1, 1)(cmd, args)
		case len(args) > 0:
			return usageError{fmt.Errorf("name a zone or use --all, not both (see: %s --help)", cmd.CommandPath())}
		}
		return nil
	}
}

// isChanging reports whether a zone is on the way to another key.
func isChanging(z api.SignedZoneMembers) bool {
	return z.Stage != "" && z.Stage != string(dnssec.Stable) && !isUnsigning(z.Stage)
}

// choose returns the zones that take a step with --all. Zones finish at different times, so the finished ones must not
// begin again while the operator repeats the command for the others.
//
//	command           zones
//	roll              those whose key is changing or from an old secret; if there are none, all signed ones
//	roll --abort      those whose key is changing
//	unsign            those that are not unsigned yet
//	unsign --abort    those that are unsigned, or about to be
func (r *keyRoll) choose(all []api.SignedZoneMembers) []api.SignedZoneMembers {
	isStable := func(z api.SignedZoneMembers) bool { return z.Stage == string(dnssec.Stable) }
	wanted := func(z api.SignedZoneMembers) bool { return isChanging(z) || isStable(z) && z.OldSecret }
	switch {
	case r.unsign && r.abort:
		wanted = func(z api.SignedZoneMembers) bool { return isUnsigning(z.Stage) }
	case r.unsign:
		wanted = func(z api.SignedZoneMembers) bool { return z.Stage != "" && z.Stage != string(dnssec.Unsigned) }
	case r.abort:
		wanted = isChanging
	case !slices.ContainsFunc(all, wanted):
		wanted = isStable
	}
	return slices.DeleteFunc(all, func(z api.SignedZoneMembers) bool { return !wanted(z) })
}

// runAll takes one step for each zone that is ready for it.
func (r *keyRoll) runAll(cmd *cobra.Command, client *admin.Client, parent *parents) error {
	list, err := client.ComparedZones()
	if err != nil {
		return err
	}
	if len(list) == 0 {
		return &api.Refusal{Reason: "no zone is signed"}
	}
	if list = r.choose(list); len(list) == 0 {
		return &api.Refusal{Reason: "no zone can take this step (see: leeward dnssec status)"}
	}

	results, ttls := make([]api.KeyStepResult, len(list)), make([]uint32, len(list))
	concurrently(len(list), func(i int) {
		var err error
		results[i].SignedZone = list[i].SignedZone
		if ttls[i], err = r.checkStep(cmd.Context(), list[i], parent); err != nil {
			results[i].Refused = err.Error()
		}
	})

	order := api.KeyRollsRequest{Action: r.action(), Back: r.abort, Force: r.force, By: userName()}
	choice := func(i int) (ttl uint32, take bool) { return ttls[i], results[i].Refused == "" }
	if err = takeSteps(client, order, results, choice); err != nil {
		return err
	}

	if r.at.json {
		err = printJSON(cmd.OutOrStdout(), results)
	} else {
		r.printStages(newScreen(cmd.OutOrStdout()), results)
	}
	warnOfSilent(newScreen(cmd.ErrOrStderr()), list...)
	if err != nil {
		return err
	}
	return reportRefused(newScreen(cmd.ErrOrStderr()), results)
}

// takeSteps sends an order for some of the zones, and replaces these by the results. For each zone, choice returns the
// TTL of its DS, and whether it takes the step.
func takeSteps(client *admin.Client, order api.KeyRollsRequest, zones []api.KeyStepResult,
	choice func(int) (uint32, bool)) error {
	var chosen []int
	for i, z := range zones {
		if ttl, take := choice(i); take {
			chosen = append(chosen, i)
			order.Zones = append(order.Zones, api.KeyStep{Zone: z.Zone, Steps: z.Steps, ParentTTL: ttl})
		}
	}
	if len(chosen) == 0 {
		return nil
	}

	results, err := client.RollKeys(order)
	for i, result := range results[:min(len(results), len(chosen))] {
		zones[chosen[i]] = result
	}
	return err
}

// printStages prints how many zones have reached each stage, and what to do next.
func (r *keyRoll) printStages(out *screen, results []api.KeyStepResult) {
	again := "run again: leeward dnssec " + r.action() + " --all"
	if r.abort {
		again += " --abort"
	}
	const setDS = "at the registrars, replace the DS records by those of: leeward dnssec ds --all"
	for _, row := range []struct {
		stage    dnssec.Stage
		text, do string
	}{
		{dnssec.Published, "the next key is published, and the present one signs", ""},
		{dnssec.Switched, "the new key signs now", setDS},
		{dnssec.Confirmed, "the new DS is confirmed", ""},
		{dnssec.Stable, "signed with one key; no step is left", ""},
		{dnssec.Leaving, "the parent zone is asked to remove the DS", "remove the DS records at the registrars"},
		{dnssec.Removed, "the parent zone has no DS any more, but resolvers may still have it", ""},
		{dnssec.Unsigned, "unsigned now", ""},
	} {
		count, ready := 0, time.Time{}
		for _, z := range results {
			if z.Refused == "" && z.Stage == string(row.stage) {
				if count++; z.Ready != nil && z.Ready.After(ready) {
					ready = *z.Ready
				}
			}
		}
		if count == 0 {
			continue
		}

		out.item("", util.Plural(count, "zone")+": "+row.text, normal)
		if r.abort && row.stage == dnssec.Published && ready.IsZero() {
			row.do = setDS
		}
		switch {
		case row.stage == dnssec.Stable, row.stage == dnssec.Unsigned:
		case row.do != "":
			out.item("- ", row.do, normal)
			shared := func(z api.KeyStepResult) bool { return secondProvider(z.Keys) }
			if row.do == setDS && slices.ContainsFunc(results, shared) {
				out.item("- ", "keep the DS records of other providers", normal)
			}
			out.item("- ", "when the parent zones have changed, "+again, normal)
		default:
			out.item("- ", fmt.Sprintf("after %s, %s", ready.UTC().Format(time.DateTime+" UTC"), again), normal)
		}
	}
}

// maxListed is the number of zones up to which a command with --all says what is wrong with each.
const maxListed = 10

// reportRefused prints the zones that were refused. If there are any, it returns errBad.
func reportRefused(out *screen, results []api.KeyStepResult) error {
	refused := slices.DeleteFunc(slices.Clone(results), func(z api.KeyStepResult) bool { return z.Refused == "" })
	if len(refused) == 0 {
		return nil
	}

	out.item("leeward: ", fmt.Sprintf("refused for %d of %s", len(refused), util.Plural(len(results), "zone")), normal)
	for _, z := range refused[:min(len(refused), maxListed)] {
		fmt.Fprintf(out, "! %s: %s\n", bareName(z.Zone), z.Refused)
	}
	if len(refused) > maxListed {
		out.item("! ", fmt.Sprintf("and %d more", len(refused)-maxListed), normal)
	}
	return errBad
}

// warnOfSilent names the servers of which it is unknown whether they apply a step.
func warnOfSilent(out *screen, list ...api.SignedZoneMembers) {
	warned := map[string]bool{}
	for _, z := range list {
		for _, m := range slices.Concat(z.Members, z.Secondaries) {
			if m.State != api.SigningUnknown || warned[m.Name] || len(warned) >= maxListed {
				continue
			}
			warned[m.Name] = true
			text := m.Name + " could not be asked for its keys: make sure that it applies this step before the next"
			if m.Lost {
				text = m.Name + " is lost, and misses this step: " +
					"if it still answers queries anywhere, stop it before the next step"
			}
			out.item("! ", text, yellow)
		}
	}
}

// printAllDS pins the keys of all zones whose DS is safe to publish, and prints these.
func printAllDS(cmd *cobra.Command, client *admin.Client, force, asJSON bool) error {
	list, err := client.ComparedZones()
	if err != nil {
		return err
	}
	list = slices.DeleteFunc(list, func(z api.SignedZoneMembers) bool { return isUnsigning(z.Stage) })
	if len(list) == 0 {
		return &api.Refusal{Reason: "no zone is signed"}
	}

	results := make([]api.KeyStepResult, len(list))
	for i, z := range list {
		results[i].SignedZone = z.SignedZone
		if err := checkDS(z, force); err != nil {
			results[i].Refused = err.Error()
		} else if wrong := problemMembers(z.Members); len(wrong) > 0 && !force {
			results[i].Refused = memberError(wrong[0]).Error()
		}
	}
	err = takeSteps(client, api.KeyRollsRequest{Action: api.ActionPin, Force: force, By: userName()}, results,
		func(i int) (uint32, bool) { return 0, results[i].Refused == "" && needsPin(list[i]) })
	if err != nil {
		return err
	}

	keys := []api.SigningKey{}
	warned := 0
	for i, z := range results {
		if z.Refused == "" {
			if warned < maxListed && !z.Pinned && slices.ContainsFunc(list[i].Members, signsOtherwise) {
				warned++
				newScreen(cmd.ErrOrStderr()).item("! ", bareName(z.Zone)+" is not pinned: nodes differ", yellow)
			}
			if warned < maxListed && (len(z.Flaws) > 0 || secondProvider(z.Keys)) {
				warned++
				warnOfDS(cmd.ErrOrStderr(), z.SignedZone)
			}
			keys = append(keys, parentKeys(z.Keys)...)
		}
	}
	if err := printDS(cmd, keys, asJSON); err != nil {
		return err
	}
	return reportRefused(newScreen(cmd.ErrOrStderr()), results)
}

// printAllStatus checks all signed zones as leeward dnssec status ZONE does, and prints those of which something is
// wrong.
func printAllStatus(cmd *cobra.Command, client *admin.Client, parent *parents, asJSON bool) error {
	list, err := client.ComparedZones()
	if err != nil {
		return err
	}
	all := make([]api.SigningStatus, len(list))
	concurrently(len(list), func(i int) { all[i] = signingStatus(cmd.Context(), list[i], parent) })
	if asJSON {
		return printJSON(cmd.OutOrStdout(), all)
	}

	out, wrong, withDS, unasked, changing := newScreen(cmd.OutOrStdout()), 0, 0, 0, 0
	for _, z := range all {
		if isChanging(z.SignedZoneMembers) {
			changing++
		}
		if api.Wrong(z.Findings) {
			wrong++
			out.item("! ", bareName(z.Zone)+": "+z.Findings[0].Text, yellow)
		}
		withDS += min(len(z.Parent.DS), 1)
		unasked += min(len(z.Parent.Problem), 1)
	}

	if wrong == 0 && unasked == 0 {
		out.item("", "OK: no problems in "+util.Plural(len(all), "zone"), green)
	} else if wrong > 0 {
		out.item("", fmt.Sprintf("problems in %d of %s (see: leeward dnssec status ZONE)",
			wrong, util.Plural(len(all), "zone")), normal)
	}
	out.item("", fmt.Sprintf("with a DS: %d, without: %d, parent zone could not be asked: %d",
		withDS, len(all)-withDS-unasked, unasked), normal)
	if changing > 0 {
		out.item("", "the key is changing in "+util.Plural(changing, "zone")+" (to go on: leeward dnssec roll --all)", normal)
	}
	return nil
}
