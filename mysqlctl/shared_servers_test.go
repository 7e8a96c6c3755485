package mysqlctl_test

import (
	"testing"

	"ha/mysqlctl/mysqltest"
)

// TestOnSharedServers runs the tests that need only a primary and an acknowledging replica, and leave them working.
// They may leave rows and tables behind, and must not assume that there are none.
func TestOnSharedServers(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	mysqltest.Primary(t, 1, nodes...)
	for _, test := range []struct {
		name string
		run  func(t *testing.T, primary, replica *mysqltest.Node)
	}{
		{"SessionVariables", testSessionVariables},
		{"CloneLocalCanBeCancelled", testCloneLocalCanBeCancelled},
		{"EventDuringPollIsNotSilence", testEventDuringPollIsNotSilence},
		{"WaitExecuted", testWaitExecuted},
		{"WaitReceived", testWaitReceived},
		{"FlushBinlog", testFlushBinlog},
		{"LogFileCompressed", testLogFileCompressed},
		{"CopyTransactions", testCopyTransactions},
		{"Uncloned", testUncloned},
		{"KillClientsThatAlternateIdleAndBusy", testKillClientsThatAlternateIdleAndBusy},
		{"LostConnectionsAreReopened", testLostConnectionsAreReopened},
	} {
		t.Run(test.name, func(t *testing.T) {
			mysqltest.CaughtUp(t, nodes[0].For(t), nodes[1].For(t))
			test.run(t, nodes[0].For(t), nodes[1].For(t))
		})
	}
}
