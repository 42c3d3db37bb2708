package main

import (
	"strings"
	"testing"

	"leeward/cmd/leeward/internal/api"
)

func TestBeaconStatusNamesKeptClients(t *testing.T) {
	for except, want := range map[string]int{"": 0, "www": 1} {
		cut := api.Cut{Uplink: "fra/fra", State: api.DetourMoved, Except: except}
		other := api.Cut{Uplink: "hel/hel", State: api.DetourMoved}
		var out strings.Builder
		printBeacon(&out, api.Beacon{Mode: api.BeaconOn, Cuts: []api.Cut{cut, cut, other}})

		text := strings.Join(strings.Fields(out.String()), " ")
		if strings.Count(text, "but not for all names") != want || strings.Count(text, "partly moved") != 2*want ||
			strings.Count(text, "return=manual keeps the clients of www on fra/fra") != want {
			t.Errorf("except %q:\n%s", except, &out)
		}
	}
}
