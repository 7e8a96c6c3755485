// Package bootstrap decides which of a cluster's initial hosts founds it, and when. It does no I/O.
//
// Each host asks all addresses of its join list and publishes the list of those that answered. The
// first host of that list founds the cluster once exactly the expected number of hosts answer, none
// knows of a cluster, and all publish the same list.
package bootstrap

import (
	"fmt"
	"slices"
	"strings"
)

// Rank orders the hosts: the lowest founds, and its server becomes the first primary.
type Rank int

// The ranks.
const (
	RankTakesOver Rank = iota // has data that the cluster is to be founded on
	RankServer
	RankNoPromote
	RankWitness
	RankFollower // never founds
)

// Candidate is one host's answer.
type Candidate struct {
	Node string `json:"node"`
	Name string `json:"name"`
	// Blank is true if it waits for a cluster to be founded and has no trace of one.
	Blank bool `json:"blank"`
	// Expect is its bootstrap_expect.
	Expect int  `json:"expect"`
	Rank   Rank `json:"rank"`
	// HasData is true if its server has schemas of its own.
	HasData bool `json:"has_data,omitempty"`
	// Sees is the result of [List] for its last round of questions.
	Sees []string `json:"sees,omitempty"`
}

func (c Candidate) key() string { return fmt.Sprintf("%d:%s", c.Rank, c.Node) }

// sorted returns each host once, the founder first.
func sorted(self Candidate, others []Candidate) []Candidate {
	all := append([]Candidate{self}, others...)
	slices.SortStableFunc(all, func(a, b Candidate) int { return strings.Compare(a.key(), b.key()) })
	return slices.CompactFunc(all, func(a, b Candidate) bool { return a.Node == b.Node })
}

// List identifies the hosts and their order.
func List(self Candidate, others []Candidate) []string {
	var keys []string
	for _, c := range sorted(self, others) {
		keys = append(keys, c.key())
	}
	return keys
}

// Waiting says why this host does not found the cluster now; "" means that it does. others are
// the answers, silent the entries of the join list that gave none.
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
		return fmt.Sprintf("join leads to %d hosts including this one, and bootstrap_expect is %d", len(all), self.Expect)
	}
	founder, list := all[0], List(self, others)
	for _, c := range all {
		switch {
		case c.HasData && founder.Rank != RankTakesOver:
			return c.Name + " has data: start its agent with --found to found the cluster on them"
		case c.Node != self.Node && !slices.Equal(c.Sees, list):
			return c.Name + " does not reach the same hosts yet"
		}
	}
	switch {
	case founder.Rank == RankFollower:
		return "all hosts are followers, and a follower founds no cluster"
	case founder.Node != self.Node:
		return founder.Name + " is to found the cluster"
	}
	return ""
}
