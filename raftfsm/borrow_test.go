package raftfsm

import (
	"slices"
	"testing"
	"time"

	"ha/coded"
	"ha/mysqlctl/gtid"
)

// c was away, and the primary has purged what it lacks. b may have it.
func TestLogsOfAnotherMember(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(s *State, b, c *Report)
		from   NodeID // whom c follows in the end; empty: it is copied anew, or left alone
	}{
		"b has the logs":              {func(*State, *Report, *Report) {}, "b"},
		"b has purged them, too":      {func(_ *State, b, _ *Report) { b.Purged = gtid.MustParse(uuidA + ":1-60") }, ""},
		"b leaves out rows":           {func(_ *State, b, _ *Report) { b.Problems = []Problem{{Code: coded.CodeFilter}} }, ""},
		"b does not follow":           {func(_ *State, b, _ *Report) { b.Replica.IORunning = false }, ""},
		"c is locked out there":       {func(_ *State, b, _ *Report) { b.Locked = []string{Member{ID: "c"}.ReplicationUser()} }, ""},
		"c has what is needed by now": {func(_ *State, _, c *Report) { c.Executed = gtid.MustParse(uuidA + ":1-70"); *c.Replica = fromB(c) }, "a"},
		"c follows b":                 {func(_ *State, _, c *Report) { *c.Replica = fromB(c) }, ""},
		"c is sent away there as well": {func(_ *State, _, c *Report) {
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
			v.Nodes[2].Refused = time.Second
			d := &decider{s: &s, v: &v}
			m, _ := s.Member("c")
			d.replica(&v.Nodes[0], m)
			var from NodeID
			for _, o := range d.out.Do {
				if o.To == "c" && o.Op == OpFollow {
					from = o.Source.Node
				}
			}
			if from != tc.from {
				t.Errorf("it is told to follow %q, want %q: %+v", from, tc.from, d.out)
			}
		})
	}
}

func fromB(c *Report) ReplicaReport {
	r := *c.Replica
	r.SourceHost, r.SourcePort, r.SourceUUID, r.IORunning, r.IOErrno, r.IOError = "b", 3306, uuidB, true, 0, ""
	return r
}
