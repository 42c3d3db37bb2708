package hosts

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestDeadResolverIsLoggedOnceAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		n := startNode(t, nil, giving("192.0.2.1"))
		n.Logger = slog.New(slog.NewTextHandler(&log, nil))
		n.serve("@ ALIAS a.example.\nwww ALIAS b.example.")
		n.pass(time.Second)

		n.set(func(string) result { return result{cause: NoResolver, detail: "connection refused"} })
		n.pass(115 * time.Second)
		n.stop()
		if got := log.String(); strings.Count(got, "no resolver answers") != 1 || !strings.Contains(got, "connection refused") {
			t.Errorf("log: %s", got)
		}
	})
}
