package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestRefuseDynamic(t *testing.T) {
	const (
		keys    = "zones:\n  directory: z\n  keys: [{name: k8s.example, secret: c2l4dGVlbiBvY3RldHMhIQ==}]\n"
		dynamic = keys + "  dynamic: [{key: k8s.example}]\n"
		cluster = "cluster:\n  listen: 127.0.0.1:0\n"
	)
	refuse(t, []refusal{
		{name: "no voters", text: dynamic + cluster, want: `leeward.yaml:4: zones.dynamic: requires cluster.voters: list the names of 1, 3 or 5 nodes, and the same on all nodes, such as voters: [ns1]`},
		{name: "nowhere to store", text: dynamic + "state: {directory: ''}\n", want: `leeward.yaml:5: state.directory: zones.dynamic requires a directory`},
		{name: "voters without state", text: keys + cluster + "  voters: [ns1]\nstate: {directory: ''}\n", want: `leeward.yaml:7: state.directory: cluster.voters requires a directory`},
		{name: "voters", text: keys + cluster + "  voters: [ns2, ns1, ns2]\n", want: `leeward.yaml:6: cluster.voters[2]: "ns2" is listed twice`},
		{name: "empty voters", text: keys + cluster + "  voters: []\n", want: `leeward.yaml:6: cluster.voters: requires at least one node`},
		{name: "unknown key", text: keys + "  dynamic: [{key: k8s.exmaple}]\n", want: `leeward.yaml:4: zones.dynamic[0].key: there is no key "k8s.exmaple." in zones.keys: did you mean k8s.example.?`},
		{name: "no key", text: keys + "  dynamic: [{zones: example.com}]\n", want: `leeward.yaml:4: zones.dynamic[0]: key is missing`},
		{name: "types", text: keys + "  dynamic:\n    - {key: k8s.example, types: [A, AAA, ANY]}\n", want: `
leeward.yaml:5: zones.dynamic[0].types[1]: unknown record type "AAA"
leeward.yaml:5: zones.dynamic[0].types[2]: unknown record type "ANY"
`},
		{name: "empty lists", text: keys + "  dynamic:\n    - {key: k8s.example, zones: []}\n    - {key: k8s.example, prefixes: []}\n    - {key: k8s.example, names: [], types: []}\n", want: `
leeward.yaml:5: zones.dynamic[0].zones: must not be empty: remove it to permit all
leeward.yaml:6: zones.dynamic[1].prefixes: must not be empty: remove it to permit all
leeward.yaml:7: zones.dynamic[2].names: must not be empty: remove it to permit all
leeward.yaml:7: zones.dynamic[2].types: must not be empty: remove it to permit all
`},
		{name: "names", text: keys + "  dynamic:\n    - key: k8s.example\n      zones: [example.com, Bücher.example]\n      names:\n        - example.com\n        - '*.example.com.'\n" +
			"        - www.BÜCHER.example\n        - www\n        - www.example.org\n        - '*.com'\n        - www.*.example.com\n        - '*'\n", want: `
leeward.yaml:11: zones.dynamic[0].names[3]: www. is in none of the zones of this rule (example.com., xn--bcher-kva.example.): write names in full
leeward.yaml:12: zones.dynamic[0].names[4]: www.example.org. is in none of the zones of this rule (example.com., xn--bcher-kva.example.): write names in full
leeward.yaml:13: zones.dynamic[0].names[5]: *.com. is in none of the zones of this rule (example.com., xn--bcher-kva.example.): write names in full
leeward.yaml:14: zones.dynamic[0].names[6]: www.*.example.com.: * must be the first label, as in *.apps.example.com
leeward.yaml:15: zones.dynamic[0].names[7]: *. is in none of the zones of this rule (example.com., xn--bcher-kva.example.): write names in full
`},
	})
}

// TestDynamicAlone: a node without a cluster needs only the rule.
func TestDynamicAlone(t *testing.T) {
	c, _ := mustLoad(t, "leeward.yaml", "zones:\n  directory: z\n  keys: [{name: k, secret: c2l4dGVlbiBvY3RldHMhIQ==}]\n  dynamic: [{key: K., names: ['*.BÜCHER.example', '*'], types: dsync}]\n", nil)
	if got := fmt.Sprint(c.Zones.Dynamic); got != "[{[] [] k. [*.xn--bcher-kva.example. *.] [TYPE66] }]" {
		t.Error(got)
	}
}

// TestMisspelledVoter has the rows of the table above isVariant().
func TestMisspelledVoter(t *testing.T) {
	for _, row := range []struct {
		node, voters string
		warn         bool
	}{
		{"ns1-ams", "[NS1-ams, ns2-lhr]", true},
		{"ns1-ams", "[ns1-ams.example.net, ns2-lhr.example.net]", true},
		{"ns1-ams.example.net", "[ns1-ams, ns2-lhr]", true},
		{"ns1-ams", "[ns2-lhr, ns1-asm]", true},
		{"ns1-ams", "[ns1-asm, ns1-ams]", false},
		{"ns4", "[ns1, ns2, ns3, ns14]", false},
		{"ns.ams", "[ns.lhr]", false},
	} {
		c, _ := mustLoad(t, "leeward.yaml", "node: {name: "+row.node+"}\nzones: {directory: z}\ncluster: {listen: 127.0.0.1:0, voters: "+row.voters+"}\n", nil)
		if got := strings.Join(c.Warnings, "\n"); row.warn != strings.Contains(got, "did you mean this node?") {
			t.Errorf("%s among %s: %q", row.node, row.voters, got)
		}
	}
}
