package agent

import (
	"fmt"
	"slices"
	"strings"

	"ha/coded"
	"ha/gossip"
	"ha/raftfsm"
)

// conflictProblems names the other clusters that gossip has met. Gossip is symmetric, so their
// agents report this cluster in turn.
func (a *Agent) conflictProblems() []raftfsm.Problem {
	g := a.gossip.Load()
	if g == nil {
		return nil
	}
	foreign := slices.DeleteFunc(g.Foreign(), func(p gossip.Peer) bool { return !p.Alive })
	if len(foreign) == 0 {
		return nil
	}
	var hosts []string
	for _, p := range foreign {
		hosts = append(hosts, fmt.Sprintf("%s at %s (cluster %s)", p.Name, p.Addr, p.Cluster))
	}
	slices.Sort(hosts)
	return []raftfsm.Problem{{Code: coded.CodeTwoClusters, Text: "it has met agents of another cluster, which may take writes too: " + strings.Join(hosts, ", ")}}
}
