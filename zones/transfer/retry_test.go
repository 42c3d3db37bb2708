package transfer

import (
	"errors"
	"testing"
	"time"
)

// A followed node that was starting must be asked again soon, whatever the SOA says.
func TestFollowedNodeIsAskedAgainSoon(t *testing.T) {
	for _, node := range []bool{false, true} {
		z, now := &secondary{latest: smallZone(t, 1, "")}, time.Now()
		z.config.Node = node
		z.apply(fetchResult{err: errors.New("no answer")}, now)
		if wait := z.nextRefresh.Sub(now); (wait <= firstRetry) != node {
			t.Errorf("node %t: the next try is after %v", node, wait)
		}
	}
}
