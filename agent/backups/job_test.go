package backups

import (
	"errors"
	"os"
	"testing"

	"ha/backup"
	"ha/internal/history"
	"ha/raftfsm"
)

func TestSharedJobWritesNothingToABareMountPoint(t *testing.T) {
	dir := backup.Dir(t.TempDir())
	j := &job{shared: true, stores: []backup.Store{dir}, line: history.Line{history.First("c")}}
	err := j.record(t.Context(), dir)
	if left, _ := os.ReadDir(string(dir)); err == nil || len(left) > 0 {
		t.Fatalf("wrote %v: %v", left, err)
	}
	if err := errors.Join(backup.RecordOf(&raftfsm.State{Cluster: "c"}).Write(t.Context(), dir), j.ready()); err != nil {
		t.Errorf("after `ha backup config` has written the record: %v", err)
	}
}
