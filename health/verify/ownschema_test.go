package verify

import (
	"strings"
	"testing"
	"time"

	"ha/mysqlctl/mysqltest"
)

func TestUserObjectsInOwnSchema(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx, other := mysqltest.Ctx(t, 3*time.Minute), serve(t, r)
	p.Exec("CREATE TABLE ha.notes (id INT PRIMARY KEY)")
	for i, unlogged := range []string{"DROP TABLE ha.barrier", "INSERT INTO ha.notes VALUES (1)", "CREATE PROCEDURE ha.p() DO 1", "CREATE TABLE ha.more (id INT)"} {
		session(ctx, t, p, "SET sql_log_bin = 0", "DELETE FROM ha.cluster", unlogged, "SET sql_log_bin = 1")
		if got := run(ctx, t, p.Tables, other); len(got.Differences) != i {
			t.Errorf("%s: %+v", unlogged, got.Differences)
		}
		if lacks, _, err := Outline(ctx, "p", p.Tables, other); (lacks != "") != strings.HasPrefix(unlogged, "CREATE TABLE") || err != nil {
			t.Errorf("%s: lacks %q, %v", unlogged, lacks, err)
		}
	}
}
