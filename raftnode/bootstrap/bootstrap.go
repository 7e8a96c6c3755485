// Package bootstrap decides which initial host bootstraps a cluster, and when. It does no I/O.
//
// Each host queries every address in its join list and publishes the hosts that responded. The first of them bootstraps
// once exactly the expected number of hosts respond, none knows of a cluster, and all publish the same list.
// agent/membership sends the queries and acts on the result.
package bootstrap

import (
	"fmt"
	"slices"
	"strings"
)

// Rank orders the initial hosts. The host with the lowest rank bootstraps the cluster, and its server becomes the first primary.
type Rank int

// The ranks, from the most to the least suitable for bootstrapping.
const (
	RankTakesOver Rank = iota // the host has existing data from which the cluster is to be bootstrapped
	RankServer
	RankNoPromote
	RankWitness
	RankFollower // a follower never bootstraps a cluster
)

// Candidate is what a host reports about itself while the hosts decide which of them bootstraps.
type Candidate struct {
	Node string `json:"node"`
	Name string `json:"name"`
	// Blank is true if the host is waiting for the cluster to be bootstrapped and has never been in a cluster.
	Blank bool `json:"blank"`
	// Expect is the host's bootstrap_expect.
	Expect int  `json:"expect"`
	Rank   Rank `json:"rank"`
	// HasData is true if the host's server has user schemas.
	HasData bool `json:"has_data,omitempty"`
	// Sees lists the hosts that this host reached in its last round of queries, in the format of [List].
	Sees []string `json:"sees,omitempty"`
}

func (c Candidate) key() string { return fmt.Sprintf("%d:%s", c.Rank, c.Node) }

// sorted returns each host once, starting with the one that bootstraps.
func sorted(self Candidate, others []Candidate) []Candidate {
	all := append([]Candidate{self}, others...)
	slices.SortStableFunc(all, func(a, b Candidate) int { return strings.Compare(a.key(), b.key()) })
	return slices.CompactFunc(all, func(a, b Candidate) bool { return a.Node == b.Node })
}

// List returns a "rank:node" key for each host, sorted so that the host that bootstraps comes first.
func List(self Candidate, others []Candidate) []string {
	var keys []string
	for _, c := range sorted(self, others) {
		keys = append(keys, c.key())
	}
	return keys
}

// Waiting returns why this host must not bootstrap yet, or "" if it should bootstrap now. others are
// the hosts that responded, and silent lists the addresses in the join list that did not.
func Waiting(self Candidate, others []Candidate, silent []string) string {
	all := sorted(self, others)
	for _, c := range all {
		switch {
		case !c.Blank:
			return c.Name + " belongs or belonged to a cluster, or was started without bootstrap_expect"
		case c.Expect != self.Expect:
			return fmt.Sprintf("%s has bootstrap_expect = %d, and this host has %d", c.Name, c.Expect, self.Expect)
		}
	}
	if len(silent) > 0 {
		return "no answer from " + strings.Join(silent, ", ")
	}
	if len(all) != self.Expect {
		return fmt.Sprintf("the join list resolves to %d hosts including this one, and bootstrap_expect is %d", len(all), self.Expect)
	}
	founder, list := all[0], List(self, others)
	for _, c := range all {
		switch {
		case c.HasData && founder.Rank != RankTakesOver:
			return c.Name + " has data: start its agent with --found to bootstrap the cluster from that data"
		case c.Node != self.Node && !slices.Equal(c.Sees, list):
			return c.Name + " does not reach the same hosts as this host yet"
		}
	}
	switch {
	case founder.Rank == RankFollower:
		return "all hosts are followers, and a follower cannot bootstrap a cluster"
	case founder.Node != self.Node:
		return founder.Name + " will bootstrap the cluster"
	}
	return ""
}
