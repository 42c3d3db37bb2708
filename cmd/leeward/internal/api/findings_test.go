package api

import (
	"slices"
	"testing"

	"leeward/internal/trouble"
)

// Findings that affect users come first, then causes, then the rest. Each finding keeps its advice.
func TestFindingsAreSorted(t *testing.T) {
	f := &Findings{}
	f.Add(trouble.ClockDiffers, "ns2", "the clock of %s is off", "ns2").Do("check NTP on %s", "ns2")
	f.Add(trouble.UpstreamDown, "a", "upstream a is failing")
	f.Add(trouble.NameDown, "www.example.com", "www.example.com: no healthy colo")
	f.Add(trouble.UpstreamDown, "b", "upstream b is failing").Do("call b")
	want := []Finding{
		{Level: "users", Code: "name-down", Subject: "www.example.com", Text: "www.example.com: no healthy colo"},
		{Level: "cause", Code: "upstream-down", Subject: "a", Text: "upstream a is failing"},
		{Level: "cause", Code: "upstream-down", Subject: "b", Text: "upstream b is failing", Do: "call b"},
		{Level: "warning", Code: "clock-differs", Subject: "ns2",
			Text: "the clock of ns2 is off", Do: "check NTP on ns2"},
	}
	if got := f.ByLevel(); !slices.Equal(got, want) {
		t.Errorf("%+v", got)
	}
}
