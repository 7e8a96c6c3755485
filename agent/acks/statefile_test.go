package acks

import (
	"path/filepath"
	"testing"

	"ha/internal/statefile"
	"ha/internal/statefile/statetest"
)

func TestDamagedOwner(t *testing.T) {
	dir := t.TempDir()
	statetest.EachDamage(t, statefile.LogOwner.In(dir).String(), func(t *testing.T) {
		var s Server
		if err := s.readStateFiles(dir); err == nil && s.owner.text() != "" {
			t.Error("the log passes for another server's")
		}
	})
}

func TestDamagedLostMark(t *testing.T) {
	dir := t.TempDir()
	statetest.EachDamage(t, statefile.LogLost.In(dir).String(), func(t *testing.T) {
		if !readLost(filepath.Join(dir, logDir)).present() {
			t.Error("the log counts as whole")
		}
	})
}

func TestDamagedUnsyncedMark(t *testing.T) {
	dir := t.TempDir()
	statetest.EachDamage(t, statefile.Unsynced.In(dir).String(), func(t *testing.T) {
		var s Server
		if err := s.readStateFiles(dir); err != nil || !s.unsynced.present() {
			t.Error("the mark does not count")
		}
	})
}
