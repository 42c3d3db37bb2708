package peers

import (
	"net/netip"
	"os/exec"
)

// The fields and the method of Program are released, but apidiff does not look into the internal package that has them.
var (
	_ Program = struct {
		Name, Path string
		Args       []string
		Settings   func(string, netip.AddrPort) string
		Env        []string
	}{}
	_ func(Program, string, netip.AddrPort) (*exec.Cmd, error) = Program.Command
)
