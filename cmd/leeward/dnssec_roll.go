package main

import (
	"github.com/spf13/cobra"

	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/output"
	"leeward/cmd/leeward/internal/tools/signed"
)

// keyRoll has the options of "leeward dnssec roll" and "leeward dnssec unsign", which take one step each.
type keyRoll struct {
	signed.Step
	at                 server
	all                bool
	parents, resolvers []string
}

func dnssecRollCommand() *cobra.Command {
	r := keyRoll{}
	cmd := &cobra.Command{
		Use:   "roll ZONE",
		Short: "Change the key that signs a zone, step by step",
		Long: `Change the key that signs a zone, step by step.

Each run takes one step on all nodes, and says what to do before the next. There is no hurry: the zone stays valid after each step.

1. The next key is published, but does not sign the zone yet.
2. It signs the zone. Now replace the DS at the registrar.
3. The command finds the new DS in the parent zone.
4. The old key is removed.

The command refuses a step that resolvers are not ready for, because they have older records in their caches, or that a node or a
secondary server would not apply. With --abort it goes back by one step.

With --all, each zone that is ready takes a step, and the exit code is 1 if any other is not. Zones that have finished wait until all
have.`,
		Example: `  leeward dnssec roll example.com
  leeward dnssec roll example.com --abort
  leeward dnssec roll --all`,
		Args: zoneOrAll(&r.all),
		RunE: r.run,
	}
	r.flags(cmd, "go back by one step")
	return cmd
}

func dnssecUnsignCommand() *cobra.Command {
	r := keyRoll{Step: signed.Step{Unsign: true}}
	cmd := &cobra.Command{
		Use:   "unsign ZONE",
		Short: "Return to an unsigned zone, step by step",
		Long: `Return to an unsigned zone, step by step.

Each run takes one step on all nodes, and says what to do before the next. There is no hurry: the zone stays valid after each step.

1. The zone asks its parent to remove the DS (with CDS and CDNSKEY). If the registry does not do so, remove the DS at the registrar.
2. The command finds no DS in the parent zone any more. Resolvers may still have it.
3. The zone is unsigned.

With --abort, the zone is signed again as before.`,
		Example: `  leeward dnssec unsign example.com
  leeward dnssec unsign example.com --abort`,
		Args: zoneOrAll(&r.all),
		RunE: r.run,
	}
	r.flags(cmd, "sign the zone as before")
	return cmd
}

func (r *keyRoll) flags(cmd *cobra.Command, abort string) {
	r.at.flags(cmd)
	cmd.Flags().BoolVar(&r.all, "all", false, "all zones that are signed with a secret, instead of ZONE")
	cmd.Flags().BoolVar(&r.Abort, "abort", false, abort)
	cmd.Flags().BoolVar(&r.Force, "force", false, "do not wait for caches, and do not ask the parent zone and the other nodes: resolvers could reject answers")
	cmd.Flags().StringArrayVar(&r.parents, "parent", nil, "server of the parent zone, `ADDR[:PORT]` (default: looked up)")
	cmd.Flags().StringArrayVar(&r.resolvers, "resolver", nil, "resolver, `ADDR[:PORT]` (default: those of this host)")
}

func (r *keyRoll) run(cmd *cobra.Command, args []string) error {
	survey, err := parentSurvey(r.parents, r.resolvers)
	if err != nil {
		return err
	}
	client, err := r.at.find(cmd)
	if err != nil {
		return err
	}
	if r.all {
		return r.runAll(cmd, client, signed.NewParents(survey))
	}

	zone, err := client.SignedZone(args[0])
	if err != nil {
		return err
	}
	order := api.KeyRollRequest{Action: r.Action(), Steps: zone.Steps, Back: r.Abort, Force: r.Force, By: userName()}
	if order.ParentTTL, err = r.Check(cmd.Context(), zone, signed.NewParents(survey)); err != nil {
		return err
	}
	next, err := client.RollKey(zone.Zone, order)
	if err != nil {
		return err
	}

	defer signed.WarnOfSilent(output.NewScreen(cmd.ErrOrStderr()), zone)
	if r.at.json {
		return output.JSON(cmd.OutOrStdout(), next)
	}
	signed.PrintRoll(output.NewScreen(cmd.OutOrStdout()), next, r.Abort)
	return nil
}
