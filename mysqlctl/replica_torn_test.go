package mysqlctl_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"ha/mysqlctl/mysqltest"
)

// MariaDB does not sync the files that describe a channel, so a power failure can leave them empty. A replica that
// does not acknowledge gets a new channel.
//
//ha:run mariadb=ci mariadb-11.8=release
func TestFollowReplacesAChannelWithEmptyFiles(t *testing.T) {
	if !mysqltest.OnMariaDB(t) {
		t.Skip("MySQL keeps its channels in InnoDB tables")
	}
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, 3*time.Minute)
	for _, files := range [][]string{{"master.info", "relay-log.info"}, {"master.info"}, {"relay-log.info"}} {
		must(t, r.Stop(ctx))
		for _, name := range files {
			must(t, os.Truncate(filepath.Join(r.Config.DataDir, name), 0))
		}
		must(t, p.Insert(ctx, "while the replica is down"))
		must(t, r.Start(ctx))
		if err := r.Replica.Follow(ctx, p.Source(), false); err != nil {
			t.Fatalf("with empty %v: %v", files, err)
		}
		mysqltest.CaughtUp(t, p, r)
		if have, want := r.Rows(allRows), p.Rows(allRows); have != want {
			t.Errorf("with empty %v: rows %s, want %s", files, have, want)
		}
	}
}
