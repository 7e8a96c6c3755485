package raftfsm

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"ha/internal/coded"
	"ha/mysqlctl/gtid"
)

// externalCluster returns a cluster in which a replicates from an external source, and b and c from a.
func externalCluster(t *testing.T) (*tester, View) {
	m := &tester{T: t}
	policy := DefaultPolicy()
	member := func(id NodeID, uuid string) *Member {
		return &Member{ID: id, Name: string(id), MySQLHost: string(id), MySQLPort: 3306, ServerUUID: uuid, ReplicationPassword: "x"}
	}
	source := &ExternalSource{Host: "old", Port: 3306, User: "repl", Receiver: "a"}
	m.must(Command{Kind: CmdBootstrap, Cluster: "x", Policy: &policy, Level: LevelCurrent, Member: member("a", uuidA), External: source})
	m.must(Command{Kind: CmdMember, Member: member("b", uuidB)})
	m.must(Command{Kind: CmdMember, Member: member("c", uuidC)})
	rows := gtid.MustParse(uuidOld + ":1-100")
	node := func(id NodeID, uuid, at string) NodeView {
		return NodeView{ID: id, Voter: true, Report: &Report{Node: id, Mysqld: MysqldRunning, ServerUUID: uuid, SuperReadOnly: true, Executed: rows, Level: LevelCurrent,
			Accounts: []string{Member{ID: "a"}.ReplicationUser(), Member{ID: "b"}.ReplicationUser(), Member{ID: "c"}.ReplicationUser()},
			Replica:  &ReplicaReport{SourceHost: at, SourcePort: 3306, SourceUUID: uuidA, IORunning: true, IOWanted: true, SQLRunning: true, AckWanted: at == "a", Ack: at == "a"}}}
	}
	v := View{Self: "c", Leading: time.Hour, PhaseAge: time.Hour, Nodes: []NodeView{node("a", uuidA, "old"), node("b", uuidB, "a"), node("c", uuidC, "a")}}
	v.Nodes[0].Report.Attached = []string{uuidB, uuidC}
	return m, v
}

const uuidOld = "00000000-0000-0000-0000-00000000000f"

func TestReplicationFromExternalSource(t *testing.T) {
	m, v := externalCluster(t)
	m.must(Command{Kind: CmdCheckpoint, Checkpoints: []Checkpoint{{"a", v.Nodes[0].Report.Executed}, {"b", v.Nodes[0].Report.Executed}, {"c", v.Nodes[0].Report.Executed}}})
	if d := Decide(m.State, v); len(d.Commit)+len(d.Do) > 0 {
		t.Errorf("a healthy cluster decides %+v", d)
	}
	if g := GrantFor(&m.State, "a"); g.Lease != 0 {
		t.Errorf("the receiver may open: %+v", g)
	}
	// b has more of the source's rows than the receiver, which is not a divergence.
	v.Nodes[1].Report.Executed = gtid.MustParse(uuidOld + ":1-120")
	if d := Decide(m.State, v); slices.ContainsFunc(d.Commit, func(c Command) bool { return c.Kind == CmdRebuild }) {
		t.Errorf("rebuilt for rows of the source: %+v", d)
	}
	// The receiver dies. The member with the most transactions replaces it, and the others replicate from
	// that one.
	v.Nodes[0].Age = time.Minute
	d := Decide(m.State, v)
	if len(d.Commit) != 1 || d.Commit[0].Kind != CmdExternal || d.Commit[0].External.Receiver != "b" {
		t.Fatalf("%+v", d)
	}
	m.must(d.Commit[0])
	d = Decide(m.State, v)
	for _, o := range d.Do {
		if o.Op == OpFollow && (o.To == "b") != (o.Source.Host == "old") {
			t.Errorf("%s is pointed at %s", o.To, o.Source.Host)
		}
	}
	if len(d.Do) == 0 {
		t.Errorf("no member is repointed: %+v", d)
	}
}

func TestCutoverAndBack(t *testing.T) {
	m, v := externalCluster(t)
	last := gtid.MustParse(uuidOld + ":1-100")
	m.must(PlanCutover(&m.State, &v, "a", last))
	if s := m.State; s.External != nil || s.FormerExternal == nil || !s.cutsOver() || !slices.Equal(s.Request.Chain, []NodeID{"b", "c"}) {
		t.Fatalf("%+v", s)
	}
	// The receiver is sealed, and opens with the replicas that already acknowledge to it.
	d := Decide(m.State, v)
	if len(d.Do) != 1 || d.Do[0].To != "a" || d.Do[0].Op != OpSeal {
		t.Fatalf("%+v", d)
	}
	v.Nodes[0].Orders = []OrderView{{Order: d.Do[0], Answer: &Answer{Token: d.Do[0].Token, Op: OpSeal, OK: true, Running: true, Executed: last, ServerUUID: uuidA}}}
	d = Decide(m.State, v)
	if len(d.Commit) != 1 || d.Commit[0].Kind != CmdPromote || d.Commit[0].Primary != "a" || len(d.Commit[0].Ackers) != 2 || d.Commit[0].K != 1 {
		t.Fatalf("%+v", d)
	}
	m.must(d.Commit[0])
	m.must(Command{Kind: CmdSettle, Epoch: 1})

	// Handback: the epoch is closed with everything that it has acknowledged.
	m.must(Command{Kind: CmdHandBack})
	if why := m.apply(Command{Kind: CmdHandBack}); why == "" {
		t.Error("handed back twice")
	}
	all := last.Union(gtid.MustParse(uuidA + ":1-5"))
	o := *m.State.FormerExternal
	o.Receiver = "b"
	m.must(Command{Kind: CmdExternal, External: &o, Floor: all})
	if s := m.State; s.Primary != "" || s.Phase != PhaseNone || len(s.Ackers)+s.K != 0 || !s.Floor.Equal(all) || s.External.Receiver != "b" || s.Request != nil {
		t.Errorf("%+v", s)
	}
	if why := m.apply(Command{Kind: CmdPromote, Epoch: 2, Primary: "b", Floor: all}); why == "" {
		t.Error("a primary beside the source")
	}
}

// Receivers are suspected, compared, replaced and removed at random. Only a comparison of the receiver ends the doubt.
func TestDoubtAboutTheSourceOutlivesItsReceiver(t *testing.T) {
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		m, v := externalCluster(t)
		settle := func() {
			for range 10 {
				if d := Decide(m.State, v); len(d.Commit) > 0 {
					m.must(d.Commit[0])
				}
			}
		}
		inDoubt := false
		for step := range 12 {
			o := *m.State.External
			receiver := v.Node(o.Receiver).Report
			inherits := o.Doubted != "" && o.Doubted != receiver.ServerUUID
			forget := func() { receiver.Suspicion, receiver.Problems = "", nil }
			switch random.IntN(6) {
			case 0:
				receiver.Suspicion = "error 1062"
				inDoubt = true
			case 1: // it is found equal to the source
				inDoubt = inDoubt && inherits // its agent has yet to see the doubt
				forget()
			case 2: // another member takes the role, and the former receiver's own record is lost
				forget()
				others := slices.DeleteFunc([]NodeID{"a", "b", "c"}, func(id NodeID) bool {
					return id == o.Receiver || v.Node(id).Report.ServerUUID == o.Doubted
				})
				o.Receiver = others[random.IntN(len(others))]
				m.must(Command{Kind: CmdExternal, External: &o})
			case 3: // its agent polls
				if inherits {
					receiver.Suspicion = "inherited"
				}
			case 4:
				receiver.Problems = []Problem{{Code: coded.CodeUnverified}}
				inDoubt = true
			case 5: // an operator gives it new data
				forget()
				receiver.ServerUUID = fmt.Sprintf("00000000-0000-0000-0001-%012d", step)
			}
			settle()
			now := m.State.External.Receiver
			if got := InDoubt(&m.State, now, v.Node(now).Report); got != inDoubt {
				t.Fatalf("seed %d, step %d: the receiver is in doubt: %t, with %+v", seed, step, got, m.State.External)
			}
		}
	}
}

// A member whose applier has failed has often received the most.
func TestNextReceiverIsAMemberThatCanApply(t *testing.T) {
	m, v := externalCluster(t)
	broken := v.Node("b").Report
	broken.Executed, broken.Received = gtid.MustParse(uuidOld+":1-50"), gtid.MustParse(uuidOld+":1-200")
	broken.Replica.SQLRunning, broken.Replica.SQLError = false, "Duplicate entry"
	v.Node("a").Report.Mysqld = MysqldDown
	if next := newDecider(&m.State, &v).chooseReceiver(); next != "c" {
		t.Errorf("%s is chosen", next)
	}
}
