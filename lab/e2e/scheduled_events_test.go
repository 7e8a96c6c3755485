package e2e

import (
	"fmt"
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
	for events := int64(1); events <= 4; events++ {
		e.asRoot(st.Primary, fmt.Sprintf("CREATE EVENT yearly%d ON SCHEDULE EVERY 1 YEAR DO SELECT 1", events))
		e.ha("rebuild", "--node", replica, "--from", st.Primary)
		// The agent leaves an event alone until it has the primary's record of it. If that is newer than the copy, it
		// arrives between two of the agent's checks.
		e.awaitNumber([]string{replica}, "SELECT COUNT(*) FROM ha.event_state", events)
		e.signal(replica, sandbox.KillAgent, unix.SIGTERM)
		if n := e.number(replica, "SELECT COUNT(*) FROM information_schema.EVENTS WHERE STATUS = 'SLAVESIDE_DISABLED'"); n != events {
			t.Fatalf("%d events of the copy are disabled, want %d", n, events)
		}
		e.start(replica)
		e.healthy()
	}
}
