package rolling

import (
	"errors"
	"strings"
	"testing"
	"time"

	"ha/agent/restart"
	"ha/api"
	"ha/raftfsm"
)

type fixture struct {
	restart.Cluster
	starts      map[raftfsm.NodeID]api.NextStart
	onlyPending bool
}

// healthy returns a cluster whose first member is the primary and whose other members acknowledge.
func healthy(ids ...raftfsm.NodeID) *fixture {
	f := &fixture{starts: map[raftfsm.NodeID]api.NextStart{}}
	f.Reports, f.Stopping = map[raftfsm.NodeID]*raftfsm.Report{}, map[raftfsm.NodeID]bool{}
	f.State = raftfsm.State{Level: requiredLevel, Primary: ids[0], PrimaryUUID: string(ids[0]), Phase: raftfsm.PhaseSettled, Policy: raftfsm.DefaultPolicy(), K: len(ids) / 2}
	for i, id := range ids {
		uuid := string(id)
		f.State.Members = append(f.State.Members, raftfsm.Member{ID: id, Name: uuid, ServerUUID: uuid})
		r := &raftfsm.Report{Node: id, Mysqld: raftfsm.MysqldRunning, ServerUUID: uuid, SuperReadOnly: i > 0, Version: "8.0.40"}
		f.Reports[id], f.starts[id] = r, api.NextStart{Version: r.Version}
		if i > 0 {
			r.Replica = &raftfsm.ReplicaReport{SourceUUID: string(ids[0]), IORunning: true, IOWanted: true, SQLRunning: true, Ack: true}
			f.State.Ackers = append(f.State.Ackers, raftfsm.Acker{Node: id, ServerUUID: uuid})
			f.Reports[ids[0]].Attached = append(f.Reports[ids[0]].Attached, uuid)
		}
	}
	return f
}

func (f *fixture) plan() (api.Rolling, error) {
	if err := checkCluster(f.Cluster); err != nil {
		return api.Rolling{}, err
	}
	return newPlan(f.Cluster, f.starts, f.onlyPending)
}

// addNonAcker adds the replica d outside the ack set.
func (f *fixture) addNonAcker() *raftfsm.Member {
	*f = *healthy("a", "b", "c", "d")
	f.State.Ackers, f.State.K = f.State.Ackers[:2], 1
	return &f.State.Members[3]
}

func TestPlan(t *testing.T) {
	upgraded := api.NextStart{Version: "8.4.3", Changes: api.Changes{{Name: "mysqld"}}}
	for name, tt := range map[string]struct {
		change func(*fixture)
		want   string
	}{
		"all":         {func(*fixture) {}, "b c a."},
		"pending":     {func(f *fixture) { f.onlyPending, f.starts["c"] = true, upgraded }, "c."},
		"follower":    {func(f *fixture) { f.addNonAcker().Follower = true }, "d b c a."},
		"spare":       {func(f *fixture) { f.addNonAcker(); f.State.Flavor.OneAck = true }, "d b c a."},
		"maintenance": {func(f *fixture) { f.addNonAcker().Maintenance = "x"; delete(f.starts, "d") }, "b c a."},
		"older follower": {func(f *fixture) {
			f.addNonAcker().Follower = true
			for _, id := range []raftfsm.NodeID{"a", "b", "c"} {
				f.starts[id], f.Reports[id].Version = upgraded, upgraded.Version
			}
		}, "d b c a."},
		"witness with the log": {func(f *fixture) { f.State.Members[2].Witness, f.State.Members[2].KeepsLog = true, true }, "b a."},
		"one host":             {func(f *fixture) { *f = *healthy("a") }, "no other node can take over"},
		"two hosts":            {func(f *fixture) { *f = *healthy("a", "b") }, "no replica acknowledges"},
		"all must acknowledge": {func(f *fixture) { f.State.Policy.Acks, f.State.K = 2, 2 }, "only 1 of the 2"},
		"older agents":         {func(f *fixture) { f.State.Level = 2 }, "a rolling restart needs this release"},
		"host down":            {func(f *fixture) { delete(f.Reports, "c") }, "the agent of c does not answer"},
		"primary not upgraded": {func(f *fixture) { f.starts["b"], f.starts["c"] = upgraded, upgraded }, "a would run 8.0.40"},
	} {
		f := healthy("a", "b", "c")
		tt.change(f)
		r, err := f.plan()
		got := strings.Join(r.Remaining(), " ") + "."
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, tt.want) {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}

// b has been restarted, and c is next.
func TestStepWaits(t *testing.T) {
	for want, change := range map[string]func(*fixture){
		"c is being backed up":   func(f *fixture) { f.Reports["c"].BackupRunning = true },
		"c is under maintenance": func(f *fixture) { f.State.Members[2].Maintenance = "x" },
		"c is being rebuilt":     func(f *fixture) { f.State.Rebuilds = []raftfsm.Rebuild{{Recipient: "c", Donor: "b"}} },
		"a is being stopped":     func(f *fixture) { f.Stopping["a"] = true },
		"b does not acknowledge": func(f *fixture) { f.Reports["b"].Replica.Ack = false },
		"b does not replicate":   func(f *fixture) { f.Reports["b"].Replica.SQLRunning = false },
		"b has not caught up":    func(f *fixture) { f.Reports["b"].Replica.Lag = time.Minute },
		"only 0 of 1":            func(f *fixture) { f.State.K = 0 },
	} {
		f := healthy("a", "b", "c")
		r, err := f.plan()
		if err != nil {
			t.Fatal(err)
		}
		r.Nodes[0].State = api.RollingDone
		change(f)
		err = step{Rolling: &r, cluster: f.Cluster}.run(t.Context())
		if why, _ := errors.AsType[blocked](err); !strings.Contains(string(why), want) || r.Nodes[1].State != api.RollingPlanned {
			t.Errorf("got %v, want to wait because %s", err, want)
		}
	}
}

func TestWaitTimer(t *testing.T) {
	var timer waitTimer
	now := time.Now()
	for i, tt := range []struct {
		state     api.RollingState
		isBlocked bool
		minutes   time.Duration
	}{
		{api.RollingPlanned, true, 0}, {api.RollingPlanned, true, 1}, {api.RollingRunning, false, 1},
		{api.RollingPlanned, true, 2}, {api.RollingRejoining, false, 0}, {api.RollingRejoining, true, 1},
	} {
		now = now.Add(time.Minute)
		if got := timer.measure(api.Rolling{Nodes: []api.RollingNode{{State: tt.state}}}, tt.isBlocked, now); got != tt.minutes*time.Minute {
			t.Errorf("step %d: %v", i, got)
		}
	}
}
