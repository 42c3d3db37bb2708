package main

import (
	"os/exec"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"leeward/cmd/internal/tool"
	"leeward/cmd/leeward-bench/internal/wire"
	"leeward/dnsserver/interop/testenv"
)

// TestSmoke runs some benchmarks briefly, with Leeward alone.
func TestSmoke(t *testing.T) {
	testenv.Long(t)
	if testing.Short() {
		t.Skip("builds and starts leeward")
	}
	if _, err := exec.LookPath("go"); err != nil {
		t.Skip("go is not installed: leeward cannot be built")
	}
	args := []string{"--peers", "", "--rounds", "1", "--seconds", "0.05", "--small",
		"static", "steered-ecs", "policies", "tcp-once", "tcp-pipelined", "tls", "attack", "names", "edit", "growth"}
	if runtime.NumCPU() < 2 {
		args = append(args, "--load-cpu", "0")
	}
	var stdout, stderr strings.Builder
	if code := tool.Run(rootCommand(), args, &stdout, &stderr); code != tool.ExitDone {
		t.Fatalf("exit code %d\n%s\n%s", code, stdout.String(), stderr.String())
	}
	figure := regexp.MustCompile(`(?m)^\| leeward +\| +[0-9.]+ \|`)
	if n := len(figure.FindAllString(stdout.String(), -1)); n != 7 {
		t.Errorf("%d benchmarks have a result for leeward, want 7:\n%s", n, stdout.String())
	}
	if !regexp.MustCompile(`(?m)^\| fallback +\| +[0-9.]+ \| +[0-9.]+ \|`).MatchString(stdout.String()) {
		t.Errorf("the result or ratio of a policy is missing:\n%s", stdout.String())
	}
	if !regexp.MustCompile(`(?m)^\| 100 +\|( +[0-9.]+ \|){7}$`).MatchString(stdout.String()) {
		t.Errorf("a result for many zones is missing:\n%s", stdout.String())
	}
	if !regexp.MustCompile(`(?m)^\| resumed handshake, leeward +\| +[0-9.]+ \|`).MatchString(stdout.String()) {
		t.Errorf("a result for TLS is missing:\n%s", stdout.String())
	}
	for _, note := range []string{
		`The limit of 1.10 was not checked: there is no result for gdnsd\.`,
		`(?s)## names.*not checked: there is no result for knot.*no result for gdnsd.*## edit`,
		`--small uses a hundredth of the data`,
	} {
		if !regexp.MustCompile(note).MatchString(stdout.String()) {
			t.Errorf("no note matches %q:\n%s", note, stdout.String())
		}
	}
}

// TestInKernel runs the benchmark of answers in the kernel briefly, with Leeward alone.
func TestInKernel(t *testing.T) {
	testenv.Long(t)
	if testing.Short() {
		t.Skip("builds and starts leeward")
	}
	if err := wire.Permitted(); err != nil {
		t.Skip("needs root: ", err)
	}
	var stdout, stderr strings.Builder
	if code := tool.Run(rootCommand(), []string{"--peers", "", "--rounds", "1", "--seconds", "0.05", "--small", "--load-cpu", strconv.Itoa(runtime.NumCPU() - 1), "xdp"}, &stdout, &stderr); code == tool.ExitUsage {
		t.Fatalf("%s\n%s", stdout.String(), stderr.String())
	}
	for _, row := range []string{
		`static, leeward +\| +10000 \|.* [1-9][0-9]* %`,
		`static, leeward over sockets +\| +10000 \|.* 0 %`,
		`steered, leeward +\| +10000 \|`,
		`weights, leeward +\| +60000 \|`,
		`pins, leeward +\| +60000 \|`,
		`ramp, leeward +\| +60000 \|`,
	} {
		if !regexp.MustCompile(`(?m)^\| ` + row).MatchString(stdout.String()) {
			t.Errorf("no line matches %q:\n%s", row, stdout.String())
		}
	}
}

// TestProbes runs the benchmark of probes briefly.
func TestProbes(t *testing.T) {
	testenv.Long(t)
	if err := wire.Permitted(); err != nil {
		t.Skip("needs root: ", err)
	}
	var out strings.Builder
	code := tool.Run(rootCommand(), []string{"--peers", "gdnsd", "--rounds", "1", "--seconds", "2", "--small", "probes"}, &out, &out)
	if code != tool.ExitDone || !regexp.MustCompile(`(?m)^\| leeward +\| +[0-9.]+ \| +[1-9]`).MatchString(out.String()) {
		t.Errorf("exit code %d\n%s", code, out.String())
	}
}

// TestAddresses runs the benchmark of many addresses with few.
func TestAddresses(t *testing.T) {
	testenv.Long(t)
	if err := wire.Permitted(); err != nil {
		t.Skip("needs root: ", err)
	}
	var out strings.Builder
	code := tool.Run(rootCommand(), []string{"--seconds", "0.5", "--small", "addresses"}, &out, &out)
	if code != tool.ExitDone || !strings.Contains(out.String(), "One of 200 addresses") {
		t.Errorf("exit code %d\n%s", code, out.String())
	}
}

func TestUsage(t *testing.T) {
	for _, row := range []struct {
		args []string
		code int
		says string
	}{
		{[]string{"--list"}, tool.ExitDone, "steered-ecs  "},
		{[]string{"--help"}, tool.ExitDone, "leeward-bench static steered"},
		{[]string{"sttic"}, tool.ExitUsage, `unknown benchmark "sttic"`},
		{[]string{"--peers", "djbdns", "static"}, tool.ExitUsage, `unknown server "djbdns" (known: nsd, knot, gdnsd, bind, pdns)`},
		{[]string{"--rounds", "0", "static"}, tool.ExitUsage, "must be positive"},
		{[]string{"--round", "3"}, tool.ExitUsage, "unknown flag: --round"},
	} {
		var out strings.Builder
		if code := tool.Run(rootCommand(), row.args, &out, &out); code != row.code || !strings.Contains(out.String(), row.says) {
			t.Errorf("%v: exit code %d\n%s", row.args, code, out.String())
		}
	}
}
