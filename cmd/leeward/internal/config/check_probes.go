package config

import (
	"errors"
	"net/netip"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"

	"leeward/cluster/probe"
	"leeward/internal/util"
	"leeward/steering"
)

// probes validates the check of uplinks, and the named checks.
func (k checker) probes() {
	k.probe(&k.c.Check, "check")
	first := map[string]int{}
	for i := range k.c.Checks {
		c, path := &k.c.Checks[i], item("checks", i)
		if !k.clean(path) {
			continue
		}
		if j, ok := first[c.Name]; ok {
			k.badKey(path+".check", "%s is already the name of %s", c.Name, item("checks", j))
		}
		first[c.Name] = i
		k.complete(&c.Check, path)
		k.probe(&c.Check, path)
	}
}

// complete sets the defaults of a named check. The default times and counts are those of the check of uplinks. All other defaults are
// constant.
func (k checker) complete(c *steering.Check, path string) {
	from := k.c.Check
	for _, d := range []struct {
		key string
		set func()
	}{
		{"type", func() { c.Type = steering.CheckTCP }},
		{"interval", func() { c.Interval = from.Interval }},
		{"timeout", func() { c.Timeout = from.Timeout }},
		{"fall", func() { c.Fall = from.Fall }},
		{"rise", func() { c.Rise = from.Rise }},
		{"slow", func() { c.Slow = from.Slow }},
		{"path", func() { c.Path = "/" }},
		{"status", func() { c.Status = []int{200} }},
		{"verify", func() { c.Verify = true }},
		{"qtype", func() { c.Qtype = "SOA" }},
	} {
		if !k.isSet(path + "." + d.key) {
			d.set()
		}
	}
}

// probe validates a check, and clears the keys that other types of checks use.
//
//	type         keys
//	http, https  path, host, status, verify, expect, headers
//	dns          name (required), qtype
//	exec         command (required)
func (k checker) probe(check *steering.Check, path string) {
	if !k.clean(path + ".type") {
		return
	}
	port := probe.UsualPort(check.Type)
	if port == 0 {
		hasPort := func(name string) bool { return probe.UsualPort(steering.CheckType(name)) != 0 }
		k.onlyFor(util.Series(util.Filter(probe.Types(), hasPort), "and"), check.Type, path, "port")
	}
	if !k.isSet(path + ".port") {
		check.Port = port
	}

	isHTTP := check.Type == steering.CheckHTTP || check.Type == steering.CheckHTTPS
	isDNS := check.Type == steering.CheckDNS
	if !isHTTP {
		check.Path, check.Host, check.Status, check.Verify = "", "", nil, false
		k.onlyFor("http and https", check.Type, path, "path", "host", "status", "verify", "expect", "headers")
	} else if k.clean(path + ".headers") {
		k.headers(check, path+".headers")
	}
	if check.Type == steering.CheckExec {
		k.program(check, path)
	} else {
		k.onlyFor("exec", check.Type, path, "command")
	}
	if !isDNS {
		check.Name, check.Qtype = "", ""
		k.onlyFor("dns", check.Type, path, "name", "qtype")
	}
	if isHTTP && len(check.Status) == 0 && k.clean(path+".status") {
		k.badKey(path+".status", "requires at least one status")
	}
	if isDNS && check.Name == "" && k.clean(path+".name") {
		k.badKey(path, "type dns requires name")
	}
	k.probeTimes(check, path)
}

// checkOff is the consequence that a warning names if a check lacks its secret, its program or a right.
const checkOff = "this node does not probe with this check"

// headers reads the secrets of a check's headers.
func (k checker) headers(check *steering.Check, path string) {
	read := func(written string) string {
		file := written
		if !filepath.IsAbs(file) {
			file = filepath.Join(k.dir, file)
		}

		secret, _ := k.private(path, checkOff, file)
		if strings.ContainsFunc(secret, unicode.IsControl) {
			k.badFile(path, checkOff, "%s has control characters", file)
			secret = ""
		}
		check.Secrets[written] = secret
		return ""
	}

	for _, header := range check.Headers {
		if check.Secrets == nil {
			check.Secrets = steering.Secrets{}
		}
		switch name, _, _ := strings.Cut(strings.ToLower(header), ":"); {
		case name == "host":
			k.badKey(path, "use the key host for the Host header")
		case slices.Contains([]string{"connection", "content-length", "transfer-encoding", "trailer",
			"accept-encoding"}, name):
			k.badKey(path,
				"%s cannot be set: a probe has no body, reads one plain response, and closes its connection", name)
		case strings.Contains(steering.ExpandHeader(header, read), "{file:"):
			k.badKey(path, `{file: lacks its } (example: "Authorization: Bearer {file:token}")`)
		}
	}
}

// execTimeout is the default timeout of a program, which needs longer than a connection.
const execTimeout = 5 * time.Second

// program validates a check of type exec.
func (k checker) program(check *steering.Check, path string) {
	if !k.isSet(path + ".timeout") {
		check.Timeout = max(check.Timeout, min(execTimeout, 10*check.Interval))
	}

	switch key := path + ".command"; {
	case !k.clean(key):
	case len(check.Command) == 0:
		k.badKey(path, "type exec requires command")
	case !filepath.IsAbs(check.Command[0]):
		k.badKey(key, "%q is not an absolute path", check.Command[0])
	}
}

// guard gives the network the limits of probes, and checks that the server can make the probes of all checks.
func (k checker) guard(mayPing func(*Config) error) {
	c := k.c
	if c.Network == nil || !k.clean("check", "checks", "steering.allow_targets") {
		return
	}

	guard := steering.Guard{Allow: c.Steering.AllowTargets}
	if mayPing != nil {
		guard.MayPing = func() error { return mayPing(c) }
	}
	if c.Network = c.Network.WithGuard(guard); c.Cluster != nil {
		c.Network = c.Network.WithNodes(util.Map(c.Cluster.Nodes, func(n ListedNode) []netip.Addr { return n.Addresses }))
	}
	if mayPing == nil {
		return
	}

	k.possible(c.Check, "check")
	for i, named := range c.Checks {
		k.possible(named.Check, item("checks", i))
	}
}

// possible checks that this host lets the server make a probe.
func (k checker) possible(check steering.Check, path string) {
	switch check.Type {
	case steering.CheckICMP:
		if err := k.c.Network.MayPing(); err != nil {
			k.badFile(path+".type", checkOff, "%s", err)
		}
	case steering.CheckExec:
		if _, err := exec.LookPath(check.Command[0]); err != nil {
			k.badFile(path+".command", checkOff, "%s cannot be run: %s",
				check.Command[0], util.WithoutPath(errors.Unwrap(err)))
		}
	}
}

// onlyFor refuses keys of other types.
func (k checker) onlyFor(types string, is steering.CheckType, path string, options ...string) {
	for _, name := range options {
		if path := path + "." + name; k.isSet(path) {
			k.badKey(path, "valid for type %s only, not for %s", types, is)
		}
	}
}

// probeTimes refuses timeouts so long that more than ten probes of a target would run at once. It also refuses a limit for slow answers
// that is not below the timeout.
func (k checker) probeTimes(check *steering.Check, path string) {
	if k.clean(path+".timeout", path+".interval") && check.Timeout > 10*check.Interval {
		k.badKey(path+".timeout", "%s is more than ten times %s.interval (%s)", check.Timeout, path, check.Interval)
	}
	if k.clean(path+".timeout", path+".slow") && check.Slow >= check.Timeout {
		k.badKey(path+".slow", "%s is not less than %s.timeout (%s)", check.Slow, path, check.Timeout)
	}
}

// checksByName returns a map from the names of checks to the checks.
func (c *Config) checksByName() map[string]steering.Check {
	checks := make(map[string]steering.Check, len(c.Checks))
	for _, n := range c.Checks {
		checks[n.Name] = n.Check
	}
	return checks
}
