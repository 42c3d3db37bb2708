package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"leeward/cmd/leeward/internal/tools/importer/gdnsd"
	"leeward/cmd/leeward/internal/tools/importer/geodns"
	"leeward/cmd/leeward/internal/tools/importer/pdns"
	"leeward/cmd/leeward/internal/tools/importer/route53"
)

func importCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "import",
		Short: "Convert the configuration of another server, or a hoster's export",
		Long: `Convert the configuration of another server into zones, _steer records and a configuration of Leeward.

The result is leeward.yaml with any colos and checks, zones/NAME.zone, a nets file if required, and not-carried-over.txt. This lists
what could not be converted, with file, line, meaning and what to do instead. --out writes these files; otherwise they are printed,
each after a line "==> NAME <==".

Records that leeward check refuses become comments, and zones that cannot be read or served are skipped. In both cases the exit
code is 1, and with --strict also if something could not be converted.

import zone differs: it makes only a zone file, from the export of a DNS hoster.`,
		Example: `  leeward import zone example.com.txt > example.com.zone
  leeward import gdnsd /etc/gdnsd --out leeward
  leeward import geodns dns/example.com.json
  leeward import pdns-lua example.com.zone --out leeward
  leeward import route53 example.com.json checks.json --out leeward
  leeward check --config leeward/leeward.yaml`,
		Args: noArgs,
		RunE: help,
	}
	to := &importOptions{}
	cmd.PersistentFlags().StringVar(&to.out, "out", "-", "`DIRECTORY` to write into; with -, the result is printed")
	cmd.PersistentFlags().BoolVar(&to.force, "force", false, "overwrite existing files")
	cmd.PersistentFlags().BoolVar(&to.strict, "strict", false, "exit code 1 if something could not be converted")
	cmd.AddCommand(importGdnsdCommand(to), importGeodnsCommand(to), importPdnsCommand(to), importRoute53Command(to),
		importZoneCommand(to))
	return cmd
}

// importOptions contains the options of all import commands.
type importOptions struct {
	out           string
	force, strict bool
}

func importGdnsdCommand(to *importOptions) *cobra.Command {
	var outside bool
	cmd := &cobra.Command{
		Use:   "gdnsd DIR",
		Short: "Convert a configuration directory of gdnsd",
		Long: `Convert a configuration directory of gdnsd 3: the file config with its includes, and the directory zones.

Resources of the plugins static, simplefo, multifo, weighted, metafo and geoip are converted where zones use them in DYNA
and DYNC: the name gets all their addresses, and a _steer record. States that the file admin_state forces are listed, with the
drains that replace them.`,
		Example: `  leeward import gdnsd /etc/gdnsd
  leeward import gdnsd /etc/gdnsd --out leeward`,
		Args: argCount(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			site, err := gdnsd.Read(args[0], outside)
			return to.convert(cmd, site, err)
		},
	}
	cmd.Flags().BoolVar(&outside, "outside", false, "also read included files outside the directory")
	return cmd
}

func importGeodnsCommand(to *importOptions) *cobra.Command {
	return &cobra.Command{
		Use:   "geodns FILE...",
		Short: "Convert zone files of geodns",
		Long: `Convert zone files of geodns (NAME.json), or all in a directory.

Labels for countries and autonomous systems, weights, max_hosts, aliases and health tests are converted.`,
		Example: `  leeward import geodns dns/example.com.json
  leeward import geodns dns --out leeward`,
		Args: argCount(1, anyNumber),
		RunE: func(cmd *cobra.Command, args []string) error {
			site, err := geodns.Read(args)
			return to.convert(cmd, site, err)
		},
	}
}

func importPdnsCommand(to *importOptions) *cobra.Command {
	var outside bool
	var origin string
	cmd := &cobra.Command{
		Use:   "pdns-lua FILE...",
		Short: "Convert zone files of PowerDNS with LUA records",
		Long: `Convert zone files of PowerDNS with LUA records, or the output of pdnsutil list-zone.

LUA records of type A and AAAA are converted if they consist of addresses, ifportup, ifurlup, pickrandom, pickrandomsample,
pickhashed, pickwrandom, pickwhashed, pickchashed, pickclosest, all, variables, include, and if by country or autonomous
system. No code is run.

The zone is that of the SOA record. Relative names are relative to --origin, or to the name of the file (NAME.zone,
db.NAME).`,
		Example: `  pdnsutil list-zone example.com > example.com.zone
  leeward import pdns-lua example.com.zone --out leeward`,
		Args: argCount(1, anyNumber),
		RunE: func(cmd *cobra.Command, args []string) error {
			if origin != "" && len(args) > 1 {
				return usageError{fmt.Errorf("--origin allows one zone file only, not %d", len(args))}
			}
			if origin != "" && !strings.HasSuffix(origin, ".") {
				origin += "."
			}
			site, err := pdns.Read(args, origin, outside)
			return to.convert(cmd, site, err)
		},
	}
	cmd.Flags().StringVar(&origin, "origin", "", "`NAME` to append to relative names")
	cmd.Flags().BoolVar(&outside, "outside", false, "also read included files outside the directory")
	return cmd
}

func importRoute53Command(to *importOptions) *cobra.Command {
	return &cobra.Command{
		Use:   "route53 FILE...",
		Short: "Convert hosted zones of Amazon Route 53",
		Long: `Convert hosted zones of Amazon Route 53 from the JSON that the AWS CLI prints: one list of records for each zone, the health checks,
for IP-based routing the CIDR blocks, and the list of hosted zones, which shows the private ones.

All routing policies of A and AAAA records are converted, aliases too. Aliases to AWS resources become CNAMEs where DNS allows it.`,
		Example: `  aws route53 list-resource-record-sets --hosted-zone-id ID --output json > example.com.json
  aws route53 list-health-checks --output json > checks.json
  leeward import route53 example.com.json checks.json --out leeward`,
		Args: argCount(1, anyNumber),
		RunE: func(cmd *cobra.Command, args []string) error {
			site, err := route53.Read(args)
			return to.convert(cmd, site, err)
		},
	}
}
