package e2e

import (
	"testing"

	"golang.org/x/sys/unix"

	"ha/commands/sandbox"
)

// A copy of the primary has its events enabled, and would run them if it were started without its agent.
//
//ha:run mariadb=long mariadb-11.8=release
func TestAgentStoppedRightAfterARebuildLeavesNoEventEnabled(t *testing.T) {
	e := newMariaDB(t, "127.3.180.0")
	st := e.healthy()
	replica := replicasOf(st)[0]
	e.asRoot(st.Primary, "CREATE EVENT yearly ON SCHEDULE EVERY 1 YEAR DO SELECT 1")
	// The agent leaves an event alone until the primary has recorded it, because a promotion would not enable it again.
	e.awaitNumber([]string{st.Primary}, "SELECT COUNT(*) FROM ha.event_state", 1)
	for range 3 {
		e.ha("rebuild", "--node", replica, "--from", st.Primary)
		e.signal(replica, sandbox.KillAgent, unix.SIGTERM)
		if n := e.number(replica, "SELECT COUNT(*) FROM information_schema.EVENTS WHERE STATUS = 'SLAVESIDE_DISABLED'"); n != 1 {
			t.Fatalf("%d events of the copy are disabled, want 1", n)
		}
		e.start(replica)
		e.healthy()
	}
}
