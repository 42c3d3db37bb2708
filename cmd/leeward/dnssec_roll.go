package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/serving/dnssec"
)

// keyRoll has the options of "leeward dnssec roll" and "leeward dnssec unsign", which take one step each.
type keyRoll struct {
	at                 server
	unsign             bool
	abort, force, all  bool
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
	r := keyRoll{unsign: true}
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
	cmd.Flags().BoolVar(&r.abort, "abort", false, abort)
	cmd.Flags().BoolVar(&r.force, "force", false, "do not wait for caches, and do not ask the parent zone and the other nodes: resolvers could reject answers")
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
		return r.runAll(cmd, client, newParents(survey))
	}

	zone, err := client.SignedZone(args[0])
	if err != nil {
		return err
	}
	order := api.KeyRollRequest{Action: r.action(), Steps: zone.Steps, Back: r.abort, Force: r.force, By: userName()}
	if order.ParentTTL, err = r.checkStep(cmd.Context(), zone, newParents(survey)); err != nil {
		return err
	}
	next, err := client.RollKey(zone.Zone, order)
	if err != nil {
		return err
	}

	defer warnOfSilent(newScreen(cmd.ErrOrStderr()), zone)
	if r.at.json {
		return printJSON(cmd.OutOrStdout(), next)
	}
	printRoll(newScreen(cmd.OutOrStdout()), next, r.abort)
	return nil
}

func (r *keyRoll) action() string {
	if r.unsign {
		return api.ActionUnsign
	}
	return api.ActionRoll
}

// printRoll prints what the step has changed, and what to do next.
func printRoll(out *screen, zone api.SignedZone, abort bool) {
	name := bareName(zone.Zone)
	again := "run again: leeward dnssec roll " + name
	if isUnsigning(zone.Stage) {
		again = "run again: leeward dnssec unsign " + name
	}
	if abort {
		again += " --abort"
	}
	if zone.Ready != nil {
		again = fmt.Sprintf("after %s, %s", zone.Ready.UTC().Format(time.DateTime+" UTC"), again)
	}
	offline := slices.ContainsFunc(zone.Keys, func(k api.SigningKey) bool { return k.Foreign && !k.Passive })
	switch dnssec.Stage(zone.Stage) {
	case "":
		out.item("", name+" is signed with the keys in its files", green)
	case dnssec.Stable:
		if !secondProvider(zone.Keys) && !offline {
			out.item("", fmt.Sprintf("%s has only the key %s", name, tagOf(zone.Keys, true)), green)
			break
		}
		out.item("", fmt.Sprintf("Leeward signs %s only with the key %s", name, tagOf(zone.Keys, true)), green)
		if offline && !abort {
			out.item("- ", "remove the old key from the signed DNSKEY records, when you next sign them", normal)
		}
	case dnssec.Published:
		out.item("", fmt.Sprintf("the key %s is published, and the key %s still signs %s", tagOf(zone.Keys, false), tagOf(zone.Keys, true), name), normal)
		if secondProvider(zone.Keys) && !abort {
			out.item("- ", "have the other provider add this key to its DNSKEY records, and wait for their TTL:", normal)
			fmt.Fprintln(out, ownKey(zone.Keys, false).DNSKEY)
		}
		if abort && zone.Ready == nil && !offline {
			askForDS(out, zone.Keys, "at the registrar, make sure that this is the DS")
			again = "when the parent zone has it, " + again
		}
		out.item("- ", again, normal)
	case dnssec.Switched:
		out.item("", fmt.Sprintf("the key %s signs %s now", tagOf(zone.Keys, true), name), normal)
		if offline {
			out.item("- ", "leave the DS as it is, and "+again, normal)
			break
		}
		askForDS(out, zone.Keys, "at the registrar, replace the DS by this one")
		out.item("- ", "when the parent zone has it, "+again, normal)
	case dnssec.Confirmed:
		switch {
		case offline:
			out.item("", "the DS of the offline key stays valid", normal)
		case secondProvider(zone.Keys):
			out.item("", fmt.Sprintf("the DS of the key %s has replaced that of the old key", tagOf(zone.Keys, true)), normal)
		default:
			out.item("", fmt.Sprintf("the DS of the key %s is confirmed", tagOf(zone.Keys, true)), normal)
		}
		out.item("- ", again+", to remove the old key", normal)
	case dnssec.Leaving:
		if !offline {
			out.item("", name+" asks its parent zone to remove the DS, but some registries ignore this", normal)
		}
		if secondProvider(zone.Keys) {
			out.item("", "the parent zone must keep no DS at all, not even that of another provider", normal)
		}
		out.item("- ", "remove the DS at the registrar", normal)
		out.item("- ", "when the parent zone has none, "+again, normal)
	case dnssec.Removed:
		out.item("", "the parent zone has no DS any more, but resolvers may still have it", normal)
		out.item("- ", again, normal)
	case dnssec.Unsigned:
		out.item("", name+" is unsigned now", green)
	}
}

// askForDS prints an instruction, and the DS records to which it refers.
func askForDS(out *screen, keys []api.SigningKey, do string) {
	if secondProvider(keys) {
		out.item("- ", "change only the DS of Leeward, and keep that of the other provider", normal)
	}
	out.item("- ", do+":", normal)
	fmt.Fprintln(out, dsOf(parentKeys(keys)))
}

// ownKey returns the key that signs the zone. If signs is false, it returns the other key of a change. If there is none, it returns the
// zero value.
func ownKey(keys []api.SigningKey, signs bool) api.SigningKey {
	for _, key := range keys {
		if key.Signs == signs && !key.Foreign {
			return key
		}
	}
	return api.SigningKey{}
}

// tagOf returns the tag of the result of ownKey.
func tagOf(keys []api.SigningKey, signs bool) string {
	if key := ownKey(keys, signs); key.DNSKEY != "" {
		return fmt.Sprint(key.Tag)
	}
	return "none"
}
