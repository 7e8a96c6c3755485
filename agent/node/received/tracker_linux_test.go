package received

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"ha/internal/statefile"
	"ha/internal/statefile/statetest"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

func upTo(n int) gtid.Set { return gtid.MustParse("0-7-" + strconv.Itoa(n)) }

// rig is an acker in epoch 3 that has applied five transactions.
type rig struct {
	*testing.T
	*Tracker
	dir     string
	now     time.Duration
	primary *raftfsm.Report
	status  mysqlctl.Status
}

func newRig(t *testing.T, dir string) *rig {
	r := &rig{T: t, dir: dir}
	r.status = mysqlctl.Status{ServerUUID: "a", ReplicaAckWanted: true, Executed: upTo(5),
		Replica: &mysqlctl.ReplicaStatus{IOState: "Yes", SourceUUID: gtid.ServerIDUUID(7)}}
	r.replaceLog("relay.000002")
	r.restart()
	return r
}

// replaceLog replaces relay.000002 with a new file.
func (r *rig) replaceLog(name string) {
	_ = os.Rename(filepath.Join(r.dir, "relay.000002"), filepath.Join(r.dir, "gone"))
	if err := os.WriteFile(filepath.Join(r.dir, name), nil, 0o600); err != nil {
		r.Fatal(err)
	}
}

func (r *rig) restart() {
	r.Tracker = Open(Config{DataDir: r.dir, Epoch: 3, Log: slog.New(slog.DiscardHandler),
		Now:            func() time.Duration { return r.now },
		NewestRelayLog: func() (string, error) { return filepath.Join(r.dir, "relay.000002"), nil },
		PrimaryReport:  func(context.Context) *raftfsm.Report { return r.primary }})
}

func (r *rig) poll(received int) {
	r.status.Received = upTo(received)
	r.Observe(3, 0, r.status)
	r.complete(r.Context())
	r.save(false)
}

func (r *rig) expect(want gtid.Set, wantIncomplete bool) {
	r.Helper()
	got, incomplete := r.Lost(3, 0, mysqlctl.Position{ServerUUID: "a", Executed: upTo(5)})
	if !got.Equal(want) || incomplete != wantIncomplete {
		r.Errorf("lost %q, incomplete %v; want %q, %v", got, incomplete, want, wantIncomplete)
	}
}

func TestSetSurvivesRestart(t *testing.T) {
	r := newRig(t, t.TempDir())
	r.poll(7)
	r.poll(9)
	r.restart()
	r.expect(upTo(9), false)
	r.status.Replica = &mysqlctl.ReplicaStatus{IOState: "Connecting"}
	r.poll(12) // received without an agent, from a source that has died since
	r.expect(upTo(12), false)
	for name, c := range map[string]struct {
		epoch uint64
		pos   mysqlctl.Position
	}{
		"fetched again": {3, mysqlctl.Position{ServerUUID: "a", Received: upTo(12)}},
		"a later epoch": {4, mysqlctl.Position{ServerUUID: "a"}},
		"other data":    {3, mysqlctl.Position{ServerUUID: "b"}},
	} {
		if lost, _ := r.Lost(c.epoch, 0, c.pos); !lost.IsEmpty() {
			t.Errorf("%s: lost %s", name, lost)
		}
	}
}

func TestOnlyAcknowledgementsOfThisEpochCount(t *testing.T) {
	r := newRig(t, t.TempDir())
	r.status.Received = upTo(20)
	r.Observe(2, 0, r.status)
	r.Lost(2, 0, mysqlctl.Position{ServerUUID: "a"})
	r.status.Replica.IOState = "No" // still sealed
	r.poll(20)
	r.status.Replica.IOState, r.status.ReplicaAckWanted = "Yes", false
	r.poll(21)
	r.expect(gtid.Set{}, false)
}

// The acker of a switchover's target gets its first order of the new epoch only when that is sealed.
func TestEpochWithoutAnOrder(t *testing.T) {
	r := newRig(t, t.TempDir())
	r.status.Received = upTo(9)
	r.Observe(2, 0, r.status)
	r.save(false)
	r.replaceLog("relay.000001")
	r.restart()
	r.status.Replica.IOState = "No"
	r.poll(5)
	r.expect(upTo(9), true)
}

func TestRelayLogChangesUnwatched(t *testing.T) {
	for name, c := range map[string]struct {
		file                                 string
		agentAcks, exits, frozen, incomplete bool
	}{
		"purged":                    {file: "relay.000003"},
		"reset":                     {file: "relay.000001", incomplete: true},
		"reset and restarted":       {file: "relay.000002", incomplete: true},
		"deleted":                   {file: "binlog.000009", incomplete: true},
		"frozen agent":              {file: "relay.000001", frozen: true, incomplete: true},
		"the agent has the rows":    {file: "relay.000001", agentAcks: true},
		"the agent has handed over": {file: "relay.000001", agentAcks: true, exits: true, incomplete: true},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, t.TempDir())
			r.status.OnlyAgentAcks = c.agentAcks
			r.poll(5)
			r.save(c.exits)
			r.replaceLog(c.file)
			r.now += time.Minute
			if !c.frozen {
				r.restart()
			}
			r.expect(gtid.Set{}, c.incomplete)
		})
	}
}

func TestDamageCountsUntilThePrimaryAnswers(t *testing.T) {
	dir := t.TempDir()
	statetest.EachDamage(t, statefile.Received.In(dir).String(), func(t *testing.T) {
		r := newRig(t, dir)
		r.expect(gtid.Set{}, true)
		r.poll(5)
		r.restart()
		r.primary = &raftfsm.Report{Mysqld: raftfsm.MysqldRunning, LeaseEpoch: 3, ServerUUID: gtid.ServerIDUUID(7), Executed: upTo(8)}
		r.poll(5) // the report may be older than the loss
		r.expect(gtid.Set{}, true)
		r.now += time.Minute
		r.poll(5)
		r.restart()
		r.expect(upTo(8), false)
	})
}

func TestReleasedFormat(t *testing.T) {
	dir := t.TempDir()
	if err := statefile.Received.In(dir).Write([]byte(`{"epoch":3,"server":"a","set":"0-7-9"}`)); err != nil {
		t.Fatal(err)
	}
	newRig(t, dir).expect(upTo(9), false)
}

// An acker misses the seal of epoch 3, and is ordered to discard rows that no client saw committed.
func TestDiscardedRowsOfClosedEpochAreForgotten(t *testing.T) {
	const a, b = "aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa", "bbbbbbbb-bbbb-bbbb-bbbb-bbbbbbbbbbbb"
	r := newRig(t, t.TempDir())
	poll := func(epoch uint64, io, source, executed, received string) {
		r.Observe(epoch, 0, mysqlctl.Status{ServerUUID: "c", ReplicaAckWanted: true, Executed: gtid.MustParse(executed),
			Received: gtid.MustParse(received), Replica: &mysqlctl.ReplicaStatus{IOState: io, SourceUUID: source}})
	}
	poll(3, "Yes", a, a+":1-10", a+":1-50")
	poll(4, "Connecting", a, a+":1-10", a+":1-50") // the order to follow b is stored
	poll(4, "Yes", b, a+":1-10,"+b+":1", b+":1")
	poll(4, "Yes", a, a+":1-10,"+b+":1", b+":1") // a was truncated, and is the target of a switchover
	poll(5, "Yes", a, a+":1-11,"+b+":1", a+":11")
	if lost, _ := r.Lost(5, 0, mysqlctl.Position{ServerUUID: "c", Executed: gtid.MustParse(a + ":1-11," + b + ":1")}); !lost.IsEmpty() {
		t.Errorf("the seal of epoch 5 requires %s", lost)
	}
}
