package consensus

import (
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// TestRaftLog has the rows of the table above Accept.
func TestRaftLog(t *testing.T) {
	var out strings.Builder
	logger := newRaftLogger(slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelDebug})))
	for _, test := range []struct {
		log  func()
		want string
	}{
		{func() { logger.Error("failed to take snapshot", "error", errors.New("disk")) }, `level=WARN msg="raft: failed to take snapshot" error=disk`},
		{func() { logger.With("id", "1-2").Error("failed to restore snapshot") }, `level=WARN msg="raft: failed to restore snapshot" id=1-2`},
		{func() { logger.Error("failed to take snapshot", "error", raft.ErrNothingNewToSnapshot) }, `level=DEBUG msg="raft: failed to take snapshot" error="nothing new to snapshot"`},
		{func() { logger.Warn("rejecting", "n", hclog.Fmt("%d/%d", 1, 2)) }, `level=DEBUG msg="raft: rejecting" n=1/2`},
	} {
		out.Reset()
		test.log()
		if got := strings.TrimSpace(out.String()); !strings.HasSuffix(got, test.want) {
			t.Errorf("got %s, want %s", got, test.want)
		}
	}
}
