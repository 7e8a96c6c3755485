package raftfsm

import (
	"slices"
	"testing"
	"time"

	"ha/mysqlctl/gtid"
)

// The primary removes an account lock of an earlier epoch from a replica. It does so once, not repeatedly
// until the replica has applied it.
func TestLocksOfEarlierEpochsAreRemoved(t *testing.T) {
	executed := gtid.MustParse(uuidA + ":1-9")
	unlocked := func(age time.Duration) []OrderView {
		return []OrderView{{Order: Order{To: "a", Op: OpAccounts, Everywhere: true}, Answer: &Answer{OK: true, Executed: executed}, Age: age}}
	}
	for name, c := range map[string]struct {
		change func(s *State, v *View)
		want   bool
	}{
		"the primary's own account": {func(*State, *View) {}, true},
		"an acker's account":        {func(_ *State, v *View) { v.Nodes[1].Report.Locked = []string{"ha_r_b"} }, true},
		"no locks":                  {func(_ *State, v *View) { v.Nodes[1].Report.Locked = []string{} }, false},
		"one that is to stay out":   {func(_ *State, v *View) { v.Nodes[1].Report.Locked = []string{"ha_r_c"} }, false},
		"an older agent":            {func(_ *State, v *View) { v.Nodes[0].Report.Locked = nil }, false},
		"locked here too":           {func(_ *State, v *View) { v.Nodes[0].Report.Locked = []string{"ha_r_a"} }, false},
		"a replica that hears nothing": {func(_ *State, v *View) {
			v.Nodes[1].Report.Replica.IORunning = false
		}, false},
		"ordered, and not applied yet": {func(_ *State, v *View) { v.Nodes[0].Orders = unlocked(time.Hour) }, false},
		"applied a moment ago": {func(_ *State, v *View) {
			v.Nodes[0].Orders, v.Nodes[1].Report.Executed = unlocked(time.Second), executed
		}, false},
		"applied, and locked again since": {func(_ *State, v *View) {
			v.Nodes[0].Orders, v.Nodes[1].Report.Executed = unlocked(time.Minute), executed
		}, true},
	} {
		s, v := raised(t)
		v.Nodes[0].Seen, v.Nodes[0].Orders = 9, nil
		v.Nodes[0].Report.SourceOn, v.Nodes[0].Report.WaitFor, v.Nodes[0].Report.Locked = true, 1, []string{}
		v.Nodes[0].Report.Executed = executed
		v.Nodes[1].Report.Locked = []string{"ha_r_a"}
		c.change(&s, &v)
		got := slices.ContainsFunc(Decide(s, v).Do, func(o Order) bool { return o.To == "a" && o.Op == OpAccounts && o.Everywhere })
		if got != c.want {
			t.Errorf("%s: unlocked everywhere: %v", name, got)
		}
	}
}

// An account with the wrong password is repaired like a missing one. A locked account has a different error,
// and is not.
func TestReplicationPasswordIsRepaired(t *testing.T) {
	for number, want := range map[int]bool{0: false, 2003: false, 1045: true, 1862: true, 3118: false} {
		s, v := raised(t)
		var users []string
		for _, m := range s.DataMembers() {
			users = append(users, m.ReplicationUser())
		}
		v.Nodes[0].Report.SourceOn, v.Nodes[0].Report.WaitFor, v.Nodes[0].Report.Accounts = true, 1, users
		v.Nodes[0].Seen, v.Nodes[0].Orders = 9, nil
		v.Nodes[1].Report.Replica.IORunning, v.Nodes[1].Report.Replica.IOErrno = number == 0, number
		v.Nodes[1].Report.Replica.IOError = "Benutzer nicht verbunden" // the server may use any language
		found := false
		for _, o := range Decide(s, v).Do {
			found = found || o.To == "a" && o.Op == OpAccounts
		}
		if found != want {
			t.Errorf("%d: accounts ordered: %v", number, found)
		}
	}
}

// A member without a password gets one: first its account, then its record, and then its replication channel.
func TestEmptyPasswordIsReplaced(t *testing.T) {
	s, v := raised(t)
	s.AgentPassword, s.Members[0].ReplicationPassword, s.Members[1].ReplicationPassword = "agents", "a", ""
	p, replica := &v.Nodes[0], v.Nodes[1].Report.Replica
	p.Report.SourceOn, p.Report.WaitFor, p.Report.Accounts, p.Seen, p.Orders = true, 1, []string{"ha_r_a", "ha_r_b"}, 9, nil
	replica.IORunning, replica.IOErrno, replica.IOError = false, 1045, "denied"
	ordered := func(op Op) Order {
		t.Helper()
		o, found := find(Decide(s, v).Do, func(o Order) bool { return o.Op == op })
		if !found {
			t.Fatalf("no order %s", op)
		}
		return o
	}
	o := ordered(OpAccounts)
	password := o.Accounts[0].Password
	p.Orders = []OrderView{{Order: o, Answer: &Answer{OK: true}}}
	commits := Decide(s, v).Commit
	if password == "" || len(commits) != 1 || commits[0].Member.ReplicationPassword != password {
		t.Fatalf("password %q, commits %+v", password, commits)
	}
	s.Members[1] = *commits[0].Member
	if got := ordered(OpFollow).Source.Password; got != password {
		t.Errorf("the replica is given the password %q", got)
	}
}
