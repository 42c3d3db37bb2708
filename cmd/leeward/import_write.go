package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"leeward/cmd/leeward/internal/config"
	"leeward/cmd/leeward/internal/tools/check"
	"leeward/cmd/leeward/internal/tools/importer"
	"leeward/steering/geo"
)

// convert turns a site into files, writes or prints them, and checks them.
func (i *importOptions) convert(cmd *cobra.Command, site *importer.Site, err error) error {
	if err != nil {
		return err
	}
	if err := site.Skipped(); err != nil && len(site.Zones) == 0 {
		return err
	}
	if len(site.Zones) == 0 {
		return fmt.Errorf("%s: no zones found", strings.Join(cmd.Flags().Args(), ", "))
	}
	known, err := worldOf(site)
	if err != nil {
		return err
	}
	made, err := site.Make(known)
	if err != nil {
		return err
	}
	dir, printed := i.out, ""
	if dir == "-" {
		if dir, err = os.MkdirTemp("", "leeward-import-"); err != nil {
			return err
		}
		defer os.RemoveAll(dir)
		printed = dir + string(filepath.Separator)
		for _, f := range made.Files {
			fmt.Fprintf(cmd.OutOrStdout(), "==> %s <==\n%s\n", f.Name, f.Text)
		}
	}
	if err := i.write(dir, made.Files); err != nil {
		return err
	}
	if i.out != "-" {
		for _, f := range made.Files {
			fmt.Fprintf(cmd.OutOrStdout(), "wrote %s\n", target(dir, f))
		}
		fmt.Fprintf(cmd.OutOrStdout(), "\n%s", made.List(site.Peer))
	}
	if len(site.Zones) > 0 { // otherwise Make has refused all, and there is no configuration
		if err := checkImport(cmd.ErrOrStderr(), dir, printed); err != nil {
			return err
		}
	}
	if len(made.Refused) > 0 {
		fmt.Fprintln(cmd.ErrOrStderr(), "leeward: left out records with errors:")
	}
	for _, n := range made.Refused {
		fmt.Fprintf(cmd.ErrOrStderr(), "%s: %s\n", n.At, n.What)
	}
	if err := site.Skipped(); err != nil {
		fmt.Fprintf(cmd.ErrOrStderr(), "leeward: skipped zones with errors:\n%v\n", err)
		return errBad
	}
	if len(made.Refused) > 0 || i.strict && len(made.Lost) > 0 {
		return errBad
	}
	return nil
}

// worldOf compiles the geo database of the imported configuration, or the embedded one.
func worldOf(site *importer.Site) (importer.World, error) {
	database, err := geo.Embedded()
	if site.Database != "" {
		var data []byte
		if data, err = os.ReadFile(site.Database); err == nil {
			database, err = geo.Open(data)
		}
		if err != nil {
			err = fmt.Errorf("geo database %s: %w", site.Database, err)
		}
	}
	if err != nil || len(site.Maps) < 2 { // countries are looked up only for several maps
		return nil, err
	}
	return geo.Compile(geo.Options{Database: database})
}

// checkImport checks the imported files like the command "leeward check". It removes the prefix printed from the paths in messages.
func checkImport(stderr io.Writer, dir, printed string) error {
	file := filepath.Join(dir, importer.ConfigFile)
	cfg, err := config.Load(config.Options{File: file, HostName: "imported", Version: version}) // ignores the environment of this process
	if err != nil {
		return fmt.Errorf("the result is not a valid configuration: %w", err)
	}
	result, err := check.All(cfg)
	if err != nil {
		return fmt.Errorf("the result cannot be served: %w", usageError{err})
	}
	if result.OK(false) {
		return nil
	}
	var said strings.Builder
	printCheck(io.Discard, &said, result)
	fmt.Fprintf(stderr, "leeward: the result has errors:\n%s",
		strings.ReplaceAll(said.String(), printed, ""))
	return errBad
}

// write writes files. Without --force it writes nothing if any of the files exists.
func (i *importOptions) write(dir string, files []importer.File) error {
	var existing []string
	for _, f := range files {
		path := target(dir, f)
		if _, err := os.Lstat(path); err == nil {
			existing = append(existing, path)
		}
	}
	if len(existing) > 0 && !i.force {
		return usageError{fmt.Errorf("use --force to overwrite %s", strings.Join(existing, ", "))}
	}
	for _, f := range files {
		if err := os.MkdirAll(filepath.Dir(target(dir, f)), 0o755); err != nil {
			return err
		}
	}
	return replace(dir, files)
}

// target returns the path of a file in dir.
func target(dir string, f importer.File) string {
	return filepath.Join(dir, filepath.FromSlash(f.Name))
}

// replace writes all files under temporary names, and then renames them. So a full disk does not leave a mixture of old and new files.
// util.ReplaceFile would rename each file at once, and ignore the umask.
func replace(dir string, files []importer.File) error {
	const beside = ".new"
	for _, f := range files {
		path := target(dir, f)
		if info, err := os.Stat(path); err == nil && info.IsDir() {
			return fmt.Errorf("%s is a directory", path)
		}
	}
	var written []string
	for _, f := range files {
		file, err := os.Create(target(dir, f) + beside)
		if err == nil {
			written = append(written, file.Name())
			_, err = file.WriteString(f.Text)
			err = errors.Join(err, file.Sync(), file.Close())
		}
		if err != nil {
			for _, name := range written {
				err = errors.Join(err, os.Remove(name))
			}
			return err
		}
	}
	for _, f := range files {
		if err := os.Rename(target(dir, f)+beside, target(dir, f)); err != nil {
			return err
		}
	}
	return nil
}
