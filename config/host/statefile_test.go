package host

import (
	"strings"
	"testing"

	"ha/config"
	"ha/internal/statefile"
	"ha/internal/statefile/statetest"
)

func TestDamagedClusterFile(t *testing.T) {
	dir := t.TempDir()
	statetest.EachDamage(t, statefile.Cluster.In(dir).String(), func(t *testing.T) {
		if _, named := ClusterOfData(dir); !named {
			t.Error("the data belong to no cluster")
		}
	})
}

func TestDamagedUnverifiedMark(t *testing.T) {
	dir := t.TempDir()
	statetest.EachDamage(t, statefile.Unverified.In(dir).String(), func(t *testing.T) {
		if !Unverified(&config.Config{MySQL: config.MySQL{DataDir: dir}}) {
			t.Error("the data are trusted")
		}
	})
}

func TestDamagedInheritance(t *testing.T) {
	dir := t.TempDir()
	statetest.EachDamage(t, statefile.Inherited.In(dir).String(), func(t *testing.T) {
		if _, err := ReadInheritance(&config.Config{DataDir: dir}); err == nil || !strings.Contains(err.Error(), dir) {
			t.Errorf("want an error that names the file, got %v", err)
		}
	})
}

func TestDamagedPaths(t *testing.T) {
	dir := t.TempDir()
	statetest.EachDamage(t, statefile.Paths.In(dir).String(), func(t *testing.T) {
		if _, err := (&config.Config{DataDir: dir}).SavedPaths(); err == nil || !strings.Contains(err.Error(), dir) {
			t.Errorf("want an error that names the file, got %v", err)
		}
	})
}
