package raftfsm

import (
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"ha/internal/coded"
)

// The primary a and the spare b are in one zone, and the acker c is in another.
func TestAckSetOfTwoZones(t *testing.T) {
	for _, tt := range []struct {
		name   string
		change func(*decisionLoop)
		want   string
	}{
		{"the policy is off", func(p *decisionLoop) { p.m.State.Policy.SpreadZones = false }, "b c"},
		{"the other zone is lost", func(p *decisionLoop) { p.v.Node("c").Age, p.v.Node("c").Detached = time.Minute, time.Minute }, "b"},
		{"the other zone is under maintenance", func(p *decisionLoop) { p.m.State.Members[2].Maintenance = "disks" }, "b"},
		{"the other zone is about to stop", func(p *decisionLoop) { p.v.Node("c").Report.Stopping = true }, "b c"},
		{"the other zone is to be rebuilt", func(p *decisionLoop) {
			req := RebuildRequest{Recipient: "c"}
			if _, _, no := PlanRebuild(&p.m.State, &p.v, req); no.Code == coded.CodeNeeded {
				p.Error(no.Text)
			}
			p.m.State.RebuildRequests = []RebuildRequest{req}
		}, "b"},
		{"a lagging spare is needed", func(p *decisionLoop) {
			p.v.Node("c").Report.Stopping, p.v.Node("b").Report.Replica.Lag = true, time.Hour
		}, "b c"},
		{"the other zone lags", func(p *decisionLoop) { p.v.Node("c").Report.Replica.Lag = time.Hour }, "c"},
		{"the spare has no zone", func(p *decisionLoop) { p.m.State.Members[1].Zone = "" }, "c"},
		{"the primary's zone may just have been lost", func(p *decisionLoop) {
			p.v.Node("c").Detached, p.v.Node("a").ReportAge = time.Second, time.Second
		}, "c"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p := mariaCluster(t, "xxy")
			if got := p.converge(); got != "c" {
				t.Fatalf("at first the ack set is %q", got)
			}
			before := p.m.State.Version
			tt.change(p)
			if got := p.converge(); got != tt.want || got == "c" && p.m.State.Version != before {
				t.Errorf("the ack set is %q after %d changes, want %q", got, p.m.State.Version-before, tt.want)
			}
		})
	}
}

// The spare enters when the only acker stalls, and has a limited time to connect before commits stop waiting.
func TestSpareGetsTimeToConnect(t *testing.T) {
	p := mariaCluster(t, "xxy")
	p.converge()
	primary := p.v.Node("a").Report
	primary.Waiting, primary.WaitingFor = 1, p.m.State.Policy.AckStalled
	p.apply(Decide(p.m.State, p.v).Commit[0])
	if s := p.m.State; !s.IsAcker("b") || s.K != 1 {
		t.Fatalf("k is %d with the ackers %v", s.K, s.AckerIDs())
	}
	for detached, want := range map[time.Duration]bool{1500 * time.Millisecond: false, 5 * time.Second: true} {
		p.v.Node("b").Detached = detached
		if d := Decide(p.m.State, p.v); lowersK(d) != want {
			t.Errorf("after %s: %+v", detached, d.Commit)
		}
	}
}

func TestSpareEntersBeforeBothAckersStop(t *testing.T) {
	p := mariaCluster(t, "    ")
	p.v.Node("b").Report.Stopping = true
	if got := p.converge(); got != "b c" {
		t.Errorf("when one acker stops, the ack set is %q", got)
	}
	p.v.Node("c").Report.Stopping = true
	if got := p.converge(); !strings.Contains(got, "d") {
		t.Errorf("when both stop, the ack set is %q", got)
	}
}

func TestPreferredZones(t *testing.T) {
	const all, fewer = "0-9-100,0-1-5001", "0-9-100,0-1-5000"
	for _, tt := range []struct {
		preferred            ZoneList
		c                    string
		switchover, failover NodeID
	}{
		{"", all, "b", "b"},
		{"x,z", all, "c", "c"},
		{"y,z", all, "b", "b"},
		{"z", fewer, "c", "b"},
	} {
		p := mariaCluster(t, "xyz")
		p.m.State.Policy.PrimaryZones, p.m.State.Members[1].Priority = tt.preferred, 1
		if r, no := PlanSwitchover(&p.m.State, &p.v, ""); r.Target != tt.switchover {
			t.Errorf("%q: a switchover chooses %q, want %s; %v", tt.preferred, r.Target, tt.switchover, no)
		}
		if d := p.failOver(map[NodeID]string{"b": all, "c": tt.c}); len(d.Commit) != 1 || d.Commit[0].Primary != tt.failover {
			t.Errorf("%q: a failover does not choose %s: %+v", tt.preferred, tt.failover, d)
		}
	}
}

func TestPrimaryZonesSetting(t *testing.T) {
	s := mariaCluster(t, "xyz").m.State
	for value, want := range map[string]string{" y, x": "=y,x", "any": "=", "x,,y": "or any", "x,x": "listed twice", "x,w": "the zones are x, y, z"} {
		p, err := s.Policy.With("primary_zones=" + value)
		if err == nil {
			err = CheckPrimaryZones(&s, p.PrimaryZones)
		}
		got := "=" + string(p.PrimaryZones)
		if err != nil {
			got = err.Error()
		}
		if !strings.HasSuffix(got, want) {
			t.Errorf("%q: %s, want %s", value, got, want)
		}
	}
}

// With three or more zones, the votes settle so that the loss of any zone leaves a majority.
func TestVotesAreSpread(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		zones := append(rapid.SliceOfN(rapid.SampledFrom([]string{"w", "x", "x", "y"}), 0, 6).Draw(t, "zones"), "x", "y", "z")
		s, v := State{Policy: DefaultPolicy()}, View{Self: "a"}
		s.Policy.MaxVoters = rapid.SampledFrom([]int{3, 5, 7}).Draw(t, "max_voters")
		var servers []RaftServer
		for i, zone := range zones {
			id := NodeID(rune('a' + i))
			s.Members = append(s.Members, Member{ID: id, Zone: zone})
			v.Nodes = append(v.Nodes, NodeView{ID: id, Report: &Report{}})
			servers = append(servers, RaftServer{ID: id, Voter: i == 0 || rapid.Bool().Draw(t, "voter")})
		}
		for steps := 0; ; steps++ {
			change, ok := DecideVoters(s, v, servers, 0)
			if !ok {
				break
			}
			if steps == len(zones) || change.Node == v.Self {
				t.Fatalf("step %d: %v", steps, change)
			}
			servers[change.Node[0]-'a'].Voter = change.Kind == VoterPromote
		}
		voters := slices.DeleteFunc(servers, func(r RaftServer) bool { return !r.Voter })
		for _, zone := range zones {
			left := slices.DeleteFunc(slices.Clone(voters), func(r RaftServer) bool { return zones[r.ID[0]-'a'] == zone })
			if len(left) <= len(voters)/2 || len(voters)%2 == 0 || len(voters) > s.Policy.MaxVoters {
				t.Fatalf("of the voters %v, %v survive zone %s", voters, left, zone)
			}
		}
	})
}
