package consensus

import (
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

// TestNextChange has the rows of the table above nextChange. Members are voters in upper case, and others in lower case; a "-" marks dead
// nodes, and a "!" those that have been gone for days.
func TestNextChange(t *testing.T) {
	for _, test := range []struct{ members, leader, listed, step, node string }{
		{"A B C- d", "A", "a b d", demote, "c"},
		{"A B C D", "A", "a b d", demote, "c"},
		{"A B C", "A", "a", demote, "b"},
		{"A B C D", "A", "b c d", handOver, ""},
		{"A B C d", "A", "a b d", promote, "d"},
		{"A b", "A", "b", promote, "b"},
		{"A B", "A", "b", handOver, ""},
		{"A B C d! e-", "A", "a b c", forget, "d"},
		{"A B C d-", "A", "a b d", nothing, ""},
		{"A B C!", "A", "a b c", nothing, ""},
		{"A B C d", "A", "a b c", nothing, ""},
		{"A", "A", "b", nothing, ""},
	} {
		var members []raft.Server
		living, gone := map[string]bool{}, map[string]bool{}
		for _, m := range strings.Fields(test.members) {
			name := strings.ToLower(strings.Trim(m, "-!"))
			member := raft.Server{ID: raft.ServerID(name), Suffrage: raft.Nonvoter}
			if m[0] < 'a' {
				member.Suffrage = raft.Voter
			}
			members = append(members, member)
			living[name], gone[name] = len(m) == 1, strings.HasSuffix(m, "!")
		}
		step, node := nextChange(members, strings.ToLower(test.leader), strings.Fields(test.listed), living, gone)
		if step != test.step || node != test.node {
			t.Errorf("%s, leader %s, listed %s: got %q %s, want %q %s", test.members, test.leader, test.listed, step, node, test.step, test.node)
		}
	}
}
