package agentlog

import (
	"strings"
	"testing"
	"time"

	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
)

// A replica is served although tagged transactions precede the log, stays connected while it
// lacks nothing, and gets a tagged transaction whose number takes nine bytes.
func TestServesTaggedGTIDs(t *testing.T) {
	mysqltest.SkipOnMariaDB(t, "its GTIDs have no tags")
	nodes := mysqltest.Start(t, 2)
	a, b := nodes[0], nodes[1]
	ctx := mysqltest.Ctx(t, time.Minute)
	mysqltest.Primary(t, 0, a)
	st := a.MustStatus()
	if strings.HasPrefix(st.Version, "8.0.") {
		t.Skip("MySQL 8.0 has no tagged GTIDs")
	}
	commitAs := func(next string) {
		a.Exec("SET gtid_next = '"+next+"'", "INSERT INTO app.t (v) VALUES ('tagged')", "SET gtid_next = 'AUTOMATIC'")
	}
	must(t, b.Replica.Follow(ctx, a.Source(), false))
	commitAs("AUTOMATIC:tool")
	before := a.MustStatus().Executed
	r := newRig(t)
	r.held.Store(&before)
	r.follow(a, false)
	must(t, a.Insert(ctx, "in the log"))
	r.has(a.MustStatus().Executed)
	mysqltest.CaughtUp(t, a, b)

	must(t, b.Replica.Follow(ctx, mysqlctl.Source{Host: r.cfg.Host, Port: r.cfg.Port, User: replicaUser, Password: secret}, false))
	for _, number := range []string{"72057594037927936", "36028797018963967"} {
		time.Sleep(heartbeat + 2*pollEvery)
		if c := b.MustStatus().Replica; c.IOState != "Yes" || c.IOError.Number != 0 {
			t.Fatalf("the replica that lacks nothing: %+v", c)
		}
		commitAs(st.ServerUUID + ":tool:" + number)
		r.has(a.MustStatus().Executed)
		mysqltest.CaughtUp(t, a, b)
	}
	if got := r.log.version(); !strings.HasPrefix(st.Version, got) {
		t.Errorf("it announces %q for a source of %q", got, st.Version)
	}
}
