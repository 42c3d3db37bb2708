package pdns

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"leeward/cmd/leeward/internal/tools/importer"
	"leeward/steering"
)

// defaultTimeout is the time limit of PowerDNS's probes.
const defaultTimeout = 2 * time.Second

// selectors say which addresses an answer has.
type selectors struct {
	up     string // of those that are up
	backup string // if all are down; "": the default
}

// options reads {selector='all', ...} into a check. It notes options that cannot be converted.
//
//	option               in Leeward
//	selector             the policy
//	backupSelector       empty=closed for 'empty'
//	timeout, interval    the same keys of the check
//	minimumFailures      fall
//	httpcode             status
//	stringmatch          expect
//	useragent            headers
func (c carrier) options(e *expr, check *importer.Check) (selectors, error) {
	s := selectors{up: "random"}
	if e.kind != sign {
		return s, fmt.Errorf("the options are not a table")
	}

	for _, f := range e.fields {
		value := f.value.text
		switch f.key {
		case "selector":
			known := []string{"all", "hashed", "pickclosest", "random"}
			if s.up = value; !slices.Contains(known, value) {
				c.note("selector="+value, "", "it counts as random (selectors: "+strings.Join(known, ", ")+")")
			}
		case "backupSelector":
			s.backup = value
		case "timeout":
			c.positive(f, func(n int) { check.Timeout = time.Duration(n) * time.Second })
		case "interval":
			c.positive(f, func(n int) { check.Interval = time.Duration(n) * time.Second })
		case "minimumFailures":
			c.positive(f, func(n int) { check.Fall = n })
		case "httpcode":
			c.status(f, check)
		case "stringmatch", "useragent":
			c.request(f, check)
		case "failOnIncompleteCheck":
			if value == "true" {
				c.note(f.key+"=true", "the answer is SERVFAIL until the first probe has ended",
					"addresses count as up until then")
			}
		default:
			c.note(strings.TrimSpace(f.key+"="+value), "a setting of the probe",
				"the check has no such setting: see docs/reference/configuration.md")
		}
	}

	alike := strings.NewReplacer("hashed", "random").Replace
	if s.backup != "" && s.backup != "empty" && kindOf(alike(s.backup)) != kindOf(alike(s.up)) {
		c.note("backupSelector="+s.backup, "it chooses addresses when all are down",
			"Leeward chooses as it does when all are up")
	}
	return s, nil
}

// positive passes the value of an option to set, or notes that it is not a positive integer.
func (c carrier) positive(f field, set func(int)) {
	n, err := strconv.ParseUint(f.value.text, 10, 31)
	if err != nil || n == 0 {
		c.note(f.key+"="+f.value.text, "not a positive integer",
			"the default applies: correct the check in the configuration")
		return
	}
	set(int(n))
}

// status converts httpcode. Like PowerDNS, it ignores the option in ifportup.
func (c carrier) status(f field, check *importer.Check) {
	code, err := strconv.Atoi(f.value.text)
	switch {
	case check.Type == steering.CheckTCP:
	case err != nil || code < 100:
		c.note(f.key+"="+f.value.text, "not a status code", "the check accepts 200 to 399")
	default:
		check.Status = []int{code}
	}
}

// request converts stringmatch and useragent. Like PowerDNS, it ignores them in ifportup.
func (c carrier) request(f field, check *importer.Check) {
	switch text := f.value.text; {
	case check.Type == steering.CheckTCP:
	case f.key == "stringmatch":
		check.Expect = text
	case strings.ContainsFunc(text, unicode.IsControl) || strings.Contains(text, "{"): // {file:PATH} would send a file
		c.note(f.key+"="+strconv.Quote(text), "", "not a valid header in Leeward: add headers to the check by hand")
	default:
		check.Headers = []string{"User-Agent: " + text}
	}
}
