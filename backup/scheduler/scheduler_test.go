package scheduler

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ha/backup"
	"ha/internal/coded"
	"ha/internal/history"
	"ha/internal/schedule"
	"ha/mysqlctl/gtid"
	"ha/xtra"
)

// month runs a scheduler on synthetic time, with empty backups.
type month struct {
	*testing.T
	*Scheduler
	dir   string
	line  history.Line // set by begin unless the test has set it
	stop  func()
	clock schedule.Clock
	// mu guards the following fields, which the test reads between calls of pass.
	mu       sync.Mutex
	asked    int // number of backup requests
	fails    error
	tried    []string
	damage   error    // result of the next restore test
	more     gtid.Set // extra GTIDs in each backup
	loaded   time.Time
	repaired time.Time
	upgraded time.Time
	noDonor  error
}

func (m *month) take(context.Context) (xtra.Manifest, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.asked++
	if m.fails != nil {
		return xtra.Manifest{}, m.fails
	}
	now := time.Now()
	b := xtra.Manifest{Name: xtra.BackupName(now, "c"), Cluster: "c", Began: now, Ended: now, Executed: gtid.MustParse("3e11fa47-71ca-11e1-9e33-c80aa9429562:1-7").Union(m.more)}
	path := filepath.Join(m.dir, b.Name)
	err := os.MkdirAll(filepath.Join(path, xtra.BackupData), 0o750)
	if err == nil {
		err = xtra.WriteManifest(path, b)
	}
	return b, errors.Join(err, os.Chtimes(filepath.Join(path, xtra.ManifestFile), now, now))
}

func (m *month) try(_ context.Context, b backup.Stored) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.tried = append(m.tried, b.Name)
	err := m.damage
	m.damage = nil
	return err
}

func (m *month) pass(d time.Duration) {
	m.order()
	time.Sleep(d)
	synctest.Wait()
	m.order()
}

// order synchronizes the test with the scheduler's goroutine.
func (m *month) order() {
	m.mu.Lock()
	defer m.mu.Unlock()
	_ = m.asked
}

func (m *month) expectProblems(words ...string) {
	m.Helper()
	var text []string
	for _, p := range m.Problems() {
		text = append(text, p.Code+" "+p.Text)
	}
	if len(text) != len(words) {
		m.Fatalf("%s: the problems are %q, not %q", time.Now(), text, words)
	}
	for i, word := range words {
		if !strings.Contains(text[i], word) {
			m.Errorf("%s: %q has no %q", time.Now(), text[i], word)
		}
	}
}

// A broken archive does not prevent backups.
func TestSchedulerWithBrokenArchive(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		m := &month{T: t, dir: dir}
		m.begin("@daily", filepath.Join(dir, "none"))
		m.pass(time.Minute)
		m.expectProblems("not deleted: ", coded.CodeBackupUnverified)
		if m.asked != 1 {
			t.Errorf("%d backups", m.asked)
		}
		if err := os.Mkdir(filepath.Join(dir, "none"), 0o750); err != nil {
			t.Fatal(err)
		}
		m.pass(time.Hour)
		m.expectProblems()
	})
}

func TestOnlyTheAgreedTimeExpiresBackups(t *testing.T) {
	for name, clock := range map[string]schedule.Clock{
		"this host is ahead": func(context.Context, time.Duration) time.Time { return time.Now().Add(-3 * schedule.Day) },
		"nobody answers":     func(context.Context, time.Duration) time.Time { return time.Time{} },
	} {
		dir := t.TempDir()
		synctest.Test(t, func(t *testing.T) {
			m := &month{T: t, dir: dir, clock: clock}
			m.begin("@daily", "")
			m.pass(7*schedule.Day + time.Hour)
			if all, err := backup.Dir(dir).Backups(t.Context()); err != nil || len(all) != m.asked || m.asked < 8 {
				t.Errorf("%s: %d of %d backups are left: %v", name, len(all), m.asked, err)
			}
		})
	}
}

// begin runs the scheduler until the test ends.
func (m *month) begin(schedules, archive string) {
	m.Helper()
	plan, err := schedule.ParsePlan(schedules)
	if err != nil {
		m.Fatal(err)
	}
	if m.line == nil {
		m.line = history.Line{history.First("c")}
	}
	m.Scheduler = New(Config{Plan: plan, Keep: 5 * schedule.Day, Verify: 7 * schedule.Day, Dir: m.dir, Archive: archive, Clock: m.clock,
		Safe: backup.Locations{Stores: []backup.Store{backup.Dir(m.dir)}, ArchiveDir: archive, Running: m.line},
		Last: func() time.Time { return time.Time{} }, Took: func(context.Context, time.Time) {}, Take: m.take, Try: m.try,
		WithLock: func(ctx context.Context, run func(context.Context) error) error { return run(ctx) }, Log: slog.New(slog.DiscardHandler),
		Donor:    func(context.Context) error { m.mu.Lock(); defer m.mu.Unlock(); return m.noDonor },
		Unlogged: func() time.Time { m.mu.Lock(); defer m.mu.Unlock(); return m.loaded },
		Upgraded: func() time.Time { m.mu.Lock(); defer m.mu.Unlock(); return m.upgraded },
		Repaired: func() time.Time { m.mu.Lock(); defer m.mu.Unlock(); return m.repaired }})
	if archive != "" {
		m.cfg.Archiving = func() (dir, id string) { return archive, "id" }
	}
	ctx, stop := context.WithCancel(m.Context())
	m.stop = stop
	go m.Scheduler.Run(ctx)
}

// A canceled request is an error as long as the agent itself is not stopping.
func TestSchedulerReportsCanceledRequest(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		m := &month{T: t, dir: dir, fails: fmt.Errorf("nothing came from n2 (%w)", context.Canceled)}
		m.begin("@daily", "")
		m.pass(time.Hour)
		m.expectProblems("nothing came from n2")
		if m.asked < 2 || m.asked > 10 {
			t.Errorf("it was tried %d times in an hour", m.asked)
		}
	})
}

// Times recorded with a wrong clock do not delay backups.
func TestSchedulerAfterWrongClock(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		m := &month{T: t, dir: dir}
		b, err := m.take(t.Context())
		if err == nil {
			err = backup.Dir(dir).Mark(t.Context(), b.Name, backup.RestoreTest{At: time.Now().Add(900 * schedule.Day)})
		}
		if err != nil {
			t.Fatal(err)
		}
		m.begin("@daily", "")
		m.pass(time.Minute)
		if len(m.tried) != 1 {
			t.Errorf("tried are %v", m.tried)
		}
		m.setLast(time.Now())
		if strings.Contains(m.last.String(), "m=") {
			t.Errorf("%s goes by the time since the host was started", m.last)
		}
	})
}

// A month of backups with a disk missing for days, refusing donors and a damaged backup.
func TestSchedulerOverOneMonth(t *testing.T) {
	root := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		m := &month{T: t, dir: filepath.Join(root, "backups")}
		m.begin("0 3 * * *", "")
		m.pass(time.Minute)
		m.expectProblems("there is no directory " + m.dir)
		if _, err := os.Stat(m.dir); err == nil {
			t.Error("it was made")
		}
		if err := os.Mkdir(m.dir, 0o750); err != nil {
			t.Fatal(err)
		}
		m.pass(time.Minute)
		m.expectProblems()
		if m.asked != 1 || len(m.tried) != 1 {
			t.Errorf("the first backup: %d, %d tried", m.asked, len(m.tried))
		}
		m.pass(10 * schedule.Day)
		m.expectProblems()
		all, err := os.ReadDir(m.dir)
		if err != nil || m.asked != 11 || len(all) != 6 || len(m.tried) != 2 {
			t.Errorf("%d backups were taken, %d are kept, %d were tried; %v", m.asked, len(all), len(m.tried), err)
		}

		away := m.dir + ".away"
		if err := os.Rename(m.dir, away); err != nil {
			t.Fatal(err)
		}
		m.pass(3 * schedule.Day)
		m.expectProblems("mount its disk", "HA-BACKUP-OLD")
		if err := os.Rename(away, m.dir); err != nil {
			t.Fatal(err)
		}
		m.pass(time.Minute)
		m.expectProblems()
		if m.asked != 12 {
			t.Errorf("three missed ones are made up for by %d", m.asked-11)
		}

		m.pass(schedule.Day)
		before := m.asked
		m.fails = coded.Refused("HA-NO-SPACE", "n2 is full").WithHint("make room")
		m.pass(schedule.Day)
		m.expectProblems("n2 is full; make room")
		if n := m.asked - before; n < 10 || n > 60 {
			t.Errorf("it was tried %d times in a day", n)
		}
		m.fails = nil
		m.pass(time.Hour)
		m.expectProblems()

		m.damage = coded.Refused(coded.CodeBadBackup, "a bit flipped")
		for tried := len(m.tried); len(m.tried) == tried; {
			m.pass(10 * time.Second)
		}
		m.expectProblems("HA-BACKUP-UNVERIFIED")
		m.pass(time.Hour)
		m.expectProblems()
		kept, err := backup.List(m.dir)
		broken := 0
		for _, b := range kept {
			if b.State == "broken" {
				broken++
			}
		}
		if err != nil || broken != 1 || m.tried[len(m.tried)-1] == m.tried[len(m.tried)-2] {
			t.Errorf("%d are known as broken, tried were %v; %v", broken, m.tried, err)
		}
	})
}
