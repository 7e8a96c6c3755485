package e2e

import (
	"database/sql"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/lab/stage"
	"ha/mysqlctl/mysqltest"
)

var soakFor = flag.Duration("soak", 0, "`duration` of TestSoak")

const (
	// minSwitchovers lets the Raft log reach its full size in the first half. It prolongs the run on a slow machine.
	minSwitchovers  = 900
	switchoverEvery = 3 * time.Second
	soakToken       = "token-of-this-test"
)

// Logs and backups expire within minutes, as they do within weeks on a real server.
const (
	soakServerSettings = "[mysqld]\nbinlog_expire_logs_seconds = 60\nmax_binlog_size = 256K\n"
	soakBackupSettings = `
[archive]
dir = %q

[backup]
to = %q
schedule = "@every 1m"
full_every = "3m"
keep = "3m"
verify = "5m"
recipients = [%q]
identity_file = %q
`
)

// soak is a cluster with routers, an archive and scheduled backups.
type soak struct {
	*e2e
	routers               []*testRouter
	metrics               map[string]string // HTTP addresses, by the name of the agent or router
	archiveDir, backupDir string
}

// Months of operations are compressed into an hour. No process or directory may keep growing, no
// session behind a router gets an error, and no acknowledged row is lost.
//
//ha:run mysql=release mariadb=release alone -soak=10m
func TestSoak(t *testing.T) {
	if *soakFor == 0 {
		t.Skip("run make suite NAME=soak")
	}
	s := newSoak(t)
	var stops []func()
	for _, r := range s.routers {
		stops = append(stops, s.keepSession(r))
	}
	used, backups := usage{}, map[time.Time]bool{}
	first, switchovers := s.healthy(), 0
	next := time.NewTicker(switchoverEvery)
	defer next.Stop()
	for began := time.Now(); (time.Since(began) < *soakFor || switchovers < minSwitchovers) && !t.Failed(); <-next.C {
		s.switchToNext()
		switchovers++
		for _, r := range s.routers {
			s.shortSession(r.write)
		}
		s.measure(used)
		for _, b := range s.whole(s.backupDir) {
			backups[b.Began] = backups[b.Began] || !b.Verified.IsZero()
		}
		if switchovers%100 == 0 {
			t.Logf("%v: %d switchovers, %d backups\n%s", time.Since(began).Round(time.Second), switchovers, len(backups), used)
		}
	}
	for _, stop := range stops {
		stop()
	}
	t.Logf("%d switchovers, %d backups\n%s", switchovers, len(backups), used)
	for _, g := range used.growing() {
		t.Errorf("%s keeps growing", g)
	}
	if changes := int(s.healthy().Epoch - first.Epoch); changes != switchovers {
		t.Errorf("%d switchovers started %d epochs", switchovers, changes)
	}
	s.checkBackups(backups)
	s.check()
}

func newSoak(t *testing.T) *soak {
	settings, token := filepath.Join(t.TempDir(), "my.cnf"), filepath.Join(t.TempDir(), "token")
	for file, text := range map[string]string{settings: soakServerSettings, token: soakToken} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	o := sandbox.Options{Base: "127.0.195.0", Nodes: 3, DefaultsFile: settings}
	if !mysqltest.OnMariaDB(t) {
		o.Witnesses, o.KeepLog = 1, true
	}
	st, err := stage.UpWith(t.Context(), "", o)
	if err != nil {
		t.Fatal(err)
	}
	s := &soak{archiveDir: t.TempDir(), backupDir: t.TempDir(), e2e: loadedAt(t, st, 4*slowPace)}
	private, public := s.backupKey()
	s.metrics = s.answering(func(node, _ string) string {
		text := fmt.Sprintf("token_file = %q\n", token)
		if node == "n3" {
			text += fmt.Sprintf(soakBackupSettings, s.archiveDir, s.backupDir, public, private)
		}
		return text
	})
	s.routers = []*testRouter{s.router(1), s.router(2)}
	for _, r := range s.routers {
		s.metrics[r.name] = r.http
	}
	return s
}

// switchToNext makes the next data node the primary. It repeats a switchover that is refused, as
// one is while the node catches up.
func (s *soak) switchToNext() {
	s.Helper()
	to := map[string]string{"n1": "n2", "n2": "n3", "n3": "n1"}[s.healthy().Primary]
	s.eventually(2*time.Minute, "a switchover to "+to, func() (bool, string) {
		cmd := stage.Command(s.Context(), s.Binary, "switchover", "--to", to, "--config", s.ClientConfig(), "--timeout", "1m")
		_, err := stage.Output(cmd)
		if exit := cmd.ProcessState.ExitCode(); exit == coded.ExitRefused || exit == coded.ExitBusy {
			s.Log(err)
			time.Sleep(time.Second)
			return false, err.Error()
		}
		s.must(err)
		return true, ""
	})
}

// keepSession writes through one session of a router until stop is called. Any error fails the test.
func (s *soak) keepSession(r *testRouter) (stop func()) {
	session := s.sessionAt(r.write, "SET @kept = 1")
	stopping, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for {
			select {
			case <-stopping:
				return
			case <-time.After(4 * slowPace):
			}
			if err := session.run("BEGIN", routedInsert, "COMMIT"); err != nil {
				s.Errorf("the session behind %s: %v", r.name, err)
				return
			}
		}
	}()
	s.Cleanup(func() { <-stopped })
	return func() {
		close(stopping)
		<-stopped
		if got := session.number("SELECT COALESCE(@kept, 0)"); got != 1 {
			s.Errorf("the session behind %s lost its variable", r.name)
		}
	}
}

// shortSession logs in, runs a prepared statement and logs out.
func (s *soak) shortSession(addr string) {
	s.Helper()
	db, err := sql.Open("mysql", stage.App(addr).DSN())
	s.must(err)
	defer db.Close()
	_, err = db.ExecContext(mysqltest.Ctx(s, routerTimeout), "INSERT INTO routed VALUES (?)", nil)
	s.must(err)
}

// checkBackups takes the start times of the backups, and whether each passed a restore test.
func (s *soak) checkBackups(backups map[time.Time]bool) {
	verified := 0
	for _, ok := range backups {
		if ok {
			verified++
		}
	}
	s.Logf("%d backups passed a restore test", verified)
	if want := int(soakFor.Minutes()) / 2; len(backups) < want || verified == 0 {
		s.Errorf("%d backups and %d restore tests, want at least %d and 1", len(backups), verified, want)
	}
}
