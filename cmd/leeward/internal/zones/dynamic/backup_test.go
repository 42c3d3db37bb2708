package dynamic

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"leeward/dnsserver/interop/testenv"
	"leeward/zones"
	"leeward/zones/update"
)

// The first entry of the new log has all records of the backup. It needs much longer than other entries to arrive.
func TestUpdatesAfterLargeRestore(t *testing.T) {
	testenv.Long(t)
	const names = 300
	set, saved := zones.NewSet(parseZone(t)), noRecords()
	for i := range names {
		u := newUpdate(t, fmt.Sprintf("n%d.example.com", i), "192.0.2.1")
		u.Changes[0].Type, u.Changes[0].RData = dns.TypeTXT, strings.Repeat("\xff"+strings.Repeat("x", 255), 230)
		entry, _ := update.EvaluateSigned(set, nil, &update.State{}, []update.Request{u})
		saved = saved.with(entry)
	}
	backup := saved.encode()
	if len(backup) < 16<<20 {
		t.Fatalf("only %d octets", len(backup))
	}

	onSite(t, func(s *site) {
		for _, node := range s.voters {
			if _, err := Restore(filepath.Join(s.dir, node), backup, nil); err != nil {
				s.t.Fatal(err)
			}
		}
		s.up(s.voters...)
		s.running["a"].add(s.t, "first.example.com", "192.0.2.9") // the client gives up, and repeats it
		time.Sleep(time.Minute)

		s.add("a", "first")
		time.Sleep(time.Second)
		s.expect("b", names+1)
	}, "a", "b")
}
