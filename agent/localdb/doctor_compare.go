package localdb

import (
	"context"
	"net/http"
	"slices"
	"time"

	"ha/agent/cluster/rpc"
	"ha/internal/api"
	"ha/internal/coded"
	"ha/internal/doctor"
	"ha/raftfsm"
)

// compareTimeout is how long an agent may take to read its server's variables.
const compareTimeout = 10 * time.Second

func (svc *diagnosis) Routes(mux *http.ServeMux) {
	mux.HandleFunc("GET "+api.PathVariables, rpc.Get(svc.comparedVariables))
}

// comparedVariables omits the variables that the agent sets by role, because they differ on purpose.
func (svc *diagnosis) comparedVariables(ctx context.Context) (map[string]string, error) {
	n := svc.Node()
	if n == nil || n.Admin == nil || !svc.MysqldRuns() {
		return nil, coded.Failed("mysqld is not running")
	}
	return n.Admin.Monitor.KnownGlobals(ctx, slices.DeleteFunc(doctor.ComparedVariables(), func(name string) bool {
		_, asPrimary := svc.Config.MySQL.PrimaryVariables[name]
		_, asReplica := svc.Config.MySQL.ReplicaVariables[name]
		return asPrimary || asReplica
	})...)
}

// addDifferences compares the variables of the primary and of the nodes that may replace it.
func (svc *diagnosis) addDifferences(ctx context.Context, s *raftfsm.State, d *api.Diagnosis) {
	members := slices.DeleteFunc(s.DataMembers(), func(m raftfsm.Member) bool { return m.ID != s.Primary && (m.NoPromote || m.Follower || m.Leaving) })
	if len(members) < 2 {
		return
	}
	type result struct {
		values map[string]string
		err    error
	}
	results := rpc.FanOut(members, func(m raftfsm.Member) result {
		values, err := rpc.CallWithin[map[string]string](ctx, compareTimeout, svc.HTTP, m.Address, api.PathVariables, nil)
		return result{values, err}
	})
	nodes := map[string]map[string]string{}
	for i, m := range members {
		nodes[m.Name] = results[i].values
		if err := results[i].err; err != nil {
			d.Skipped = append(d.Skipped, "the settings of "+m.Name+": "+err.Error())
		}
	}
	findings, advice := doctor.Differences(nodes)
	d.Findings, d.Advice = append(d.Findings, findings...), append(d.Advice, advice...)
}
