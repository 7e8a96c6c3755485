// This file decides which cluster a router belongs to, when the agents of several accept its credential.

package link

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"ha/api/routing"
)

// The reasons for not using an agent.
var (
	errOtherCluster = errors.New("it belongs to another cluster, which was not restored with --replace: " +
		"to use that cluster, stop the router, delete router.json in its --state-dir, and start it with only that cluster's agents in --agent")
	errReplaced = errors.New("its cluster was replaced by a restore: stop that agent, and list the new cluster's agents in --agent")
	errCopy     = errors.New("it belongs to a restored copy, and the other configured agents may belong to the original: " +
		"start the original, or list only the copy's agents in --agent")
)

// contact is what a router has found at an address.
type contact struct {
	// cluster is the ID of the last cluster that has answered, and foreign is why it is not used. Both outlast the
	// connection, because that cluster's mysqld may outlast its agent.
	cluster string
	foreign error
	// lockedOut is true if the credential was not valid.
	lockedOut bool
}

// admit returns why the cluster that answers at addr must not be used, or nil. If that cluster replaces the router's,
// it forgets the old one, whose indexes and epochs mean nothing in the new one.
func (t *topology) admit(addr string, c routing.Cluster) (err error) {
	t.contacts[addr] = contact{cluster: c.ID}
	switch {
	case c.ID == t.Cluster.ID:
	case slices.Contains(t.Replaced, c.ID):
		err = errReplaced
	case t.Cluster.ID == "" && c.Copy && !t.configuredFor(c):
		err = errCopy
	case t.Cluster.ID == "" || slices.Contains(c.Replaces, t.Cluster.ID):
		t.adopt(c)
	default:
		err = errOtherCluster
	}
	if err != nil {
		t.contacts[addr] = contact{cluster: c.ID, foreign: err}
		delete(t.views, addr)
	}
	return err
}

func (t *topology) adopt(c routing.Cluster) {
	replaced := slices.Concat(t.Replaced, c.Replaces)
	slices.Sort(replaced)
	clear(t.Servers)
	clear(t.views)
	clear(t.confirmed)
	clear(t.aliases)
	t.knowledge, t.epoch = knowledge{Cluster: c, Servers: t.Servers, Replaced: slices.Compact(replaced)}, 0
	for addr := range t.contacts {
		t.contacts[addr] = contact{}
	}
}

// configuredFor reports whether most seeds belong to c, and the others have been tried. It does not ask for all,
// because a copy's own routers must start while one of its hosts is gone.
func (t *topology) configuredFor(c routing.Cluster) bool {
	own := 0
	for _, addr := range t.seeds {
		if t.contacts[addr].cluster == c.ID || hasAgent(c, addr) {
			own++
		}
	}
	return own > len(t.seeds)/2 && t.triedSeedsOutside(c)
}

// triedSeedsOutside reports whether each seed that is not a member of c has answered or failed.
func (t *topology) triedSeedsOutside(c routing.Cluster) bool {
	return !slices.ContainsFunc(t.seeds, func(addr string) bool {
		_, tried := t.contacts[addr]
		return !tried && !hasAgent(c, addr)
	})
}

func hasAgent(c routing.Cluster, addr string) bool {
	return slices.ContainsFunc(c.Members, func(m routing.Member) bool { return m.Agent == addr })
}

// displaced reports whether another cluster has taken a member's address, and so probably that of its mysqld.
func (t *topology) displaced(m routing.Member) bool {
	_, reached := t.viewOf(m.ID)
	return !reached && t.contacts[m.Agent].foreign != nil
}

// Obstacle is what keeps a router from following its cluster. The zero value means nothing.
type Obstacle struct {
	Summary string
	Advice  string // the cause and the fix
}

// obstacle returns the zero value while the primary's agent is reached, and also if only that agent does not answer.
func (t *topology) obstacle() (o Obstacle) {
	if _, reached := t.viewOf(t.Cluster.Primary); reached {
		return o
	}
	for _, addr := range slices.Sorted(maps.Keys(t.contacts)) {
		switch c := t.contacts[addr]; {
		case c.lockedOut && len(t.views) == 0:
			return Obstacle{"the credential is not valid",
				"the credential is not valid for the agent at " + addr + ": " + credentialHint + ", and restart the router"}
		case c.foreign != nil && o.Summary == "":
			o = Obstacle{"another cluster answers", t.whyForeign(addr)}
		}
	}
	if o.Summary == "" && len(t.views) == 0 && t.Cluster.ID != "" {
		return Obstacle{"no agent answers", "no agent answers: run `ha status` on a host of the cluster"}
	}
	return o
}

func (t *topology) whyForeign(addr string) string {
	return fmt.Sprintf("the router does not use the agent at %s, because %v", addr, t.contacts[addr].foreign)
}
