package localdb

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"ha/agent/cluster/rpc"
	"ha/api"
	"ha/health/doctor"
	"ha/internal/coded"
	"ha/mysqlctl/option"
	"ha/mysqlctl/variable"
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
	names := slices.DeleteFunc(doctor.ComparedVariables(), func(name string) bool {
		_, asPrimary := svc.Config.MySQL.PrimaryVariables[name]
		_, asReplica := svc.Config.MySQL.ReplicaVariables[name]
		return asPrimary || asReplica
	})
	read, names, version := n.Admin.Monitor.KnownGlobals, append(names, doctor.Scheduler), n.Report().Version
	if known := svc.known.Load(); known != nil && known.version == version {
		read, names = n.Admin.Monitor.Globals, known.names
	}
	values, err := read(ctx, names...)
	if err != nil || values == nil {
		svc.known.Store(nil)
		return nil, err
	}
	delete(values, "kind")
	svc.known.Store(&knownVariables{version, slices.Sorted(maps.Keys(values))})
	own := option.Parse(svc.Config.MySQL.Options)
	for _, name := range slices.Collect(maps.Keys(values)) {
		if _, persisted := n.Admin.Options.Persisted(variable.Option(name)); persisted {
			values[doctor.OverrideKey(name)] = api.FromPersist
		} else if own.Has(variable.Option(name)) {
			values[doctor.OverrideKey(name)] = api.FromHost
		}
	}
	engines, err := n.Admin.Monitor.Engines(ctx)
	if err != nil {
		return nil, err
	}
	values[enginesKey] = strings.Join(engines, " ")
	values[doctor.Scheduler] = doctor.SchedulerAsPrimary(svc.Config.MySQL.PrimaryVariables.List(), n.Admin, values[doctor.Scheduler])
	return values, nil
}

// knownVariables are the compared variables that a server has. Finding them takes a query for each.
type knownVariables struct {
	version string
	names   []string
}

func mayBePromoted(m raftfsm.Member) bool { return !m.NoPromote && !m.Follower && !m.Leaving }

// addDifferences compares the variables of the primary and of the nodes that may replace it.
func (svc *diagnosis) addDifferences(ctx context.Context, s *raftfsm.State, d *api.Diagnosis) {
	members := slices.DeleteFunc(s.DataMembers(), func(m raftfsm.Member) bool { return m.ID != s.Primary && !mayBePromoted(m) })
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
