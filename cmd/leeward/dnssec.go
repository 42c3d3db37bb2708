package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"leeward/cmd/leeward/internal/admin"
	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/output"
	"leeward/cmd/leeward/internal/tools/signed"
	"leeward/zones/delegation/survey"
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
			if err := signed.CheckDS(zone, force); err != nil {
				return err
			}
			if wrong := signed.ProblemMembers(zone.Members); len(wrong) > 0 && !force {
				signed.RefuseDS(output.NewScreen(cmd.ErrOrStderr()), zone.Zone, wrong)
				return errBad
			}
			if signed.NeedsPin(zone) {
				if _, err := client.RollKey(zone.Zone, api.KeyRollRequest{Action: api.ActionPin, Force: force, By: userName()}); err != nil {
					return err
				}
			} else if zone.Stage != "" && !zone.Pinned {
				output.NewScreen(cmd.ErrOrStderr()).Item("! ", "the key is not pinned, because nodes sign the zone differently", output.Yellow)
			}
			signed.WarnOfDS(cmd.ErrOrStderr(), zone.SignedZone)
			return printDS(cmd, signed.ParentKeys(zone.Keys), at.json)
		},
	}
	at.flags(cmd)
	cmd.Flags().BoolVar(&force, "force", false, "print them even if nodes do not sign the zone with the same key")
	cmd.Flags().BoolVar(&all, "all", false, "all signed zones, instead of ZONE")
	return cmd
}

func printDS(cmd *cobra.Command, keys []api.SigningKey, asJSON bool) error {
	if asJSON {
		return output.JSON(cmd.OutOrStdout(), keys)
	}
	if len(keys) > 0 {
		fmt.Fprintln(cmd.OutOrStdout(), signed.DSOf(keys))
	}
	return nil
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
				return printAllStatus(cmd, client, signed.NewParents(survey), at.json)
			}
			if len(args) == 0 {
				return listSigned(cmd, client, at.json)
			}
			zone, err := client.SignedZone(args[0])
			if err != nil {
				return err
			}
			status := signed.Status(cmd.Context(), zone, signed.NewParents(survey))
			if at.json {
				return output.JSON(cmd.OutOrStdout(), status)
			}
			signed.PrintStatus(output.NewScreen(cmd.OutOrStdout()), status)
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
		return output.JSON(cmd.OutOrStdout(), list)
	}
	signed.PrintList(output.NewScreen(cmd.OutOrStdout()), list)
	return nil
}

// parentSurvey returns a survey that can ask the parent zone for its DS records.
func parentSurvey(parents, resolvers []string) (*survey.Survey, error) {
	s := &survey.Survey{Patience: serverTimeout}
	var err error
	if s.Parent, err = addresses("--parent", parents); err != nil {
		return nil, err
	}
	if s.Resolvers, err = addresses("--resolver", resolvers); err != nil {
		return nil, err
	}
	if len(s.Resolvers) == 0 {
		s.Resolvers = survey.SystemResolvers()
	}
	return s, nil
}
