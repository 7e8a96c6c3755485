package kubernetes

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/api"
	"ha/raftfsm"
)

// viewOf describes the pods db-0, db-1 and so on by words. The release wants three.
func viewOf(pods string) *view {
	v := &view{Release: &Release{Name: "db", Members: []string{"db-0", "db-1", "db-2"}}, pods: map[string]*memberPod{},
		answers: answers{agents: []string{"db-0"}, status: api.Status{Cluster: "c", Coordinator: "db-0", Source: "db-0"}}}
	for i, words := range strings.Split(pods, ",") {
		name := fmt.Sprint("db-", i)
		is := func(word string) bool { return slices.Contains(strings.Fields(words), word) }
		p := &memberPod{metadata: metadata{Name: name}, address: name, outdated: is("old"), agent: api.Ping{Node: raftfsm.NodeID(name), Cluster: "c"}}
		n := api.NodeStatus{ID: name, Name: name, Address: name, Agent: "up", Mysqld: raftfsm.MysqldRunning, TakeoverSeconds: new(float64(i))}
		switch {
		case is("primary"):
			v.status.Primary, n.TakeoverSeconds = name, nil
		case is("pending"):
			p.problem = "no node"
			fallthrough
		case is("silent"), is("gone"):
			p.agent, n.Agent, n.OutOfService = api.Ping{}, "down", name+" does not answer"
		case is("stopping"):
			p.Deleted = time.Now()
		case is("replaced"):
			p.address = "new"
		case is("starting"), is("down"), is("running"):
			n.Mysqld, n.OutOfService = raftfsm.MysqldState(strings.Fields(words)[0]), name+" is out of service"
		}
		if is("rebuilding") {
			n.Doing, n.RebuildPercent = "copying", new(int64(40))
		}
		n.Drainable = n.OutOfService == ""
		if !is("gone") {
			v.pods[name] = p
		}
		if !is("removed") {
			v.status.Nodes = append(v.status.Nodes, n)
		}
	}
	return v
}

func TestNextUpdate(t *testing.T) {
	for pods, want := range map[string]string{
		"primary, ,":                            "",
		"old, old, primary old":                 "evict db-1",
		"old, , primary old":                    "evict db-0",
		", , primary old":                       "ha switchover",
		"primary, , running old":                "evict db-2",
		"primary old, old, stopping old":        "db-2 is stopping",
		"primary old, old, replaced":            "db-2 has not joined the cluster yet",
		"primary old, old, pending":             "db-2 does not run (no node)",
		"primary old, old, down":                "db-2 is out of service",
		"primary old, old, gone":                "db-2 does not exist yet",
		"primary old, pending old, old":         "delete db-1",
		"primary, down old, down old":           "delete db-2",
		"primary, down old, silent":             "db-2 has not joined the cluster yet",
		"primary old, old, silent old":          "db-2 has not joined the cluster yet",
		"primary old, old, starting old":        "db-2 is out of service",
		"primary old, old, down old rebuilding": "db-2 is being rebuilt: 40 %",
		"primary, , removed":                    "delete db-2",
		"primary, , , ,":                        "ha remove db-4",
		", , , primary,":                        "ha switchover --to db-0",
		"primary, , silent, ,":                  "db-4 is not removed while db-2 does not answer",
		"primary, , , silent":                   "the pod db-3 still exists",
		"primary, , , gone":                     "ha remove --gone db-3",
		"running, running, running, gone":       "db-2 is out of service",
	} {
		a := viewOf(pods).nextUpdate()
		got := a.text
		switch {
		case a.command != nil:
			got = "ha " + strings.Join(a.command, " ")
		case a.evict:
			got = "evict " + a.replace.Name
		case a.replace != nil:
			got = "delete " + a.replace.Name
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", pods, got, want)
		}
	}
}

func TestAdviceForVolumeOnFullNode(t *testing.T) {
	const (
		spread = "Pending: 0/3 nodes are available: 1 node(s) didn't match pod topology spread constraints"
		volume = ", 2 node(s) didn't match PersistentVolume's node affinity"
	)
	for name, c := range map[string]struct {
		pods, problem string
		discard       bool
	}{
		"a former member":       {"primary, , pending removed", spread + volume, true},
		"the older wording":     {"primary, , pending removed", spread + ", 2 node(s) had volume node affinity conflict", true},
		"a member":              {"primary, , pending", spread + volume, false},
		"no primary":            {", , pending removed", spread + volume, false},
		"too few nodes":         {"primary, , pending removed", spread, false},
		"its node lacks memory": {"primary, , pending removed", "Pending: 1 Insufficient memory" + volume, false},
	} {
		v := viewOf(c.pods)
		v.pods["db-2"].problem = c.problem
		text := v.nextUpdate().text
		if got := strings.HasSuffix(text, "kubectl delete pvc/data-db-2 pod/db-2"); got != c.discard {
			t.Errorf("%s: %s", name, text)
		}
	}
}

func TestSurplus(t *testing.T) {
	for name, want := range map[string]bool{"db-2": false, "db-3": true, "db-witness-0": true, "db-east-3": false, "host": false} {
		if got := viewOf("").surplus(name); got != want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
