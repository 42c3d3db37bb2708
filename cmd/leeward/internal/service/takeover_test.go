package service

import (
	"errors"
	"slices"
	"testing"

	"leeward/dnsserver"
	"leeward/zones"
)

// TestNoChallengeAfterHandover: the next process would not have a challenge that this one takes after it has handed
// over its state.
func TestNoChallengeAfterHandover(t *testing.T) {
	t.Parallel()
	s, _ := newFixture(t).startLogged(t)
	const owner = "_acme-challenge.example.org."
	name, err := zones.ParseName(owner)
	if err != nil {
		t.Fatal(err)
	}
	set := func(token string) error {
		return s.server.OnUpdate(dnsserver.Update{Changes: []dnsserver.TokenChange{{Name: name, Token: token}}})
	}

	node, err := s.suspend()
	if err != nil {
		t.Fatal(err)
	}
	if err := set("during"); !errors.Is(err, errUpgrading) {
		t.Errorf("an update during the upgrade gives %v", err)
	}

	node.Resume()
	if err := set("after"); err != nil {
		t.Errorf("an update after a failed upgrade gives %v", err)
	}
	s.judgeNow()
	if got := texts(t, s, owner); !slices.Equal(got, []string{"after"}) {
		t.Errorf("answered with %q", got)
	}
}
