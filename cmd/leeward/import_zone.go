package main

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/tools/check"
	"leeward/cmd/leeward/internal/tools/importer"
	"leeward/cmd/leeward/internal/tools/importer/hoster"
	"leeward/zones"
	"leeward/zones/lint"
)

func importZoneCommand(to *importOptions) *cobra.Command {
	var outside bool
	var origin string
	var servers []string
	cmd := &cobra.Command{
		Use:   "zone FILE",
		Short: "Convert the export of a DNS hoster into a zone file",
		Long: `Convert the export of Cloudflare, GoDaddy, Hetzner, OVH, cPanel or Azure, a zone file of BIND, or the JSON
of a zone of Route 53 without routing policies.

SOA and NS records are replaced, those of the old signer are dropped, automatic TTLs become real ones, and a CNAME
at the apex becomes an ALIAS. Each change is printed to stderr. A warning names each record that needs the old hoster,
such as a proxied one or a redirect; with --strict, the exit code is then 1.

The result is one zone file, which is printed; --out writes it as zones/NAME.zone.`,
		Example: `  leeward import zone export.txt --nameserver ns1.example.net --nameserver ns2.example.net > example.com.zone
  leeward import zone export.txt --origin example.com --nameserver ns1.example.com=192.0.2.53 --out /etc/leeward`,
		Args: argCount(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			z, err := readHosterFile(args[0], origin, outside)
			if err != nil {
				return err
			}
			return to.writeZone(cmd, z, servers)
		},
	}
	cmd.Flags().StringVar(&origin, "origin", "", "`ZONE` that the file contains, if it does not say so")
	cmd.Flags().StringArrayVar(&servers, "nameserver", nil,
		"new name server, `NAME[=ADDR]`, with an address if it is inside the zone; can be repeated")
	cmd.Flags().BoolVar(&outside, "outside", false, "also read included files outside the directory")
	return cmd
}

// readHosterFile reads an export. Its zone is origin, the one that it names, or that of its file name.
func readHosterFile(path, origin string, outside bool) (*hoster.Zone, error) {
	data, err := hoster.ReadFile(path)
	if err != nil {
		return nil, err
	}

	o := hoster.Options{File: path, Files: &importer.Files{Root: filepath.Dir(path), Outside: outside}}
	if origin == "" {
		if z, err := hoster.Read(data, o); !errors.Is(err, hoster.ErrNoOrigin) {
			return z, err
		}
	}
	if o.Origin, err = apexOf(path, origin); err != nil {
		return nil, usageError{err}
	}
	return hoster.Read(data, o)
}

// writeZone writes or prints a converted export, its changes, and what leeward check finds in it.
func (i *importOptions) writeZone(cmd *cobra.Command, z *hoster.Zone, servers []string) error {
	if len(servers) == 0 {
		servers = []string{"ns1.invalid", "ns2.invalid"}
		z.Changes = append(z.Changes, hoster.Change{At: importer.Place{File: z.File}, Lost: true,
			Text: "ns1.invalid and ns2.invalid stand for your name servers: name them with --nameserver"})
	}
	text, err := z.Text(servers, time.Now())
	if err != nil {
		return usageError{err}
	}

	file := importer.File{Name: importer.ZonePath(z.Origin.String()), Text: text}
	if i.out == "-" {
		fmt.Fprint(cmd.OutOrStdout(), text)
	} else if err := i.write(i.out, []importer.File{file}); err != nil {
		return err
	} else {
		file.Name = target(i.out, file)
		fmt.Fprintf(cmd.OutOrStdout(), "wrote %s\n", file.Name)
	}
	for _, change := range z.Changes {
		fmt.Fprintln(cmd.ErrOrStderr(), change)
	}

	source := zones.Source{Origin: z.Origin, File: file.Name, Text: text}
	result := api.CheckResult{Zones: []api.CheckedZone{check.Zone(source, lint.Beside{})}}
	printCheck(cmd.ErrOrStderr(), cmd.ErrOrStderr(), result)
	if !result.OK(false) || i.strict && slices.ContainsFunc(z.Changes, func(c hoster.Change) bool { return c.Lost }) {
		return errBad
	}
	return nil
}
