package killedcommits

import (
	"log/slog"
	"os"
	"testing"

	"ha/agent/component"
	"ha/config"
	"ha/internal/statefile"
	"ha/internal/statefile/statetest"
	"ha/mysqlctl/gtid"
)

func TestDamagedRecord(t *testing.T) {
	dir := t.TempDir()
	statetest.EachDamage(t, statefile.DoubtedCommits.In(dir).String(), func(t *testing.T) {
		env := &component.Env{Config: &config.Config{DataDir: dir}, Log: slog.New(slog.DiscardHandler)}
		svc := load(env, func() gtid.Set { return gtid.Set{} })
		svc.step()
		if len(svc.Problems()) != 1 {
			t.Error("no problem is reported")
		}
		os.Remove(svc.path)
		svc.step()
		if len(svc.Problems()) != 0 {
			t.Error("removing the file does not clear the problem")
		}
	})
}
