package mysqlctl

import (
	"testing"
	"testing/synctest"
	"time"

	"ha/mysqlctl/flavor"
)

// A change of the receiver's position counts as progress now, unless the server reports its time.
func TestProgressFromReceiverPosition(t *testing.T) {
	for what, c := range map[string]struct {
		arrival flavor.Arrival
		want    time.Duration
	}{
		"a transaction has ended":        {flavor.Arrival{Age: 700 * time.Millisecond, Complete: true}, 700 * time.Millisecond},
		"pieces of a long one come":      {flavor.Arrival{Age: 700 * time.Millisecond}, 0},
		"it has attached to a source":    {flavor.Arrival{Age: 9 * time.Second, Complete: true}, 0},
		"a heartbeat has come with them": {flavor.Arrival{Age: 700 * time.Millisecond, Complete: true, Heartbeats: "1"}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			var p progress
			var r ReplicaStatus
			p.update(&r, flavor.Progress{Position: "here", Arrival: flavor.Arrival{Age: -1}})
			time.Sleep(2 * time.Second)
			p.update(&r, flavor.Progress{Position: "there", Arrival: c.arrival})
			if got := r.HeartbeatAge; got != c.want {
				t.Errorf("%s: %s, want %s", what, got, c.want)
			}
		})
	}
}
