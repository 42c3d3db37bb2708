package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"leeward/zones"
	"leeward/zones/delegation"
)

// TestDocumentedSOAs checks the timers of each SOA record that users may copy: those of the manual, the examples, the
// packages and the demo.
func TestDocumentedSOAs(t *testing.T) {
	comment := regexp.MustCompile(`;.*`)
	record := regexp.MustCompile(`\bSOA\s+\S+\s+\S+[\s(]+\d+((?:[\s(]+\d\w*){4})`)

	for _, root := range []string{docsDir, examplesDir, "../../packaging", "internal/tools/demo"} {
		found := 0
		err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() || strings.HasSuffix(path, "_test.go") {
				return err
			}

			text, err := os.ReadFile(path)
			for _, m := range record.FindAllSubmatch(comment.ReplaceAll(text, nil), -1) {
				found++
				for _, fault := range timerFaults(t, strings.ReplaceAll(oneSpace(string(m[1])), "(", "")) {
					t.Errorf("%s: %s", path, fault)
				}
			}
			return err
		})
		if err != nil || found == 0 {
			t.Errorf("%s: %d SOA records, %v", root, found, err)
		}
	}

	for timers, want := range map[string]int{"4h 1h 1w 5m": 0, "3600 600 604800 300": 3, "4h 1h 2w 5m": 1} {
		if got := timerFaults(t, timers); len(got) != want {
			t.Errorf("%s: got %q, want %d faults", timers, got, want)
		}
	}
}

// timerFaults returns the warnings that the last four fields of an SOA record draw from check --delegation, or once the
// zone is signed and transferred.
func timerFaults(t *testing.T, timers string) (faults []string) {
	t.Helper()
	soa, err := dns.NewRR("example.com. SOA ns1.example.com. hostmaster.example.com. 1 " + timers)
	if err != nil {
		t.Fatal(err)
	}

	manual, err := os.ReadFile(filepath.Join(docsDir, "guides/delegation.md"))
	if err != nil {
		t.Fatal(err)
	}

	const zone = "example.com."
	server := delegation.Server{Host: "ns1." + zone, Replies: map[string]delegation.Reply{}}
	for _, q := range delegation.First(zone) {
		reply := new(dns.Msg).SetReply(q.Msg)
		reply.Authoritative, reply.Answer = true, []dns.RR{soa}
		server.Replies[q.Name] = delegation.Reply{Msg: reply}
	}
	for _, f := range delegation.Judge(&delegation.Facts{Zone: zone, Servers: []delegation.Server{server}}).Findings {
		if f.Rule == delegation.RuleTimers && f.Level != delegation.OK {
			faults = append(faults, f.Text)
			if advice, _, _ := strings.Cut(f.Do, " ("); !strings.Contains(string(manual), " 1 "+advice+"\n") {
				t.Errorf("the manual does not have the timers of the advice %q", f.Do)
			}
		}
	}

	if time.Duration(soa.(*dns.SOA).Expire)*time.Second > zones.ShortestValidity {
		faults = append(faults, "expire in the SOA is longer than signatures last")
	}
	return faults
}
