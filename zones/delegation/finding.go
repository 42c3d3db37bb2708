package delegation

import (
	"fmt"
	"strings"

	"leeward/internal/util"
)

// Level is the severity of a finding.
type Level string

// The levels, from good to bad.
const (
	OK      Level = "ok"
	Note    Level = "note"    // worth knowing
	Warning Level = "warning" // works, but some registries refuse it or advise against it
	Error   Level = "error"   // does not work, or a registry refuses it
)

// Finding is the result of one test.
type Finding struct {
	Level  Level  `json:"level"`  // ok, note, warning or error
	Rule   Rule   `json:"rule"`   // see the list of rules in the manual
	Server string `json:"server"` // name and address; "": the whole delegation
	Text   string `json:"text"`   // what was found
	Do     string `json:"do"`     // what to do; "": nothing
}

// Rule is the name of a test.
type Rule string

// The rules, in the order in which findings are listed.
const (
	RuleCount     Rule = "count"
	RuleHostname  Rule = "hostname"
	RuleAlias     Rule = "alias"
	RuleAddress   Rule = "address"
	RuleFamilies  Rule = "families"
	RulePublic    Rule = "public"
	RuleNetworks  Rule = "networks"
	RuleColos     Rule = "colos"
	RuleSerial    Rule = "serial"
	RuleSOA       Rule = "soa"
	RuleNS        Rule = "ns"
	RuleGlueSame  Rule = "glue-same"
	RuleTimers    Rule = "timers"
	RulePrimary   Rule = "primary"
	RuleMailbox   Rule = "mailbox"
	RuleTTL       Rule = "ttl"
	RuleParent    Rule = "parent"
	RuleParentNS  Rule = "parent-ns"
	RuleGlue      Rule = "glue"
	RuleLeftover  Rule = "leftover"
	RuleSite      Rule = "site"
	RuleReferral  Rule = "referral"
	RuleDNSKEY    Rule = "dnskey"
	RuleDS        Rule = "ds"
	RuleSignature Rule = "signature"
	RuleCDS       Rule = "cds"
	RulePublish   Rule = "publish"
	RuleUDP       Rule = "udp"
	RuleTCP       Rule = "tcp"
	RuleTLS       Rule = "tls"
	RuleSource    Rule = "source"
	RuleAuthority Rule = "authority"
	RuleCase      Rule = "case"
	RuleRecursion Rule = "recursion"
	RuleTransfer  Rule = "transfer"
	RuleHeader    Rule = "header"
	RuleEDNS      Rule = "edns"
)

// Rules returns all rules.
func Rules() []Rule {
	return []Rule{RuleCount, RuleHostname, RuleAlias, RuleAddress, RuleFamilies, RulePublic, RuleNetworks, RuleColos,
		RuleSerial, RuleSOA, RuleNS, RuleGlueSame, RuleTimers, RulePrimary, RuleMailbox, RuleTTL, RuleParent,
		RuleParentNS, RuleGlue, RuleLeftover, RuleSite, RuleReferral, RuleDNSKEY, RuleDS, RuleSignature, RuleCDS,
		RulePublish, RuleUDP, RuleTCP, RuleTLS, RuleSource, RuleAuthority, RuleCase, RuleRecursion, RuleTransfer,
		RuleHeader, RuleEDNS}
}

// Report is the result of leeward check --delegation --json.
type Report struct {
	Zone     string    `json:"zone"`     // that was tested
	Good     bool      `json:"good"`     // no finding is an error
	Findings []Finding `json:"findings"` // the worst first
	Publish  []string  `json:"publish"`  // records that the parent should publish, as text
	Missing  []string  `json:"-"`        // those of Publish that it was not seen to have
	Untested []string  `json:"-"`        // the parts that could not be tested, in words
}

// judgement is the state while a delegation is checked.
type judgement struct {
	*Facts
	server   string // server that is being checked; "": the whole delegation
	findings []Finding
}

// find adds a finding.
func (j *judgement) find(level Level, rule Rule, text, do string) {
	j.findings = append(j.findings, Finding{level, rule, j.server, text, do})
}

// addOK records that a rule has passed. It does nothing if the rule already has a finding for this server, unless that
// finding is only a note.
func (j *judgement) addOK(rule Rule, format string, args ...any) {
	for _, f := range j.findings {
		if f.Rule == rule && f.Server == j.server && f.Level != Note {
			return
		}
	}
	j.find(OK, rule, fmt.Sprintf(format, args...), "")
}

// list joins names or addresses with commas. It omits the final dots of names.
func list[T any](of []T) string {
	words := util.Map(of, func(o T) string { return strings.TrimSuffix(fmt.Sprint(o), ".") })
	return strings.Join(words, ", ")
}

func bare(name string) string {
	if name == "." {
		return name
	}
	return strings.TrimSuffix(name, ".")
}
