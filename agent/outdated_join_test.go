package agent

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"ha/internal/coded"
	"ha/raftfsm"
)

// The only address in a member's join list now belongs to another cluster.
func TestOutdatedJoin(t *testing.T) {
	for name, secret := range map[string]string{"same secret": "", "another secret": "another secret, long enough"} {
		t.Run(name, func(t *testing.T) {
			cfg := voteOnly(t, "m1", testAddr(t))
			cfg.Secret = cmp.Or(secret, cfg.Secret)
			other := mustStart(t, cfg)
			first := mustStart(t, voteOnly(t, "n1", testAddr(t)))
			second := mustStart(t, voteOnly(t, "n2", testAddr(t), first.cfg.Listen))
			oneCluster(t, []*runningAgent{other}, 1)
			oneCluster(t, []*runningAgent{first, second}, 2)
			second.halt(t)

			cfg = second.cfg
			cfg.Join, cfg.Zone = []string{other.cfg.Listen}, "announced"
			second = mustStart(t, cfg)
			eventually(t, 15*time.Second, "n2 announces itself", func() (bool, string) {
				members := first.conn.CachedState().Members
				return slices.ContainsFunc(members, func(m raftfsm.Member) bool { return m.Zone == cfg.Zone }), fmt.Sprint(members)
			})
			second.halt(t)

			cfg.Secret = "a mistake in its own secret"
			refused(t, mustStart(t, cfg).ended(t), coded.ExitRefused, coded.CodeWrongSecret, first.cfg.Listen)
		})
	}
}
