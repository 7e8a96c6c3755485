package killedcommits

import (
	"log/slog"
	"testing"

	"ha/agent/component"
	"ha/config"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

type cluster struct {
	component.Cluster
	state  raftfsm.State
	events []string
}

func (c *cluster) CachedState() raftfsm.State { return c.state }
func (c *cluster) Record(text string)         { c.events = append(c.events, text) }

func TestWhatIsReported(t *testing.T) {
	for name, tc := range map[string]struct {
		unacked, epoch   uint64
		floor, survivors string
		want             int
	}{
		"no failover":             {1, 1, "", "", 0},
		"the successor has it":    {1, 2, "0-1-7", "", 0},
		"the successor lacks it":  {1, 2, "0-1-6", "", 1},
		"never confirmed":         {0, 2, "0-1-6", "", 0},
		"found by crash recovery": {0, 2, "0-1-6", "0-1-7..7", 1},
		"found twice":             {1, 2, "0-1-6", "0-1-7..7", 1},
	} {
		c := &cluster{}
		env := &component.Env{Config: &config.Config{DataDir: t.TempDir()}, Cluster: c, Log: slog.New(slog.DiscardHandler)}
		svc := load(env, func() gtid.Set { return gtid.Set{} })
		svc.observe(raftfsm.Report{Token: raftfsm.Token{Epoch: 1}, Flavor: raftfsm.Flavor{KillReleases: true}, NoTx: 1, Unacked: tc.unacked, Executed: gtid.MustParse("0-1-7")})
		svc.step()
		c.state = raftfsm.State{Epoch: tc.epoch, Phase: raftfsm.PhaseSettled, Floor: gtid.MustParse(tc.floor)}
		for range 2 { // restarts of the agent
			svc = load(env, func() gtid.Set { return gtid.MustParse(tc.survivors) })
			if svc.step(); len(c.events) != tc.want || len(svc.Problems()) != tc.want {
				t.Errorf("%s: %q, %v", name, c.events, svc.Problems())
			}
		}
	}
}
