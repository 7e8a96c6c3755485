package explain

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

const uuid = "aaaaaaaa-0000-0000-0000-000000000000"

// history is a cluster's state, built from the commands that coordinators commit.
type history struct {
	*testing.T
	raftfsm.Machine
	index uint64
}

func (p *history) do(c raftfsm.Command) {
	p.Helper()
	p.index++
	if c.Kind != raftfsm.CmdMember {
		c.On = p.State.Version
	}
	c.At = int64(p.index) * 1000
	if r := p.Apply(p.index, c); r.Dropped != "" {
		p.Fatalf("%s was dropped: %s", c.Kind, r.Dropped)
	}
}

func of(ids ...string) (out []raftfsm.Acker) {
	for _, id := range ids {
		out = append(out, raftfsm.Acker{Node: raftfsm.NodeID(id), ServerUUID: id})
	}
	return out
}

// promoted closes the current epoch and settles the next one.
func (p *history) promoted(why, primary string, k int, ackers ...string) {
	p.Helper()
	p.do(raftfsm.Command{Kind: raftfsm.CmdRevoke, Epoch: p.State.Epoch, Why: why})
	p.do(raftfsm.Command{Kind: raftfsm.CmdPromote, Epoch: p.State.Epoch + 1, Primary: raftfsm.NodeID(primary), PrimaryUUID: primary,
		Ackers: of(ackers...), K: k, Floor: gtid.MustParse(uuid + ":1-10")})
	outage := int64(143)
	if p.State.Epoch == 1 {
		outage = 0
	}
	p.do(raftfsm.Command{Kind: raftfsm.CmdSettle, Epoch: p.State.Epoch, Outage: outage})
}

// settledCluster returns a cluster whose primary is n1, with two ackers.
func settledCluster(t *testing.T) *history {
	t.Helper()
	p, policy := &history{T: t}, raftfsm.DefaultPolicy()
	p.do(raftfsm.Command{Kind: raftfsm.CmdBootstrap, Cluster: "x", Policy: &policy, Level: 2})
	for _, id := range []string{"a", "b", "c"} {
		p.do(raftfsm.Command{Kind: raftfsm.CmdMember, Member: &raftfsm.Member{ID: raftfsm.NodeID(id), Name: map[string]string{"a": "n1", "b": "n2", "c": "n3"}[id], ServerUUID: id}})
	}
	p.promoted("first primary", "a", 1, "b", "c")
	return p
}

func TestChange(t *testing.T) {
	for _, tt := range []struct {
		name  string
		past  func(p *history)
		epoch uint64
		want  Change
		kinds string
	}{
		{"the first primary", func(*history) {}, 1,
			Change{Epoch: 1, Primary: "n1", Why: "first primary", Settled: 7000}, "revoke promote settle"},
		{"a crash", func(p *history) { p.promoted("mysqld of n1 is gone", "b", 1, "c") }, 2,
			Change{Epoch: 2, Primary: "n2", Before: "n1", Why: "mysqld of n1 is gone", SeenBy: "the agent of n1", Settled: 10000, OutageMS: 143,
				Ackers: []string{"n2", "n3"}, Need: 2}, "revoke promote settle"},
		{"silence, after the ack set had shrunk", func(p *history) {
			p.do(raftfsm.Command{Kind: raftfsm.CmdAcks, Ackers: of("b", "c"), K: 0, Why: "nobody is attached"})
			p.promoted("nothing was heard of n1, by its replicas neither", "b", 0)
		}, 2, Change{Epoch: 2, Primary: "n2", Before: "n1", Why: "nothing was heard of n1, by its replicas neither",
			SeenBy: "the coordinator and the replicas", Settled: 11000, OutageMS: 143}, "revoke promote settle"},
		{"a switchover, after one that was given up", func(p *history) {
			ask := raftfsm.Command{Kind: raftfsm.CmdRequest, Request: &raftfsm.Request{Kind: raftfsm.RequestSwitchover, Target: "b"}}
			p.do(ask)
			p.do(raftfsm.Command{Kind: raftfsm.CmdRevoke, Epoch: 1, Why: "switchover to n2"})
			p.do(raftfsm.Command{Kind: raftfsm.CmdResume, Epoch: 1, Why: "a session holds it up"})
			p.do(ask)
			p.promoted("switchover to n2", "b", 1, "a", "c")
		}, 2, Change{Epoch: 2, Primary: "n2", Before: "n1", Why: "switchover to n2", Asked: true, Settled: 14000, OutageMS: 143,
			Ackers: []string{"n2", "n3"}, Need: 2, Chosen: "it was the requested target"}, "request revoke promote settle"},
		{"an older one", func(p *history) {
			p.promoted("mysqld of n1 is gone", "b", 1, "a", "c")
			p.promoted("the disk of n2 is not well (HA-DISK-FULL)", "a", 1, "b", "c")
		}, 2, Change{Epoch: 2, Primary: "n2", Before: "n1", Why: "mysqld of n1 is gone", SeenBy: "the agent of n1", Settled: 10000, OutageMS: 143,
			Ackers: []string{"n2", "n3"}, Need: 2}, "revoke promote settle"},
		{"no node is promoted yet", func(p *history) {
			p.do(raftfsm.Command{Kind: raftfsm.CmdRevoke, Epoch: 1, Why: "mysqld of n1 hangs"})
		}, 2, Change{Epoch: 2, Before: "n1", Why: "mysqld of n1 hangs", Pending: true, SeenBy: "the agent of n1", Ackers: []string{"n2", "n3"}, Need: 2}, "revoke"},
		{"only the history has it", func(p *history) {
			p.promoted("mysqld of n1 is gone", "b", 1, "a", "c")
			p.State.Events = nil
		}, 2, Change{Epoch: 2, Primary: "n2", Before: "n1", Why: "mysqld of n1 is gone", SeenBy: "the agent of n1"}, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p := settledCluster(t)
			tt.past(p)
			c, err := changeTo(&p.State, tt.epoch)
			if err != nil {
				t.Fatal(err)
			}
			var kinds []string
			for _, e := range c.Events {
				kinds = append(kinds, string(e.Kind))
			}
			if got := strings.Join(kinds, " "); got != tt.kinds {
				t.Errorf("events %s, want %s", got, tt.kinds)
			}
			c.Events = nil
			if !reflect.DeepEqual(*c, tt.want) {
				t.Errorf("got  %+v\nwant %+v", *c, tt.want)
			}
		})
	}
}

func TestUnknownChange(t *testing.T) {
	p := settledCluster(t)
	if _, err := changeTo(&p.State, 2); coded.ExitCode(err) != coded.ExitUsage {
		t.Errorf("an epoch to come: %v", err)
	}
	p.promoted("mysqld of n1 is gone", "b", 1, "a", "c")
	p.State.Events, p.State.History = nil, p.State.History[1:]
	if _, err := changeTo(&p.State, 1); coded.ExitCode(err) != coded.ExitFailed {
		t.Errorf("one that is forgotten: %v", err)
	}
}

func TestUnfitReplicaIsNotACandidate(t *testing.T) {
	p := settledCluster(t)
	p.promoted("mysqld of n1 is gone", "b", 1, "c")
	sealed := []raftfsm.OrderView{{Order: raftfsm.Order{Op: raftfsm.OpSeal, Token: raftfsm.Token{Epoch: 1}},
		Answer: &raftfsm.Answer{OK: true, Running: true, Executed: p.State.Floor}}}
	differs := &raftfsm.Report{Problems: []raftfsm.Problem{{Code: coded.CodeUnverified, Text: "shop.o differs"}}}
	seen := Observe(&p.State, &raftfsm.View{Nodes: []raftfsm.NodeView{{ID: "b", Orders: sealed}, {ID: "c", Orders: sealed, Report: differs}}})
	if got := seen.choiceReason("n2", false); got != "no other node that answered could be promoted" {
		t.Errorf("why n2: %s", got)
	}
	if got := seen.Nodes[1].Barred; got != "it may lack rows: shop.o differs" {
		t.Errorf("n3: %q", got)
	}
	n3, _ := p.State.Member("c")
	n3.NoPromote = true // as its agent sets it
	view := &raftfsm.View{Nodes: []raftfsm.NodeView{{ID: "c", Report: differs}}}
	if got := promotionObstacle(&p.State, view, n3); got != "it may lack rows: shop.o differs" {
		t.Errorf("n3 after its agent has restarted: %q", got)
	}
}

// The coordinator's observations are stored, and explain why the new primary was chosen.
func TestSeen(t *testing.T) {
	answer := func(id, executed, received string) raftfsm.OrderView {
		return raftfsm.OrderView{Order: raftfsm.Order{Op: raftfsm.OpSeal, Token: raftfsm.Token{Epoch: 1}, To: raftfsm.NodeID(id)},
			Answer: &raftfsm.Answer{OK: true, Running: true, Executed: gtid.MustParse(uuid + ":" + executed), Received: gtid.MustParse(uuid + ":" + received)}}
	}
	for _, tt := range []struct {
		name   string
		third  func(o *raftfsm.OrderView, m *raftfsm.Member)
		chosen string
	}{
		{"both have all", func(*raftfsm.OrderView, *raftfsm.Member) {}, "n3 was an equally good choice"},
		{"one lacks rows", func(o *raftfsm.OrderView, _ *raftfsm.Member) { *o = answer("c", "1-7", "1-8") }, "it had received the most transactions"},
		{"one has more to apply", func(o *raftfsm.OrderView, _ *raftfsm.Member) { *o = answer("c", "1-2", "1-10") }, "it had applied the most"},
		{"one may not", func(_ *raftfsm.OrderView, m *raftfsm.Member) { m.NoPromote = true }, "no other node that answered could be promoted"},
		{"one is preferred less", func(_ *raftfsm.OrderView, m *raftfsm.Member) { m.Priority = -1 }, "among the nodes with every transaction, it has the highest priority"},
		{"one is silent", func(o *raftfsm.OrderView, _ *raftfsm.Member) { o.Answer = nil }, "no other node answered"},
		{"the order was another epoch's", func(o *raftfsm.OrderView, _ *raftfsm.Member) { o.Order.Token.Epoch = 0 }, "no other node answered"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p := settledCluster(t)
			p.promoted("mysqld of n1 is gone", "b", 1, "c")
			v := raftfsm.View{Self: "c", Nodes: []raftfsm.NodeView{{ID: "b", Orders: []raftfsm.OrderView{answer("b", "1-9", "1-10")}}, {ID: "c", Orders: []raftfsm.OrderView{answer("c", "1-9", "1-10")}}}}
			tt.third(&v.Nodes[1].Orders[0], &p.State.Members[2])
			page, err := Add("", Observe(&p.State, &v))
			if err != nil {
				t.Fatal(err)
			}
			p.do(raftfsm.Command{Kind: raftfsm.CmdSharedRecord, SharedRecord: &raftfsm.SharedRecord{Key: Page, Text: page}})
			c, err := changeTo(&p.State, 2)
			if err != nil || c.Seen == nil {
				t.Fatal(c, err)
			}
			if c.Chosen != tt.chosen || c.Seen.Coordinator != "n3" {
				t.Errorf("%q by %+v", c.Chosen, c.Seen)
			}
		})
	}
}

func TestRecordSizeIsLimited(t *testing.T) {
	page, nodes := "an older release's", []SealedNode{}
	for range 9 {
		nodes = append(nodes, SealedNode{Name: strings.Repeat("n", 60), Error: strings.Repeat("e", 200)})
	}
	for i := range uint64(50) {
		var err error
		if page, err = Add(page, Seen{Epoch: i + 1, Nodes: nodes}); err != nil {
			t.Fatal(err)
		}
	}
	if all := decodeRecord(page); len(all) < maxSeen/2 || len(all) > maxSeen || all[len(all)-1].Epoch != 50 || len(page) > raftfsm.MaxSharedRecord {
		t.Errorf("%d changes in %d bytes", len(all), len(page))
	}
}

func TestForecast(t *testing.T) {
	now, late := 0.0, 40.0
	for _, tt := range []struct {
		name         string
		change       func(s *raftfsm.State, st *api.Status)
		mysqld, host Outlook
	}{
		{"healthy", func(*raftfsm.State, *api.Status) {}, Outlook{Next: []string{"n2", "n3"}}, Outlook{Next: []string{"n2", "n3"}, After: 1.5}},
		{"one is preferred", func(s *raftfsm.State, _ *api.Status) { s.Members[2].Priority = 5 }, Outlook{Next: []string{"n3"}}, Outlook{Next: []string{"n3"}, After: 1.5}},
		{"one is behind", func(_ *raftfsm.State, st *api.Status) { st.Nodes[1].TakeoverSeconds = &late }, Outlook{Next: []string{"n3"}}, Outlook{Next: []string{"n3"}, After: 1.5}},
		{"paused", func(s *raftfsm.State, _ *api.Status) { s.Policy.Paused = true }, Outlook{Not: "paused"}, Outlook{Not: "paused"}},
		{"no quorum", func(_ *raftfsm.State, st *api.Status) { st.Health = api.HealthNoQuorum }, Outlook{Not: "too few agents"}, Outlook{Not: "too few agents"}},
		{"no candidate", func(_ *raftfsm.State, st *api.Status) {
			for i := range st.Nodes {
				st.Nodes[i].TakeoverSeconds = nil
				st.Nodes[i].TakeoverNot = "is silent"
			}
		}, Outlook{Restart: true}, Outlook{Not: "no other node"}},
		{"no acker", func(s *raftfsm.State, _ *api.Status) { s.K = 0 }, Outlook{Next: []string{"n2", "n3"}, Restart: true}, Outlook{Not: "commits wait for no replica"}},
		{"an acker is silent", func(_ *raftfsm.State, st *api.Status) {
			st.Nodes[2].Agent, st.Nodes[2].TakeoverSeconds, st.Nodes[2].TakeoverNot = "down", nil, "is silent"
			st.Nodes = append(st.Nodes, api.NodeStatus{ID: "d", Name: "w1", Agent: "up", Raft: "voter"}, api.NodeStatus{ID: "e", Name: "w2", Agent: "up", Raft: "voter"})
		}, Outlook{Next: []string{"n2"}}, Outlook{Not: "2 of the ackers (n2, n3) must answer, but only 1 did"}},
		{"the votes would not do", func(_ *raftfsm.State, st *api.Status) { st.Nodes[2].Agent = "down" }, Outlook{Next: []string{"n2"}}, Outlook{Not: "1 of 3 voting agents"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p := settledCluster(t)
			st := api.Status{Health: api.HealthOK, Primary: "n1", AckSet: []string{"n2", "n3"}, Nodes: []api.NodeStatus{
				{ID: "a", Name: "n1", Role: "primary", Raft: "voter", Agent: "up"},
				{ID: "b", Name: "n2", Role: "replica", Raft: "leader", Agent: "up", Acker: true, TakeoverSeconds: &now},
				{ID: "c", Name: "n3", Role: "replica", Raft: "voter", Agent: "up", Acker: true, TakeoverSeconds: &now},
			}}
			tt.change(&p.State, &st)
			explained, err := Explain(api.Self{State: p.State}, st, 0, time.UnixMilli(8000))
			if err != nil {
				t.Fatal(err)
			}
			for _, o := range []struct {
				what      string
				got, want Outlook
			}{{"mysqld", explained.Now.Mysqld, tt.mysqld}, {"host", explained.Now.Host, tt.host}} {
				if !strings.HasPrefix(o.got.Not, o.want.Not) && !strings.Contains(o.got.Not, o.want.Not) || o.want.Not == "" && o.got.Not != "" {
					t.Errorf("%s dies: %+v", o.what, o.got)
				}
				o.got.Not, o.want.Not, o.got.Do = "", "", ""
				if !reflect.DeepEqual(o.got, o.want) {
					t.Errorf("%s dies: %+v, want %+v", o.what, o.got, o.want)
				}
			}
		})
	}
}

// A recently promoted primary is not replaced when it hangs.
func TestCoolDown(t *testing.T) {
	p := settledCluster(t)
	p.promoted("mysqld of n1 is gone", "b", 1, "a", "c")
	st := api.Status{Health: api.HealthOK, Primary: "n2"}
	for at, want := range map[int64]float64{1000: 10, 10000: 10, 14000: 6, 60000: 0} {
		if a := forecastOf(&p.State, st, time.UnixMilli(at)); a.HangWait != want {
			t.Errorf("at %d: %v", at, a.HangWait)
		}
	}
}

func TestChoiceAfterALossClaimsNoCompleteNode(t *testing.T) {
	seen := Seen{Nodes: []SealedNode{{Name: "n2", Answered: true, Priority: 1}, {Name: "n3", Answered: true}}}
	if got := seen.choiceReason("n2", true); !strings.Contains(got, "priority") || strings.Contains(got, "every transaction") {
		t.Error(got)
	}
}
