package uninstall

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"ha/api"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

func TestAwaitArchive(t *testing.T) {
	upTo := func(n uint64) gtid.Set { return gtid.DomainGTID{ServerID: 1, Number: n}.Through() }
	for name, c := range map[string]struct {
		duty string
		lag  uint64 // in reports, each of which has one more transaction
		want string
	}{
		"no backups":   {`{}`, 10, ""},
		"work moves":   {`{"store":"/b"}`, 10, "are archived"},
		"broken store": {`{"store":"/b"}`, 1e6, "warning"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var n uint64
			got := awaitArchive(t.Context(), func(context.Context) (self api.Self, _ error) {
				n++
				self.State.SharedRecords = []raftfsm.SharedRecord{{Key: api.BackupDutyRecord, Text: c.duty}}
				self.Report = &raftfsm.Report{Seq: n, Mysqld: raftfsm.MysqldRunning, Executed: upTo(n)}
				if n > c.lag {
					self.Report.RecoveryPoint = &raftfsm.RecoveryPoint{Logs: upTo(n - c.lag)}
				}
				return self, nil
			}, func(string) {})
			if !strings.Contains(got, c.want) || (got == "") != (c.want == "") || strings.Contains(got, "are archived") && n != c.lag+3 {
				t.Errorf("%s: %q after %d reports", name, got, n)
			}
		})
	}
}
