package importer

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"leeward/internal/util"
	"leeward/steering"
)

// Limits and defaults of a check in the configuration.
const (
	maxTimeout  = 10 * time.Second
	maxInterval = time.Hour
	maxProbes   = 1000 // fall and rise
	maxExpect   = 255
)

// Check is a check of the peer. Its timeout is always set. Interval, Fall and Rise are 0 for Leeward's defaults.
type Check struct {
	Name string // name of the check on the peer
	steering.Check
	At Place
}

// WebStatus returns all assigned status codes from 200 to 399.
func WebStatus() []int {
	return []int{200, 201, 202, 203, 204, 205, 206, 207, 208, 226, 300, 301, 302, 303, 304, 305, 307, 308}
}

// key identifies the check, regardless of its name.
func (c *Check) key() string { return fmt.Sprintf("%#v", c.Check) }

// AddGroups adds groups that the peer probes with a check, or not at all if it is nil. A name has one check in Leeward,
// so AddGroups returns an error if the policy already has another.
func (w *Want) AddGroups(check *Check, groups ...Group) error {
	for _, g := range groups {
		g.Unprobed = g.Unprobed || check == nil
		w.Groups = append(w.Groups, g)
	}

	switch {
	case check == nil:
	case w.Check == nil:
		for i := range len(w.Groups) - len(groups) {
			w.Groups[i].Unprobed = true
		}
		w.Check = check
	case w.Check.key() != check.key():
		return fmt.Errorf("all of them have the check %s: make sure that they answer it", w.Check.Name)
	}
	return nil
}

// OtherCheck describes in notes why AddGroups returns an error.
const OtherCheck = "its addresses have another check than the rest of the name"

// fitChecks changes all checks so that the configuration accepts them, and notes the changes.
func (s *Site) fitChecks() {
	for w := range s.eachPolicy() {
		if w.Check != nil {
			s.fitCheck(w.Check)
		}
	}
}

func (s *Site) fitCheck(c *Check) {
	limit(s, c, "timeout", &c.Timeout, maxTimeout)
	limit(s, c, "interval", &c.Interval, maxInterval)
	limit(s, c, "fall", &c.Fall, maxProbes)
	limit(s, c, "rise", &c.Rise, maxProbes)

	if c.Path != "" {
		c.Path = requestPath(c.Path)
	}
	if len(c.Expect) > maxExpect || comment(c.Expect) != c.Expect {
		s.Lose(c.At, fmt.Sprintf("check %s: text %q", c.Name, util.Cut(c.Expect)), "the response must contain it",
			fmt.Sprintf("only the status counts: set expect to one line of at most %d octets", maxExpect))
		c.Expect = ""
	}
	isOdd := func(r rune) bool { return r >= 0x80 || !isAlphanumeric(byte(r)) && !strings.ContainsRune(".-_:[]", r) }
	if strings.ContainsFunc(c.Host, isOdd) {
		s.Lose(c.At, fmt.Sprintf("check %s: host %q", c.Name, c.Host), "not a valid host name",
			"requests have the address as their host: set host in the check")
		c.Host = ""
	}
	if isTooHigh := func(code int) bool { return code > 599 }; slices.ContainsFunc(c.Status, isTooHigh) {
		s.Lose(c.At, fmt.Sprintf("check %s: status %v", c.Name, c.Status), "", "codes above 599 count as failures")
		c.Status = slices.DeleteFunc(c.Status, isTooHigh)
	}
}

// limit reduces a setting of a check to the highest value that Leeward accepts.
func limit[T cmp.Ordered](s *Site, c *Check, key string, value *T, most T) {
	if *value > most {
		s.Lose(c.At, fmt.Sprintf("check %s: %s %v", c.Name, key, *value), "",
			fmt.Sprintf("reduced to %v, the limit in Leeward", most))
		*value = most
	}
}

// requestPath returns a path as HTTP sends it.
func requestPath(path string) string {
	var b strings.Builder
	b.WriteString("/")
	path = strings.TrimPrefix(path, "/")
	for i, c := range []byte(path) {
		isEscape := len(path) > i+2 && strings.Trim(path[i+1:i+3], "0123456789abcdefABCDEF") == ""
		if c <= ' ' || c >= 0x7f || c == '#' || c == '%' && !isEscape {
			fmt.Fprintf(&b, "%%%02X", c)
		} else {
			b.WriteByte(c)
		}
	}
	return b.String()
}

// urlTimeout is the timeout of a check that a policy writes as a URL.
const urlTimeout = 2 * time.Second

// plainText matches text that a policy can have without escapes.
var plainText = regexp.MustCompile(`^[^;"\\[:^print:]]*$`)

// asURL returns the check as a URL, with the fields of a policy that go with it, or "" if these cannot describe it.
func (c *Check) asURL() string {
	url := string(c.Type) + "://" + c.Host
	if usual := map[steering.CheckType]uint16{"http": 80, "https": 443}[c.Type]; c.Port != usual {
		port := fmt.Sprint(":", c.Port)
		url = strings.TrimSuffix(url, port) + port
	}
	url += c.Path

	// Without a host, a URL has the steered name, and a named check the address.
	got, _ := new(steering.Network).CheckOf(url)
	web := slices.Equal(c.Status, WebStatus()) && c.Host != "" && got.Host == c.Host && got.Path == c.Path
	if got.Port != c.Port || got.Verify != c.Verify || c.Timeout != urlTimeout || c.Fall+c.Rise+len(c.Headers) > 0 ||
		c.Type != steering.CheckTCP && !web || !plainText.MatchString(url+c.Expect) ||
		strings.TrimSpace(c.Expect) != c.Expect {
		return ""
	}

	if c.Expect != "" {
		url += "; expect=" + c.Expect
	}
	if c.Interval != 0 {
		url += "; interval=" + c.Interval.String()
	}
	return url
}

// namedChecks has the checks that policies do not write as a URL.
type namedChecks struct {
	list  []*Check
	names map[string]string // by Check.key
}

// namedChecks collects the checks that need a name, and names them.
func (s *Site) namedChecks() namedChecks {
	named, taken := namedChecks{names: map[string]string{}}, map[string]bool{}
	for w := range s.eachPolicy() {
		if c := w.Check; c != nil && named.names[c.key()] == "" && (c.asURL() == "" || w.isLarge()) {
			named.list, named.names[c.key()] = append(named.list, c), freeName(c.Name, taken)
		}
	}
	return named
}

// word returns the value of check= for a check.
func (n namedChecks) word(c *Check) string { return cmp.Or(n.names[c.key()], c.asURL()) }

func (n namedChecks) byName() map[string]steering.Check {
	checks := map[string]steering.Check{}
	for _, c := range n.list {
		checks[n.word(c)] = c.Check
	}
	return checks
}
