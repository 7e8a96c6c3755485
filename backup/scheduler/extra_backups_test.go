package scheduler

import (
	"bytes"
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"ha/mysqlctl/binlog"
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

		if err := os.WriteFile(logstore.Name(logs, 1), text, 0o600); err != nil {
			t.Fatal(err)
		}
		m.pass(time.Minute)
		m.pass(time.Hour)
		expect(2, "while the donor is behind the archive")
		m.expectProblems("the archive begins after the last backup")

		m.more = head.Before
		m.pass(2 * restoreTestPause)
		expect(3, "after it has caught up")
		m.expectProblems()

		// Once a backup fits, neither the log nor the backups are read again.
		if err := os.WriteFile(logstore.Name(logs, 1), make([]byte, len(text)), 0o600); err != nil {
			t.Fatal(err)
		}
		n := m.needs
		if begin := n.archiveBegin(t.Context(), logs); begin == nil || !begin.Equal(head.Before) || len(n.find(t.Context(), &m.cfg, nil)) > 0 {
			t.Errorf("the archive begins after %v", begin)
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
		"import":    func(m *month) { m.loaded = time.Now().Add(10 * time.Minute) }, // the coordinator's clock is ahead
		"repair":    func(m *month) { m.repaired = time.Now() },                     // the donor's rows may have differed
		"data loss": func(m *month) { m.lost = time.Now() },                         // the backup may have the lost transactions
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
