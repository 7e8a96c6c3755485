package mariadb

import (
	"testing"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

func TestPosition(t *testing.T) {
	channel := func(running, mode, received string) []flavor.Row {
		return []flavor.Row{{"Replica_IO_Running": running, "Replica_SQL_Running": running, "Using_Gtid": mode, "Gtid_IO_Pos": received}}
	}
	for _, c := range []struct {
		name, logged, applied string
		channels              []flavor.Row
		executed              string
		partial, committing   bool
	}{
		{"primary with a dump's position", "0-1-5", "1-7-9", nil, "0-1-5", false, false},
		{"empty log", "", "0-1-5", nil, "0-1-5", false, false},
		{"filtered transactions", "0-1-5", "0-1-7", channel("Yes", "Slave_Pos", "0-1-7"), "0-1-7", false, false},
		{"logged before the commit", "0-1-6", "0-1-5", channel("Yes", "Slave_Pos", "0-1-6"), "0-1-5", false, true},
		{"a used-up GTID", "0-1-6", "0-1-5", channel("No", "Slave_Pos", "0-1-9"), "0-1-5", false, false},
		{"own transactions", "0-2-6", "", channel("Yes", "Slave_Pos", ""), "0-2-6", false, false},
		{"stopped", "0-1-5", "0-1-5", channel("No", "Slave_Pos", "0-1-9"), "0-1-5", false, false},
		{"restarted", "0-1-5", "0-1-5", channel("No", "Slave_Pos", ""), "0-1-5", true, false},
		{"by file position", "0-1-5", "0-1-5", channel("No", "No", "0-1-9"), "0-1-5", true, false},
		{"another server in the relay log", "0-1-5", "0-1-5", channel("No", "Slave_Pos", "0-3-9"), "0-1-5", true, false},
	} {
		p, err := positionOf(map[string][]flavor.Row{"replica": c.channels, "now": {{"id": "2", "logged": c.logged, "applied": c.applied}}})
		if got := gtid.List(p.executed().State()); err != nil || got != c.executed || p.partial() != c.partial || p.committing().IsEmpty() == c.committing {
			t.Errorf("%s: executed %s, partial %t, committing %q, error %v", c.name, got, p.partial(), p.committing(), err)
		}
	}
}
