package backups

import (
	"errors"
	"os"
	"testing"

	"ha/agent/component"
	"ha/backup"
	"ha/config"
	"ha/config/settings"
	"ha/internal/history"
	"ha/internal/wire"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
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

func TestSettingsAcceptABareDirectoryOnlyIfItIsNamed(t *testing.T) {
	svc := &Service{Env: &component.Env{Config: &config.Config{}}, secrets: func() wire.Secrets { return wire.Secrets{} }}
	section, s := settings.Section{Values: map[string]string{"to": t.TempDir()}}, &raftfsm.State{Cluster: "c"}
	for i, c := range []struct{ named, ok bool }{{false, false}, {true, true}, {false, true}} {
		if _, err := svc.try(t.Context(), s, section, c.named); (err == nil) != c.ok {
			t.Errorf("change %d: %v", i, err)
		}
	}
	if _, err := svc.check(t.Context(), probe{section, ".probe-elsewhere"}); err == nil {
		t.Error("a directory with only an earlier record counts as shared")
	}
}

func TestLastRecordOfAStoreKeepsWhatARestoreChecks(t *testing.T) {
	svc := &Service{Env: &component.Env{Config: &config.Config{}}, secrets: func() wire.Secrets { return wire.Secrets{} }}
	dir := t.TempDir()
	s := &raftfsm.State{Cluster: "c"}
	record := backup.RecordOf(s)
	record.Server = &mysqlctl.Behaviour{TableVariables: map[string]string{"character_set_server": "latin1"}}
	record.Differed["removed"] = record.At
	record.Archived = gtid.MustParse("3e11fa47-71ca-11e1-9e33-c80aa9429562:1-9")
	if err := record.Write(t.Context(), backup.Dir(dir)); err != nil {
		t.Fatal(err)
	}
	section := settings.Section{Values: map[string]string{"to": dir}}
	if err := svc.leave(t.Context(), s, section, settings.Section{}); err != nil {
		t.Fatal(err)
	}
	last, err := backup.ReadRecord(t.Context(), backup.Dir(dir), "c")
	if err != nil || last.Ended == "" {
		t.Fatalf("the record has not ended: %+v, %v", last, err)
	}
	if last.Server == nil || last.Differed["removed"].IsZero() {
		t.Errorf("the server's options are %v, and the members that differed are %v", last.Server, last.Differed)
	}
	if !last.Archived.Equal(record.Archived) {
		t.Errorf("the logs are archived up to %q, want %q", last.Archived, record.Archived)
	}
}
