package main

import (
	"cmp"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"leeward/cmd/leeward/internal/config"
	"leeward/cmd/leeward/internal/node/lifecycle"
	"leeward/cmd/leeward/internal/tools/setup"
)

const defaultConfig = setup.ConfigFile

func serveCommand() *cobra.Command {
	var file string
	var lastGood bool
	cmd := &cobra.Command{
		Use:   "serve",
		Short: "Answer queries until stopped",
		Long: `Answer queries until stopped.

Edited zone files are loaded automatically, and SIGHUP reloads the configuration too. After an error the old version stays in
service. After SIGTERM the node goes on answering queries for process.grace, so that others notice; SIGINT or a second signal
stops it at once.

If the configuration has an error, the server does not start, with exit code 2. With --last-good it starts with the configuration
that it last served with, and reports the error until it is corrected.`,
		Example: `  leeward serve --last-good --config /etc/leeward/leeward.yaml
  leeward serve --config leeward.yaml --node-name ns1-ams --node-colo ams
  LEEWARD_NODE_NAME=ns1-ams leeward serve`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return serve(cmd.Context(), start{file: file, flags: cmd.Flags(), lastGood: lastGood, stderr: cmd.ErrOrStderr()})
		},
	}
	configFlag(cmd, &file)
	cmd.Flags().BoolVar(&lastGood, "last-good", false, "use the last good configuration if the file has an error")
	cmd.Flags().String("node-name", "", "`NAME` of this node, unique in the cluster (node.name)")
	cmd.Flags().String("node-colo", "", "`COLO` of this node (node.colo)")
	return cmd
}

func configFlag(cmd *cobra.Command, file *string) {
	cmd.Flags().StringVar(file, "config", defaultConfig, "configuration `FILE`: .yaml, .toml or .json")
}

// loadConfig reads a configuration with the environment of this process. Its errors are usage errors.
func loadConfig(file string, flags *pflag.FlagSet) (*config.Config, error) {
	return readConfig(config.Options{File: file, Flags: flags, Environ: os.Environ()})
}

func readConfig(o config.Options) (*config.Config, error) {
	host, err := os.Hostname()
	if err != nil {
		host = ""
	}
	o.Ignore, o.HostName, o.Version = append(lifecycle.ProgramVariables(), tokenVariable), host, version
	o.Addresses = hostAddresses()
	if os.Geteuid() != 0 && !setup.IsConfigDirectory(cmp.Or(o.Directory, filepath.Dir(o.File))) {
		o.Access = accessTo
	}
	cfg, err := config.Load(o)
	if err != nil {
		return nil, usageError{err}
	}
	return cfg, nil
}
