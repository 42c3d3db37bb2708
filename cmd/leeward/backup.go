package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"leeward/cmd/leeward/internal/output"
	"leeward/cmd/leeward/internal/serving/dnssec"
	"leeward/cmd/leeward/internal/serving/dynamic"
	"leeward/cmd/leeward/internal/state/backup"
	"leeward/internal/util"
	updates "leeward/zones/update"
)

// backupSummary is what leeward backup and leeward restore print.
type backupSummary struct {
	Node           string    `json:"node"`  // from which the backup was taken
	Taken          time.Time `json:"taken"` // by the clock of that node
	Zones          int       `json:"zones"` // whose versions and serials are in it
	Keys           int       `json:"keys"`  // number of zones with a pinned or changed key
	DynamicRecords int       `json:"dynamic_records"`
	CreatedZones   int       `json:"created_zones"` // zones without a file
	DeletedZones   int       `json:"deleted_zones"` // that can be restored
	Tokens         int       `json:"tokens"`        // that were created through the API
	Warning        string    `json:"warning"`       // why it may lack the last changes; "": no reason is known
}

func summarizeBackup(b *backup.Backup) (backupSummary, error) {
	records, err := dynamic.Decode(b.Records)
	if err != nil {
		return backupSummary{}, err
	}

	s := backupSummary{
		Node:           b.Node,
		Taken:          b.Taken,
		Zones:          b.Count("zones") + b.Count("secondary/zones"),
		Keys:           len(b.Keys),
		DynamicRecords: records.Len(),
		Warning:        b.Warning,
	}
	for origin := range records.Zones() {
		if records.Head(origin) != nil {
			s.CreatedZones++
		}
	}
	for _, head := range records.Deleted() {
		if b.Taken.Sub(head.Deleted) < updates.KeepDeleted {
			s.DeletedZones++
		}
	}
	for range records.Tokens() {
		s.Tokens++
	}
	return s, nil
}

func (s backupSummary) String() string {
	text := fmt.Sprintf("the state of %s at %s UTC: %s, %s, %s", s.Node, s.Taken.UTC().Format(time.DateTime),
		util.Plural(s.Zones, "zone"), util.Plural(s.Keys, "pinned key"), util.Plural(s.DynamicRecords, "dynamic record"))
	if s.CreatedZones+s.DeletedZones+s.Tokens > 0 {
		text += fmt.Sprintf("; from the API: %s, %s, %s", util.Plural(s.CreatedZones, "zone"),
			util.Plural(s.DeletedZones, "deleted zone"), util.Plural(s.Tokens, "token"))
	}
	return text
}

func backupCommand() *cobra.Command {
	var at server
	cmd := &cobra.Command{
		Use:   "backup FILE",
		Short: "Save the state of a running node in one file",
		Long: `Save all that cannot be rebuilt from the configuration and the zone files: which key signs each zone, dynamic records,
zones and tokens from the API, versions and serials of zones, drains, incidents and the audit log. One node's backup
restores a whole cluster.

The file has no secrets and no configuration, so back up /etc/leeward, too. An earlier backup in FILE is replaced only
by a complete one, whose keys are not older. With - as FILE, the backup goes to standard output.

The exit code is 1 if the backup was written, but may lack the last dynamic updates or changes of keys.`,
		Example: `  leeward backup /var/backups/leeward.backup
  leeward backup - | ssh vault 'cat > leeward.backup'`,
		Args: argCount(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error { return takeBackup(cmd, &at, args[0]) },
	}
	at.flags(cmd)
	return cmd
}

func takeBackup(cmd *cobra.Command, at *server, file string) error {
	client, err := at.find(cmd)
	if err != nil {
		return err
	}
	earlier, err := toReplace(file)
	if err != nil {
		return usageError{err}
	}

	var archive bytes.Buffer
	if err := client.Backup(&archive); err != nil {
		return err
	}
	b, err := backup.Read(bytes.NewReader(archive.Bytes()))
	if err != nil {
		return fmt.Errorf("nothing was saved: %w", err)
	}
	summary, err := summarizeBackup(b)
	if err != nil {
		return fmt.Errorf("nothing was saved: %w", err)
	}
	if zone := dnssec.Forgotten(earlier, b.Keys, b.Taken); zone != "" {
		return fmt.Errorf("nothing was saved: %s has a newer key of %s than this node, which may have lost its state: "+
			"restore that backup, or choose another name", file, zone)
	}

	out := cmd.OutOrStdout()
	if file == "-" {
		_, err = archive.WriteTo(out)
		out = cmd.ErrOrStderr()
	} else {
		err = util.ReplaceFile(file, util.UniqueName, func(f *os.File) error {
			_, err := archive.WriteTo(f)
			return err
		})
	}
	if errors.Is(err, fs.ErrNotExist) { // the error names a temporary file
		err = fmt.Errorf("there is no directory %s", filepath.Dir(file))
	}
	if err != nil {
		return fmt.Errorf("cannot save the backup in %s: %w", file, err)
	}
	return printBackup(out, summary, at.json)
}

// toReplace returns the states of keys in the file that a backup would replace. It returns an error if that is something
// else than a backup, as after a mistake with the arguments.
func toReplace(file string) ([]dnssec.Rollover, error) {
	info, err := os.Stat(file)
	switch {
	case file == "-" || err != nil:
		return nil, nil
	case info.IsDir():
		return nil, fmt.Errorf("%s is a directory: name a file, such as %s/leeward.backup", file, strings.TrimRight(file, "/"))
	case !info.Mode().IsRegular():
		return nil, fmt.Errorf("%s is not a regular file: use - for standard output", file)
	case info.Size() == 0:
		return nil, nil
	}

	switch b, err := readBackup(file, nil); {
	case errors.Is(err, backup.ErrForeign):
		return nil, fmt.Errorf("%s exists and is not a backup: remove it, or choose another name", file)
	case err == nil:
		return b.Keys, nil
	}
	return nil, nil // a damaged backup is of no use
}

func printBackup(out io.Writer, s backupSummary, asJSON bool) (err error) {
	if asJSON {
		err = output.JSON(out, s)
	} else {
		fmt.Fprintln(out, "saved", s)
	}

	if err != nil || s.Warning == "" {
		return err
	}
	return fmt.Errorf("%s; take another backup when leeward status is OK", s.Warning)
}

// readBackup reads a backup from a file, or from stdin if the name is "-".
func readBackup(file string, stdin io.Reader) (*backup.Backup, error) {
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		stdin = f
	}

	b, err := backup.Read(stdin)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return b, nil
}
