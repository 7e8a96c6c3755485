package certs

import (
	"testing"

	"ha/agent/component"
	"ha/api/routing"
)

// A router asks each agent about its own node too, and a witness has no mysqld to look at.
func TestRouterTrustOfWitness(t *testing.T) {
	env := &component.Env{ID: "w"}
	env.SetNode(&component.LocalNode{})
	if got := New(env, nil).RouterTrust("w"); got != (routing.Trust{}) {
		t.Errorf("got %+v, want nothing", got)
	}
}
