package agent

import (
	"slices"
	"testing"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/raftfsm"
)

//ha:file none=test idle

// A follower learns of a change later than the coordinator. A request that undoes the change meanwhile must not
// look like no change.
func TestBubbleChangeIsUndoneAtOnce(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.dataHost().start()
		for range 2 {
			b.dataHost(hostIP(1) + ":8801").start()
		}
		b.within(time.Minute, "the cluster has formed", func() (bool, string) {
			s := b.hosts[0].env.Cluster.CachedState()
			return len(s.Ackers) == 2 && s.At(raftfsm.LevelCurrent), string(s.Phase)
		})
		time.Sleep(10 * time.Second)
		ctx := b.t.Context()
		for _, h := range slices.Repeat(b.hosts, 10) { // the slower follower may get an entry together with its commit
			for _, text := range []string{"{}", ""} {
				if err := h.env.Cluster.WriteSharedRecord(ctx, api.RollingRecord, func(string) (string, error) { return text, nil }); err != nil {
					b.t.Fatal(err)
				}
				if s, err := h.env.Cluster.LatestState(ctx); err != nil || s.SharedRecord(api.RollingRecord).Text != text {
					b.t.Errorf("%s wrote %q, and read %q, %v", h.name, text, s.SharedRecord(api.RollingRecord).Text, err)
				}
			}
			time.Sleep(2 * time.Second)
		}

		b.hosts[1].kill()
		b.hosts[2].kill()
		time.Sleep(5 * time.Second)
		if _, err := b.hosts[0].env.Cluster.LatestState(ctx); coded.ExitCode(err) != coded.ExitNoQuorum {
			b.t.Errorf("without a majority: %v", err)
		}
	})
}
