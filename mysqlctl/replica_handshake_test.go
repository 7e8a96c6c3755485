package mysqlctl_test

import (
	"regexp"
	"testing"
	"time"

	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
)

// Stopping a semi-sync receiver during its handshake can crash mysqld. The crash is rare, so the test
// looks for the errors that an interrupted handshake logs.
func TestStopDoesNotInterruptHandshake(t *testing.T) {
	mysqltest.SkipOnMariaDB(t, "its handshake can be interrupted")
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, 2*time.Minute)
	interrupted := regexp.MustCompile(`.*(Get (source|master) .* failed|Setting .* failed|COM_REGISTER|request_dump).*`)
	_, err := r.Replica.SealReplica(ctx)
	must(t, err)
	for round := range 30 {
		logged, began := len(r.Log()), time.Now()
		must(t, r.Replica.Follow(ctx, p.Source(), true))
		_, err = r.Replica.SealReplica(ctx)
		must(t, err)
		if line := interrupted.FindString(r.Log()[logged:]); line != "" && time.Since(began) < mysqlctl.HandshakeTimeout {
			t.Fatalf("round %d: %s", round, line)
		}
	}
}
