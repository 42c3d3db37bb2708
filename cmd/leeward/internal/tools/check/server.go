package check

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"leeward/cmd/leeward/internal/config"
	"leeward/cmd/leeward/internal/node/rights"
	"leeward/cmd/leeward/internal/tools/setup"
)

// AsServer repeats the check of a configuration as the server's user, who may not read all files that root can. It returns an error if
// access is denied.
//
//	started by      configuration                     result
//	another user    any                               nil: the check itself has read the files
//	root            elsewhere, without process.user   nil: it may be a draft
//	root            any other                         as described
func AsServer(cfg *config.Config, file string) error {
	if os.Geteuid() != 0 || file != setup.ConfigFile && !cfg.Process.Named {
		return nil
	}
	server, err := rights.Find(cfg.Process.User, false)
	if cfg.Process.User == "" || err != nil || server == nil || server.Root() {
		return nil // the server stays root, or reports the error when it starts
	}
	program, err := os.Executable()
	if err != nil {
		return nil
	}
	if file, err = filepath.Abs(file); err != nil {
		return err
	}
	var stderr bytes.Buffer
	again := exec.Command(program, "check", "--config", file)
	again.Dir, again.Stderr, again.SysProcAttr = "/", &stderr, server.Process()
	again.SysProcAttr.Credential.Groups = append(again.SysProcAttr.Credential.Groups, serviceGroups()...)
	if _, failed := errors.AsType[*exec.ExitError](again.Run()); !failed {
		return nil
	}
	var denied []string
	for line := range strings.Lines(stderr.String()) {
		if strings.Contains(line, "permission denied") {
			denied = append(denied, strings.TrimPrefix(strings.TrimPrefix(strings.TrimSpace(line), "leeward: "), "error: "))
		}
	}
	if len(denied) == 0 {
		return nil
	}
	return fmt.Errorf("the server's user, %s, cannot read all files (to permit it: chgrp %[1]s FILE; chmod g+r FILE):\n%s", server.Name, strings.Join(denied, "\n"))
}

// serviceGroups returns the groups that systemd gives the service besides those of its user.
func serviceGroups() (list []uint32) {
	names, _ := exec.Command("systemctl", "show", "--property=SupplementaryGroups", "--value", "leeward.service").Output() // fails without systemd
	for _, name := range strings.Fields(string(names)) {
		if group, err := user.LookupGroup(name); err == nil {
			name = group.Gid
		}
		if gid, err := strconv.ParseUint(name, 10, 32); err == nil {
			list = append(list, uint32(gid))
		}
	}
	return list
}

// MissingAddresses returns a warning for each address that this host does not have. The server does not start without it. It is no error,
// because the address may come later: when an image is started, or a service adds it.
func MissingAddresses(key string, listen []netip.AddrPort) (warnings []string) {
	for _, a := range listen {
		if a.Addr().IsUnspecified() {
			continue
		}
		conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(a.Addr(), 0))) // any port: the server uses its own
		if err == nil {
			conn.Close()
		} else if errors.Is(err, syscall.EADDRNOTAVAIL) {
			warnings = append(warnings, fmt.Sprintf("%s: %s is not an address of this host, so the server would not start now", key, a.Addr()))
		}
	}
	return warnings
}
