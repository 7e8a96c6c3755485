package supervisor

import (
	"testing"

	"ha/internal/statefile"
	"ha/internal/statefile/statetest"
)

func TestDamagedStopMark(t *testing.T) {
	dir := t.TempDir()
	statetest.EachDamage(t, statefile.Stopped.In(dir).String(), func(t *testing.T) {
		s := Supervisor{cfg: Config{DataDir: dir}}
		if s.StoppedBy() == "" {
			t.Error("mysqld would be started")
		}
	})
}
