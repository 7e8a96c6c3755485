package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/lab/stage"
	"ha/mysqlctl/mysqltest"
	"ha/raftfsm"
)

//ha:file mysql=release suite=pairs HA_PAIRS=1

func TestPairUpgradeFromFirstReleaseKeepsBackups(t *testing.T) {
	pairs(t)
	upgradeWithBackups(t, firstRelease, "127.0.170.0")
}

func TestPairUpgradeFromSecondReleaseKeepsBackups(t *testing.T) {
	pairs(t)
	upgradeWithBackups(t, secondRelease, "127.0.245.0")
}

// upgradeWithBackups upgrades a cluster under load, after the earlier release has written a backup and an archive.
// The archive continues, later with encryption, and that backup can be rolled forward through all of it.
func upgradeWithBackups(t *testing.T, release, base string) {
	mysqltest.SkipOnMariaDB(t, "the earlier releases do not support it")
	old, today := stage.BuildRelease(t, release), filepath.Join(t.TempDir(), "ha")
	if err := stage.Build(t.Context(), today, "ha"); err != nil {
		t.Fatal(err)
	}
	a := newArchiving(t, old, sandbox.Options{Base: base})
	a.EarlyAgents = true
	a.makePrimary("n1")
	a.archives(a.archiver, a.logDir)
	a.archivedMoment()
	first := a.healthy()
	a.exits(a.background(old, "backup", "--to", a.backupDir, "--addr", a.Nodes[0].Agent, "--config", a.ClientConfig()), coded.ExitOK)
	oldBackup := a.newestBackup()

	t.Log("this release restores what the earlier one has written")
	a.Binary = today
	a.succeeds("backup", "verify", oldBackup)
	a.restoresPresent(oldBackup)

	upgrade := func(node string) {
		a.kill(node, sandbox.KillAgent)
		a.start(node)
		a.healthy()
		a.grow(20)
	}
	upgrade(a.archiver)
	a.archivedMoment()

	t.Log("encryption is turned on while the other agents cannot encrypt")
	key, public := a.backupKey()
	a.configured(a.archiver, "[backup]\nrecipients = [\""+public+"\"]")
	a.archivedMoment()
	a.healthy()
	encrypted := t.TempDir()
	a.prints(a.exits(a.command("backup", "--to", encrypted, "--from", "n2"), coded.ExitRefused), coded.CodeNoDonor)
	if left, _ := os.ReadDir(encrypted); len(a.backups(encrypted)) > 0 {
		t.Errorf("the refused backup has left %v", left)
	}
	if a.exitCode(a.command("backup", "--to", encrypted)) != coded.ExitOK {
		t.Error("the upgraded replica was not chosen as the donor")
	}

	upgrade("n2")
	upgrade("n1")
	a.eventually(time.Minute, "the new level", func() (bool, string) {
		time.Sleep(time.Second)
		events := a.ha("events", "-n", "30")
		return strings.Contains(events, fmt.Sprintf("level %d is in force", raftfsm.LevelCurrent)), events
	})
	if now := a.healthy(); now.Epoch != first.Epoch {
		t.Errorf("the upgrade has changed epoch %d to %d", first.Epoch, now.Epoch)
	}
	a.makePrimary(a.archiver)
	moment := a.archivedMoment()
	a.succeeds("restore", oldBackup, "--rescue", "--dry-run", "--identity", key, "--until", moment.Format(time.RFC3339Nano)) // waits for the spool
	a.check()

	t.Log("all hosts are lost, and the restore spans the upgrade")
	a.lost()
	a.exits(a.background(today, "restore", oldBackup, "--config", a.configOf("n1"), "--binlogs", a.logDir, "--identity", key, "--until", moment.Format(time.RFC3339Nano)), coded.ExitOK)
	a.start("n1")
	a.eventually(time.Minute, "a primary", func() (bool, string) { st := a.status(); return st.Primary == "n1", string(st.Health) })
	a.hasRowsOf(a.root("n1"), moment)
}

// The next MySQL series is installed, and the servers still run the former one until their rolling restart.
func TestPairBackupsWithNextSeriesInstalled(t *testing.T) {
	pairs(t)
	mysqltest.SkipOnMariaDB(t, "it upgrades MySQL")
	link := filepath.Join(t.TempDir(), "mysql")
	if err := os.Symlink(stage.Dependency("mysql-8.0"), link); err != nil {
		t.Fatal(err)
	}
	t.Setenv("HA_MYSQLD", filepath.Join(link, "bin", "mysqld"))
	a := newArchiving(t, "", sandbox.Options{Base: "127.0.244.0", Nodes: 1})
	a.startArchive("")
	a.succeeds("backup")
	a.must(os.Symlink(stage.Dependency("mysql-8.4"), link+".new"))
	a.must(os.Rename(link+".new", link))
	a.restoresPresent()
	a.succeeds("backup")
	a.succeeds("backup", "list")
	a.noLeftover()
	a.check()
}
