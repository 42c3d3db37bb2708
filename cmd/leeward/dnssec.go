package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"leeward/cmd/leeward/internal/admin"
	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/serving/dnssec"
	"leeward/internal/util"
)

func dnssecCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "dnssec",
		Short: "Show signed zones, and change their keys",
		Long: `Show signed zones, and change their keys.

To sign a zone, add it to zones.signing in the configuration of all nodes, then run on each: leeward reload --config-too`,
		Example: `  leeward dnssec status
  leeward dnssec ds example.com
  leeward dnssec roll example.com
  leeward dnssec unsign example.com`,
		Args: noArgs,
		RunE: help,
	}
	cmd.AddCommand(dnssecDSCommand(), dnssecStatusCommand(), dnssecRollCommand(), dnssecUnsignCommand())
	return cmd
}

func dnssecDSCommand() *cobra.Command {
	var at server
	var force, all bool
	cmd := &cobra.Command{
		Use:   "ds ZONE",
		Short: "Print the DS records of a signed zone, for the registrar",
		Long: `Print the DS records of a signed zone, for the registrar.

Once the parent zone has a DS, resolvers reject answers that are not signed with its key. So the command refuses, with exit code 1,
while any living node does not sign the zone with the same key, or does not answer. Once it succeeds, a node whose secret file
lacks the secret of this key answers SERVFAIL for the zone, so that resolvers ask other nodes.`,
		Example: `  leeward dnssec ds example.com
  leeward dnssec ds example.com --json | jq -r '.[].dnskey'    for registrars that want the key
  leeward dnssec ds --all`,
		Args: zoneOrAll(&all),
		RunE: func(cmd *cobra.Command, args []string) error {
			client, err := at.find(cmd)
			if err != nil {
				return err
			}
			if all {
				return printAllDS(cmd, client, force, at.json)
			}

			zone, err := client.SignedZone(args[0])
			if err != nil {
				return err
			}
			if err := checkDS(zone, force); err != nil {
				return err
			}
			if wrong := problemMembers(zone.Members); len(wrong) > 0 && !force {
				refuseDS(newScreen(cmd.ErrOrStderr()), zone.Zone, wrong)
				return errBad
			}
			if needsPin(zone) {
				if _, err := client.RollKey(zone.Zone, api.KeyRollRequest{Action: api.ActionPin, Force: force, By: userName()}); err != nil {
					return err
				}
			} else if zone.Stage != "" && !zone.Pinned {
				newScreen(cmd.ErrOrStderr()).item("! ", "the key is not pinned, because nodes sign the zone differently", yellow)
			}
			warnOfDS(cmd.ErrOrStderr(), zone.SignedZone)
			return printDS(cmd, parentKeys(zone.Keys), at.json)
		},
	}
	at.flags(cmd)
	cmd.Flags().BoolVar(&force, "force", false, "print them even if nodes do not sign the zone with the same key")
	cmd.Flags().BoolVar(&all, "all", false, "all signed zones, instead of ZONE")
	return cmd
}

// checkDS returns why a zone has no DS to publish now, apart from the problems of other nodes.
func checkDS(zone api.SignedZoneMembers, force bool) error {
	if len(parentKeys(zone.Keys)) == 0 {
		return fmt.Errorf("no DS of %s: %s", bareName(zone.Zone), whyNoDS(&zone.SignedZone))
	}
	if (zone.Stage == string(dnssec.Stable) || zone.Stage == "") && zone.Ready != nil && !force {
		return fmt.Errorf("resolvers may still have unsigned answers: publish the DS after %s", zone.Ready.UTC().Format(time.DateTime+" UTC"))
	}
	if bars := barsDS(zone.Flaws); len(bars) > 0 && !force {
		return fmt.Errorf("do not publish a DS yet (or use --force): %s\n- %s", bars[0].Text, bars[0].Do)
	}
	return nil
}

// warnOfDS prints what else to know before the DS of a zone is published.
func warnOfDS(stderr io.Writer, zone api.SignedZone) {
	for _, flaw := range zone.Flaws {
		fmt.Fprintf(stderr, "warning: %s\n- %s\n", flaw.Text, flaw.Do)
	}
	if secondProvider(zone.Keys) {
		fmt.Fprintf(stderr, "note: if another provider signs %s, the parent zone needs its DS too\n", bareName(zone.Zone))
	}
}

// needsPin reports whether the key of a zone must be pinned before its DS is printed.
func needsPin(zone api.SignedZoneMembers) bool {
	return zone.Stage != "" && !zone.Pinned && !slices.ContainsFunc(zone.Members, signsOtherwise)
}

func printDS(cmd *cobra.Command, keys []api.SigningKey, asJSON bool) error {
	if asJSON {
		return printJSON(cmd.OutOrStdout(), keys)
	}
	if len(keys) > 0 {
		fmt.Fprintln(cmd.OutOrStdout(), dsOf(keys))
	}
	return nil
}

func whyNoDS(z *api.SignedZone) string {
	switch {
	case z.Problem != "":
		return z.Problem
	case isUnsigning(z.Stage):
		return "the zone is unsigned, or about to be: to sign it, run: leeward dnssec unsign " + bareName(z.Zone) + " --abort"
	}
	return "no key-signing key signs its DNSKEY records: add one to zones.signing, or put the signed records into the zone file"
}

// signsOtherwise reports whether a member is known to give answers that do not match the DS.
func signsOtherwise(m api.SigningMember) bool {
	return m.State == api.SigningOther || m.State == api.SigningUnsigned
}

// parentKeys returns the keys that need a DS in the parent zone.
func parentKeys(all []api.SigningKey) []api.SigningKey {
	return util.NotNil(util.Filter(all, func(key api.SigningKey) bool { return key.Parent }))
}

// problemMembers returns the members with a problem that could make resolvers reject their answers.
func problemMembers(all []api.SigningMember) []api.SigningMember {
	return util.Filter(all, func(m api.SigningMember) bool { return m.Problem != "" })
}

// refuseDS explains why it is too early to publish the DS, and what to do first.
func refuseDS(out *screen, zone string, wrong []api.SigningMember) {
	out.item("leeward: ", fmt.Sprintf("do not publish a DS of %s yet: resolvers could reject the answers of %s", bareName(zone), util.Plural(len(wrong), "node")), normal)
	for _, m := range wrong {
		out.item("! ", m.Name+" "+m.Problem, yellow)
	}
	var steps []string
	for _, m := range wrong {
		if !slices.Contains(steps, m.Do) {
			steps = append(steps, m.Do)
			out.item("- ", m.Do, normal)
		}
	}
	out.item("", "To print the DS anyway, use --force.", normal)
}

func bareName(zone string) string {
	if zone == "." {
		return zone
	}
	return strings.TrimSuffix(zone, ".")
}

func dnssecStatusCommand() *cobra.Command {
	var at server
	var parents, resolvers []string
	var all bool
	cmd := &cobra.Command{
		Use:   "status [ZONE]",
		Short: "Show signed zones, their keys and signatures, and what is wrong",
		Long: `Show signed zones, their keys and signatures, and what is wrong.

With ZONE, also compare the keys with those of all living nodes, and ask the parent zone for its DS records. The command asks the
parent itself, through the resolvers of this host. --all does so for each zone, and lists those with a problem.`,
		Example: `  leeward dnssec status
  leeward dnssec status example.com
  leeward dnssec status example.com --resolver 9.9.9.9`,
		Args: argCount(0, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if all && len(args) > 0 {
				return zoneOrAll(&all)(cmd, args)
			}
			if !all && len(args) == 0 && len(parents)+len(resolvers) > 0 {
				return usageError{errors.New("--parent and --resolver require a ZONE")}
			}
			survey, err := parentSurvey(parents, resolvers)
			if err != nil {
				return err
			}
			client, err := at.find(cmd)
			if err != nil {
				return err
			}
			if all {
				return printAllStatus(cmd, client, newParents(survey), at.json)
			}
			if len(args) == 0 {
				return listSigned(cmd, client, at.json)
			}
			zone, err := client.SignedZone(args[0])
			if err != nil {
				return err
			}
			status := signingStatus(cmd.Context(), zone, newParents(survey))
			if at.json {
				return printJSON(cmd.OutOrStdout(), status)
			}
			printSigningStatus(newScreen(cmd.OutOrStdout()), status)
			return nil
		},
	}
	at.flags(cmd)
	cmd.Flags().BoolVar(&all, "all", false, "check all signed zones as with ZONE")
	cmd.Flags().StringArrayVar(&parents, "parent", nil, "server of the parent zone, `ADDR[:PORT]` (default: looked up)")
	cmd.Flags().StringArrayVar(&resolvers, "resolver", nil, "resolver, `ADDR[:PORT]` (default: those of this host)")
	return cmd
}

func listSigned(cmd *cobra.Command, client *admin.Client, asJSON bool) error {
	list, err := client.SignedZones()
	if err != nil {
		return err
	}
	if asJSON {
		return printJSON(cmd.OutOrStdout(), list)
	}
	printSigned(newScreen(cmd.OutOrStdout()), list)
	return nil
}
