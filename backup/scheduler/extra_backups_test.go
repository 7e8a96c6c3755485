package scheduler

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"ha/internal/coded"
	"ha/internal/history"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/logstore"
)

func TestArchiveThatBeginsAfterTheLastBackup(t *testing.T) {
	dir, logs := t.TempDir(), t.TempDir()
	text, err := os.ReadFile("../../mysqlctl/testdata/crashed.binlog")
	if err != nil {
		t.Fatal(err)
	}
	head, err := binlog.ReadHead(bytes.NewReader(text), false)
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		m := &month{T: t, dir: dir}
		expect := func(backups int, when string) {
			t.Helper()
			if m.asked != backups {
				t.Fatalf("%s: %d backups, want %d", when, m.asked, backups)
			}
		}
		m.begin("@weekly", logs)
		m.pass(time.Minute)
		expect(1, "before the archive has begun")

		line, err := json.Marshal(m.line)
		if err := errors.Join(err, os.WriteFile(filepath.Join(logs, "history.json"), line, 0o600), os.WriteFile(logstore.Name(logs, 1), text, 0o600)); err != nil {
			t.Fatal(err)
		}
		m.pass(time.Minute)
		m.pass(time.Hour)
		expect(2, "while the donor is behind the archive")
		m.expectProblems("until a new backup is taken")

		m.more = head.Before
		m.pass(2 * restoreTestPause)
		expect(3, "after it has caught up")
		m.expectProblems()

		// Once a backup fits, neither the log nor the backups are read in every round.
		if err := os.WriteFile(logstore.Name(logs, 1), make([]byte, len(text)), 0o600); err != nil {
			t.Fatal(err)
		}
		n := m.needs
		if reasons := n.find(t.Context(), &m.cfg, nil); len(reasons) > 0 {
			t.Error(reasons)
		}
	})
}

func TestBackupWaitsForADonor(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		m := &month{T: t, dir: dir, noDonor: errors.New("n1 does not answer")}
		m.begin("@weekly", "")
		m.pass(time.Minute)
		m.expectProblems()
		m.pass(time.Hour)
		m.expectProblems("n1 does not answer")
		m.noDonor = nil
		m.pass(2 * pollInterval)
		if m.expectProblems(); m.asked != 1 {
			t.Errorf("%d backups, want 1", m.asked)
		}
	})
}

// After each of these events, the last backup may no longer lead to the cluster's data.
func TestBackupAfterAnEvent(t *testing.T) {
	for name, event := range map[string]func(*month){
		"import":  func(m *month) { m.loaded = time.Now().Add(10 * time.Minute) }, // the coordinator's clock is ahead
		"repair":  func(m *month) { m.repaired = time.Now() },                     // the donor's rows may have differed
		"upgrade": func(m *month) { m.upgraded = time.Now() },                     // the logs may have a statement that a restore refuses
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			synctest.Test(t, func(t *testing.T) {
				m := &month{T: t, dir: dir}
				m.begin("@weekly", "")
				m.pass(time.Minute)
				m.mu.Lock()
				event(m)
				m.mu.Unlock()
				if m.pass(time.Hour); m.asked != 2 {
					t.Errorf("%d backups, want the first and one after the %s", m.asked, name)
				}
			})
		})
	}
}

// The last backup may have the transactions that a failover has lost.
func TestBackupOfANewHistory(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		m := &month{T: t, dir: dir}
		m.begin("@weekly", "")
		m.pass(time.Minute)
		m.stop()
		m.line = m.line.Forked("2", history.Failover, time.Now().UnixMilli(), gtid.Set{})
		m.begin("@weekly", "")
		if m.pass(time.Hour); m.asked != 2 {
			t.Errorf("%d backups, want one of each history", m.asked)
		}
		m.expectProblems()
	})
}

func TestBackupWaitsForAManualOne(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		m := &month{T: t, dir: dir, fails: coded.Busy("n1 is taking another backup")}
		m.begin("@hourly", "")
		m.pass(5 * time.Minute)
		m.expectProblems()
		if m.pass(4 * time.Hour); len(m.Problems()) == 0 {
			t.Error("four hours without a backup are not reported")
		}
	})
}
