package main

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"leeward/cmd/leeward/internal/admin"
	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/output"
	"leeward/cmd/leeward/internal/tools/signed"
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

// runAll takes one step for each zone that is ready for it.
func (r *keyRoll) runAll(cmd *cobra.Command, client *admin.Client, parent *signed.Parents) error {
	list, err := client.ComparedZones()
	if err != nil {
		return err
	}
	if len(list) == 0 {
		return &api.Refusal{Reason: "no zone is signed"}
	}
	if list = r.Choose(list); len(list) == 0 {
		return &api.Refusal{Reason: "no zone can take this step (see: leeward dnssec status)"}
	}

	results, ttls := make([]api.KeyStepResult, len(list)), make([]uint32, len(list))
	signed.Concurrently(len(list), func(i int) {
		var err error
		results[i].SignedZone = list[i].SignedZone
		if ttls[i], err = r.Check(cmd.Context(), list[i], parent); err != nil {
			results[i].Refused = err.Error()
		}
	})

	order := api.KeyRollsRequest{Action: r.Action(), Back: r.Abort, Force: r.Force, By: userName()}
	choice := func(i int) (ttl uint32, take bool) { return ttls[i], results[i].Refused == "" }
	if err = signed.TakeSteps(client, order, results, choice); err != nil {
		return err
	}

	if r.at.json {
		err = output.JSON(cmd.OutOrStdout(), results)
	} else {
		r.PrintStages(output.NewScreen(cmd.OutOrStdout()), results)
	}
	signed.WarnOfSilent(output.NewScreen(cmd.ErrOrStderr()), list...)
	if err != nil {
		return err
	}
	return reportRefused(output.NewScreen(cmd.ErrOrStderr()), results)
}

// reportRefused prints the zones that were refused. If there are any, it returns errBad.
func reportRefused(out *output.Screen, results []api.KeyStepResult) error {
	refused := slices.DeleteFunc(slices.Clone(results), func(z api.KeyStepResult) bool { return z.Refused == "" })
	if len(refused) == 0 {
		return nil
	}

	out.Item("leeward: ", fmt.Sprintf("refused for %d of %s", len(refused), util.Plural(len(results), "zone")), output.Normal)
	for _, z := range refused[:min(len(refused), signed.MaxListed)] {
		fmt.Fprintf(out, "! %s: %s\n", signed.BareName(z.Zone), z.Refused)
	}
	if len(refused) > signed.MaxListed {
		out.Item("! ", fmt.Sprintf("and %d more", len(refused)-signed.MaxListed), output.Normal)
	}
	return errBad
}

// printAllDS pins the keys of all zones whose DS is safe to publish, and prints these.
func printAllDS(cmd *cobra.Command, client *admin.Client, force, asJSON bool) error {
	list, err := client.ComparedZones()
	if err != nil {
		return err
	}
	list = slices.DeleteFunc(list, func(z api.SignedZoneMembers) bool { return signed.IsUnsigning(z.Stage) })
	if len(list) == 0 {
		return &api.Refusal{Reason: "no zone is signed"}
	}

	results := make([]api.KeyStepResult, len(list))
	for i, z := range list {
		results[i].SignedZone = z.SignedZone
		if err := signed.CheckDS(z, force); err != nil {
			results[i].Refused = err.Error()
		} else if wrong := signed.ProblemMembers(z.Members); len(wrong) > 0 && !force {
			results[i].Refused = signed.MemberError(wrong[0]).Error()
		}
	}
	err = signed.TakeSteps(client, api.KeyRollsRequest{Action: api.ActionPin, Force: force, By: userName()}, results,
		func(i int) (uint32, bool) { return 0, results[i].Refused == "" && signed.NeedsPin(list[i]) })
	if err != nil {
		return err
	}

	keys := []api.SigningKey{}
	warned := 0
	for i, z := range results {
		if z.Refused == "" {
			if warned < signed.MaxListed && !z.Pinned && slices.ContainsFunc(list[i].Members, signed.SignsOtherwise) {
				warned++
				output.NewScreen(cmd.ErrOrStderr()).Item("! ", signed.BareName(z.Zone)+" is not pinned: nodes differ", output.Yellow)
			}
			if warned < signed.MaxListed && (len(z.Flaws) > 0 || signed.SecondProvider(z.Keys)) {
				warned++
				signed.WarnOfDS(cmd.ErrOrStderr(), z.SignedZone)
			}
			keys = append(keys, signed.ParentKeys(z.Keys)...)
		}
	}
	if err := printDS(cmd, keys, asJSON); err != nil {
		return err
	}
	return reportRefused(output.NewScreen(cmd.ErrOrStderr()), results)
}

// printAllStatus checks all signed zones as leeward dnssec status ZONE does, and prints those of which something is
// wrong.
func printAllStatus(cmd *cobra.Command, client *admin.Client, parent *signed.Parents, asJSON bool) error {
	list, err := client.ComparedZones()
	if err != nil {
		return err
	}
	all := make([]api.SigningStatus, len(list))
	signed.Concurrently(len(list), func(i int) { all[i] = signed.Status(cmd.Context(), list[i], parent) })
	if asJSON {
		return output.JSON(cmd.OutOrStdout(), all)
	}

	out, wrong, withDS, unasked, changing := output.NewScreen(cmd.OutOrStdout()), 0, 0, 0, 0
	for _, z := range all {
		if signed.IsChanging(z.SignedZoneMembers) {
			changing++
		}
		if api.Wrong(z.Findings) {
			wrong++
			out.Item("! ", signed.BareName(z.Zone)+": "+z.Findings[0].Text, output.Yellow)
		}
		withDS += min(len(z.Parent.DS), 1)
		unasked += min(len(z.Parent.Problem), 1)
	}

	if wrong == 0 && unasked == 0 {
		out.Item("", "OK: no problems in "+util.Plural(len(all), "zone"), output.Green)
	} else if wrong > 0 {
		out.Item("", fmt.Sprintf("problems in %d of %s (see: leeward dnssec status ZONE)",
			wrong, util.Plural(len(all), "zone")), output.Normal)
	}
	out.Item("", fmt.Sprintf("with a DS: %d, without: %d, parent zone could not be asked: %d",
		withDS, len(all)-withDS-unasked, unasked), output.Normal)
	if changing > 0 {
		out.Item("", "the key is changing in "+util.Plural(changing, "zone")+" (to go on: leeward dnssec roll --all)", output.Normal)
	}
	return nil
}
