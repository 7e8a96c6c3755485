package raftfsm

import (
	"slices"
	"testing"
	"time"

	"ha/internal/coded"
	"ha/mysqlctl/gtid"
)

// Reports arrive at regular intervals, so the primary's may always come just before the member's. Neither
// entering the ack set nor replicating may depend on that order.
func TestMemberFollowsWhateverTheOrderOfReports(t *testing.T) {
	for _, seen := range []uint64{1, 9} { // of the primary; b's is 6
		s, v := raised(t)
		v.Nodes[0].Report.SourceOn, v.Nodes[0].Report.WaitFor = true, 1
		v.Nodes[0].Seen = seen
		v.Nodes[0].Orders = nil
		v.Nodes[1].Report.Replica.IOWanted = false
		v.Nodes[1].Report.Replica.IORunning = false
		found := false
		for _, o := range Decide(s, v).Do {
			found = found || o.To == "b" && o.Op == OpFollow && o.Ack
		}
		if !found {
			t.Errorf("b is not ordered to follow when the primary's report is number %d", seen)
		}
	}
}

// GTID sets and error numbers decide whether a replica can ever catch up. The error text depends on the
// source's lc_messages.
func TestReplicaThatCannotCatchUp(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(p, r *Report)
		want   bool
	}{
		"it lacks what was purged":      {func(p, _ *Report) { p.Purged = gtid.MustParse(uuidA + ":1-60") }, true},
		"as older servers say it":       {func(p, r *Report) { p.Purged, r.Replica.IOErrno = gtid.MustParse(uuidA+":1-60"), 1236 }, true},
		"it has what was purged":        {func(p, _ *Report) { p.Purged = gtid.MustParse(uuidA + ":1-50") }, false},
		"it has more than the primary":  {func(_, r *Report) { r.Received = gtid.MustParse(uuidA + ":1-101") }, true},
		"refused for another reason":    {func(_, _ *Report) {}, false},
		"it is only not connected":      {func(p, r *Report) { p.Purged, r.Replica.IOErrno = gtid.MustParse(uuidA+":1-60"), 2003 }, false},
		"the primary's report is older": {func(p, _ *Report) { p.Purged = gtid.MustParse(uuidA + ":1-60"); p.Seq = 1 }, false},
		"refused by another source":     {func(p, r *Report) { p.Purged = gtid.MustParse(uuidA + ":1-60"); r.Replica.SourceHost = "elsewhere" }, false},
	} {
		t.Run(name, func(t *testing.T) {
			s, v := replicated(t)
			p, r := v.Nodes[0].Report, v.Nodes[2].Report
			to, _ := s.Member("a")
			r.Executed = gtid.MustParse(uuidA + ":1-50")
			r.Replica = &ReplicaReport{SourceHost: to.MySQLHost, SourcePort: to.MySQLPort, IOErrno: 13114, IOError: "das geht nicht"}
			tc.change(p, r)
			v.Nodes[2].RefusedFor = time.Second
			if p.Seq == 1 {
				v.Nodes[0].ReportAge = time.Second
			}
			d := newDecider(&s, &v)
			if why := d.replication.cannotCatchUp(&v.Nodes[0], &v.Nodes[2]); (why != "") != tc.want {
				t.Errorf("%q", why)
			}
		})
	}
}

func TestChannelOfAnotherAccountIsRepointed(t *testing.T) {
	s, v := healthyThree(t)
	d, b := newDecider(&s, &v), v.Nodes[1].Report
	for user, want := range map[string]bool{"": true, "ha_r_b": true, "ha_r_former": false} {
		if b.Replica.User = user; d.follows(b, false) != want {
			t.Errorf("with the account %q it follows: %v", user, !want)
		}
	}
}

// c was offline, and the primary has purged transactions that it needs. b may still have them.
func TestPurgedLogsAreFetchedFromReplica(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(s *State, b, c *Report)
		from   NodeID // the source that c is pointed at; empty if it is rebuilt or left alone
	}{
		"b has the logs":              {func(*State, *Report, *Report) {}, "b"},
		"b has purged them, too":      {func(_ *State, b, _ *Report) { b.Purged = gtid.MustParse(uuidA + ":1-60") }, ""},
		"b leaves out rows":           {func(_ *State, b, _ *Report) { b.Problems = []Problem{{Code: coded.CodeFilter}} }, ""},
		"b does not follow":           {func(_ *State, b, _ *Report) { b.Replica.IORunning = false }, ""},
		"c is locked out there":       {func(_ *State, b, _ *Report) { b.Locked = []string{Member{ID: "c"}.ReplicationUser()} }, ""},
		"c has what is needed by now": {func(_ *State, _, c *Report) { c.Executed = gtid.MustParse(uuidA + ":1-70"); *c.Replica = fromB(c) }, "a"},
		"c follows b":                 {func(_ *State, _, c *Report) { *c.Replica = fromB(c) }, ""},
		"b refuses c as well": {func(_ *State, _, c *Report) {
			*c.Replica = fromB(c)
			c.Replica.IORunning, c.Replica.IOErrno = false, 13114
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			s, v := replicated(t)
			s.Ackers = slices.DeleteFunc(s.Ackers, func(a Acker) bool { return a.Node == "c" })
			s.K = 1
			for i := range s.Members {
				s.Members[i].MySQLHost, s.Members[i].MySQLPort = string(s.Members[i].ID), 3306
			}
			a, b, c := v.Nodes[0].Report, v.Nodes[1].Report, v.Nodes[2].Report
			to, _ := s.Member("a")
			a.Purged = gtid.MustParse(uuidA + ":1-60")
			c.Executed, c.Received = gtid.MustParse(uuidA+":1-50"), gtid.Set{}
			c.Replica = &ReplicaReport{SourceHost: to.MySQLHost, SourcePort: to.MySQLPort, IOErrno: 13114, IOError: "purged", SQLRunning: true, IOWanted: true}
			tc.change(&s, b, c)
			v.Nodes[2].RefusedFor = time.Second
			d := newDecider(&s, &v)
			m, _ := s.Member("c")
			d.replication.reconcile(&v.Nodes[0], m)
			var from NodeID
			for _, o := range d.out.Do {
				if o.To == "c" && o.Op == OpFollow {
					from = o.Source.Node
				}
			}
			if from != tc.from {
				t.Errorf("it is ordered to follow %q, want %q: %+v", from, tc.from, d.out)
			}
		})
	}
}

func fromB(c *Report) ReplicaReport {
	r := *c.Replica
	r.SourceHost, r.SourcePort, r.SourceUUID, r.IORunning, r.IOErrno, r.IOError = "b", 3306, uuidB, true, 0, ""
	return r
}
