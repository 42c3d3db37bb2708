package config

import "testing"

// Imports name colos and their upstreams after addresses, which are much alike.
func TestUpstreamsNamedAfterColos(t *testing.T) {
	c, _ := mustLoad(t, "leeward.yaml", `zones: {directory: z}
colos:
  - {name: 10.1.20.7, location: {lat: 1, lon: 2}, uplinks: [{upstreams: [10.1.20.7], prefixes: [10.1.0.0/16], probe: [10.1.20.7]}]}
  - {name: 10.2.20.7, location: {lat: 1, lon: 2}, uplinks: [{upstreams: [10.2.20.7], prefixes: [10.2.0.0/16], probe: [10.2.20.7]}]}
`, nil)
	if len(c.Warnings) > 0 {
		t.Errorf("warnings: %q", c.Warnings)
	}
}
