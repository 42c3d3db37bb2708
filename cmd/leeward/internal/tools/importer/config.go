package importer

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"leeward/internal/util"
	"leeward/steering"
)

// configText returns the configuration: zones, colos and checks.
func (s *Site) configText(n *network, checks namedChecks, nets bool) (string, error) {
	var b strings.Builder
	fmt.Fprintf(&b, "# Made by leeward import %s. See %s for what is left to do and what could not be converted.\n", s.Peer, listFile)
	b.WriteString(s.zonesText())
	if nets || s.Database != "" {
		b.WriteString("steering:\n  geo:\n")
	}
	if s.Database != "" {
		path, err := filepath.Abs(s.Database)
		if err != nil {
			return "", err
		}
		fmt.Fprintf(&b, "    database: %s # of %s: copy it, and keep it up to date\n", yamlString(path), s.Peer)
	}
	if nets {
		fmt.Fprintf(&b, "    nets: %s\n", netsFile)
	}
	if len(n.colos) > 0 {
		b.WriteString("colos:\n")
	}
	for _, c := range n.colos {
		b.WriteString(coloText(c))
	}

	if len(checks.list) > 0 {
		b.WriteString("checks:\n")
	}
	for _, c := range checks.list {
		fmt.Fprintf(&b, "  - check: %s # %s\n%s", yamlString(checks.word(c)), comment(c.Name), checkText(c.Check))
	}
	return b.String(), nil
}

// coloText returns an item of the key "colos".
func coloText(c steering.Colo) string {
	u := c.Uplinks[0]
	addrs := util.Map(u.Prefixes, func(p netip.Prefix) string { return p.Addr().String() })
	text := fmt.Sprintf("  - name: %s\n", yamlString(c.Name))

	if len(addrs) > 0 {
		text += fmt.Sprintf("    addresses: %s\n", yamlList(addrs))
	}
	if len(u.Hosts) > 0 {
		text += fmt.Sprintf("    hosts: %s\n", yamlList(u.Hosts))
	}
	if !c.Unlocated {
		text += fmt.Sprintf("    location: {lat: %g, lon: %g}\n", c.Location.Lat, c.Location.Lon)
	}
	if place := u.Upstreams[0]; place != c.Name {
		text += fmt.Sprintf("    upstreams: [%s] # to drain all colos in this place: leeward drain upstream:%s\n",
			yamlString(place), place)
	}
	return text
}

// zonesText returns the part of the configuration below the key "zones". It lists a zone separately if its name cannot be a file name.
func (s *Site) zonesText() string {
	directory, files := "", ""
	for _, z := range s.Zones {
		if file := zoneFile(z.Origin); strings.HasSuffix(file, ".zone") {
			directory = "  directory: " + zonesDir + "\n"
		} else {
			files += fmt.Sprintf("    - {origin: %s, file: %s}\n", yamlString(Escape(z.Origin)),
				yamlString(zonesDir+"/"+file))
		}
	}
	if files != "" {
		files = "  files:\n" + files
	}
	return "zones:\n" + directory + files
}

// comment returns text as a single line.
func comment(text string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' || 0x7f <= r && r < 0xa0 || r == '\ufeff' || r == '\ufffd' || r == '\u2028' || r == '\u2029' {
			return ' '
		}
		return r
	}, text)
}

// checkText returns the keys of a check that differ from the defaults, one per line.
func checkText(c steering.Check) string {
	var b strings.Builder
	add := func(key, value string, given bool) {
		if given {
			fmt.Fprintf(&b, "    %s: %s\n", key, value)
		}
	}
	add("type", string(c.Type), true)
	add("port", fmt.Sprint(c.Port), c.Port != 0)
	add("path", strconv.Quote(c.Path), c.Path != "")
	add("host", strconv.Quote(c.Host), c.Host != "")
	add("status", strings.Join(strings.Fields(fmt.Sprint(c.Status)), ", "), len(c.Status) > 0)
	add("expect", strconv.Quote(c.Expect), c.Expect != "")
	add("headers", yamlList(c.Headers), len(c.Headers) > 0)
	add("command", yamlList(c.Command), len(c.Command) > 0)
	add("verify", "false", c.Type == steering.CheckHTTPS && !c.Verify)
	add("interval", c.Interval.String(), c.Interval != 0)
	add("timeout", c.Timeout.String(), c.Timeout != 0)
	add("fall", fmt.Sprint(c.Fall), c.Fall != 0)
	add("rise", fmt.Sprint(c.Rise), c.Rise != 0)
	return b.String()
}

func yamlList(values []string) string {
	return "[" + strings.Join(util.Map(values, yamlString), ", ") + "]"
}

// yamlString formats a string for YAML. It adds quotes unless the text is clearly a string without them.
func yamlString(s string) string {
	if isPlain.MatchString(s) && !strings.Contains(" null true false yes no on off y n ", " "+strings.ToLower(s)+" ") {
		return s
	}
	return strconv.Quote(s)
}

var isPlain = regexp.MustCompile(`^([A-Za-z_][A-Za-z0-9._/-]*|\d+\.\d+\.\d+\.\d+(/\d+)?)$`)
