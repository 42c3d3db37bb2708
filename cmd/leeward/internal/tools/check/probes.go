package check

import (
	"errors"
	"os"
	"os/exec"
	"strings"

	"leeward/cluster/probe"
	"leeward/cmd/leeward/internal/admin"
	"leeward/cmd/leeward/internal/config"
	"leeward/cmd/leeward/internal/node/rights"
	"leeward/cmd/leeward/internal/tools/setup"
)

// noPing returns the error for a server that cannot send ICMP.
func noPing(who string) error {
	return errors.New(who + ` has no right to send ICMP: permit it with sysctl net.ipv4.ping_group_range="0 2147483647", ` +
		"or start the server with the ambient capability CAP_NET_RAW")
}

// MayPing returns why this process cannot send ICMP now, or nil.
func MayPing(*config.Config) error {
	if !probe.MayPing() {
		return noPing("the server's user")
	}
	return nil
}

// ServerMayPing returns why the server could not send ICMP, or nil. It runs as process.user if root starts it, or if
// the configuration is the installed one or names the user. Otherwise it runs like this process.
func ServerMayPing(cfg *config.Config, file string) error {
	server, _ := rights.Find(cfg.Process.User, false) // the server reports an error when it starts
	if server == nil || os.Geteuid() != 0 && file != setup.ConfigFile && !cfg.Process.Named {
		return MayPing(cfg)
	}
	if server.Root() || server.Current() && probe.MayPing() || rights.RawGranted() || server.MayPing(serviceGroups()) {
		return nil
	}

	granted, _ := exec.Command("systemctl", "show", "--property=AmbientCapabilities", "--value",
		"leeward.service").Output()
	if strings.Contains(string(granted), "cap_net_raw") { // empty without systemd
		return nil
	}
	return noPing("the server's user, " + server.Name + ",")
}

// RefusedTargets returns the addresses that this host's server refuses to probe. Only the server has the zones of
// primaries and the dynamic records, so nothing is known if it does not answer.
func RefusedTargets(cfg *config.Config) (warnings []string) {
	if z := cfg.Zones; cfg.Admin.Socket == "" || len(z.Secondary)+len(z.Follow)+len(z.Dynamic) == 0 {
		return nil
	}
	status, err := admin.AtSocket(cfg.Admin.Socket).Of(cfg.Node.Name).Status()
	if err != nil {
		return nil
	}

	for _, f := range status.Findings {
		if strings.Contains(f.Do, "steering.allow_targets") {
			warnings = append(warnings, f.Text+"; "+f.Do)
		}
	}
	return warnings
}
