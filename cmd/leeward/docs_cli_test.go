package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// TestDocumentedCommands compares the commands and options in cli.md with the program.
func TestDocumentedCommands(t *testing.T) {
	asks, root := &cobra.Command{}, rootCommand()
	new(server).flags(asks)
	takers := strings.Join(askingCommands(root), "`, `")
	before := page(t, "reference/cli.md")
	after := putBetween(t, before, "server options", fmt.Sprintf("`%s` accept %s.\n", takers, strings.Join(optionNames(asks, nil), " ")))
	after = putBetween(t, after, "commands", "| command | does | options |\n|---|---|---|\n"+commandRows(root, asks))
	if after == before {
		return
	}
	if !*update {
		t.Fatal("cli.md is out of date: go test ./cmd/leeward -run TestDocumentedCommands -update")
	}
	if err := os.WriteFile(filepath.Join(docsDir, "reference/cli.md"), []byte(after), 0o644); err != nil {
		t.Fatal(err)
	}
}

// askingCommands returns the commands below cmd that query a server. If all commands of a group do, it returns only the name of the
// group.
func askingCommands(cmd *cobra.Command) (names []string) {
	for _, c := range cmd.Commands() {
		name := strings.TrimPrefix(c.CommandPath(), "leeward ")
		below := askingCommands(c)
		switch {
		case c.Flags().Lookup("token-file") != nil, len(below) > 0 && len(below) == len(c.Commands()):
			names = append(names, name)
		default:
			names = append(names, below...)
		}
	}
	return names
}

// commandRows returns a row for each command below cmd that does something or has options. It omits the options that all querying
// commands share (those of asks): the page describes them only once.
func commandRows(cmd, asks *cobra.Command) (rows string) {
	for _, c := range cmd.Commands() {
		use, shells := strings.TrimSuffix(c.UseLine(), " [flags]"), c.Name() == "completion" // one command for each shell
		if c.Name() == "help" {
			continue
		}
		use = strings.ReplaceAll(use, " | ", " or ") // a bar would end the cell
		if shells {
			use += " SHELL"
		}
		except := (*cobra.Command)(nil)
		if c.Flags().Lookup("token-file") != nil {
			except = asks
		}
		options := optionNames(c, except)
		if !c.HasSubCommands() || shells || len(options) > 0 {
			rows += fmt.Sprintf("| `%s` | %s | %s |\n", strings.TrimPrefix(use, "leeward "), c.Short, strings.Join(options, " "))
		}
		if !shells {
			rows += commandRows(c, asks)
		}
	}
	return rows
}

// optionNames returns the names of the options of cmd itself. It omits those of its parents and, if except is not nil, those of that
// command.
func optionNames(cmd, except *cobra.Command) (names []string) {
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if f.Name == "help" || except != nil && except.Flags().Lookup(f.Name) != nil {
			return
		}
		names = append(names, "`--"+f.Name+"`")
	})
	return names
}
