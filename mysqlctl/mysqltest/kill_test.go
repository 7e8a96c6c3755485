package mysqltest

import (
	"testing"
	"time"

	"ha/internal/polltest"
)

//ha:package mysql=test mariadb=long mysql-9=release

func TestKillSessionsSkipsEndedSession(t *testing.T) {
	n := Start(t, 1)[0]
	ctx := Ctx(t, time.Minute)
	session, err := n.Root.Conn(ctx)
	must(t, err)
	defer DiscardSession(session)
	var id string
	must(t, session.QueryRowContext(ctx, "SELECT CONNECTION_ID()").Scan(&id))
	must(t, KillSessions(ctx, n.Root, "SELECT 1000000 UNION ALL SELECT NULL UNION ALL SELECT "+id))
	polltest.Eventually(t, 20*time.Second, "the session ends", func() bool {
		return n.Value("SELECT COUNT(*) FROM information_schema.processlist WHERE ID = "+id) == "0"
	})
}
