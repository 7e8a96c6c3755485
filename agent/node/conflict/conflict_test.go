package conflict

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ha/internal/statefile"
	"ha/internal/statefile/statetest"
	"ha/mysqlctl"
	"ha/mysqlctl/datadir"
	"ha/mysqlctl/flavor"
)

const (
	mysqlError   = "2027-01-04T19:17:07.212474Z 28 [ERROR] [MY-010584] [Repl] Replica SQL for channel '': "
	mariadbError = "2027-01-04  9:17:00 20 [ERROR] Slave SQL: "
	duplicateKey = mysqlError + "Worker 2 failed executing transaction '680bb2fd-0873-11f2-a2e1-b505fad747da:266' at source log " +
		"binlog.000001, end_log_pos 77612; Could not execute Write_rows event on table app.early; Duplicate entry '1' for key " +
		"'early.PRIMARY', Error_code: 1062; handler error HA_ERR_FOUND_DUPP_KEY; the event's source log binlog.000001, " +
		"end_log_pos 77612, Error_code: MY-001062"
)

// host is a data directory and an error log, with a watcher that can be restarted.
type host struct {
	*testing.T
	cfg     Config
	watcher *Watcher
}

func newHost(t *testing.T) *host {
	t.Helper()
	h := &host{T: t, cfg: Config{DataDir: t.TempDir(), ErrorLog: filepath.Join(t.TempDir(), "error.log"), Log: slog.New(slog.DiscardHandler)}}
	h.must(os.Mkdir(filepath.Join(h.cfg.DataDir, "mysql"), 0o700))
	h.log("ready for connections")
	h.restart()
	return h
}

func (h *host) must(err error) {
	h.Helper()
	if err != nil {
		h.Fatal(err)
	}
}

func (h *host) log(line string) {
	h.Helper()
	f, err := os.OpenFile(h.cfg.ErrorLog, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	h.must(err)
	_, err = f.WriteString(line + "\n")
	h.must(errors.Join(err, f.Close()))
}

func (h *host) restart() {
	h.watcher = New(h.cfg)
	h.watcher.CatchUp()
}

func (h *host) poll() { h.watcher.Observe(&mysqlctl.Status{Replica: &mysqlctl.ReplicaStatus{}}) }

// takeSuspicion returns the reason, or "", and removes it as a comparison would.
func (h *host) takeSuspicion() string {
	h.Helper()
	suspicion, _ := datadir.ReadSuspicion(h.cfg.DataDir)
	h.must(datadir.ForgetSuspicion(h.cfg.DataDir, suspicion))
	return suspicion.Why
}

func (h *host) wantSuspicion(when, part string) {
	h.Helper()
	if why := h.takeSuspicion(); !strings.Contains(why, part) || part == "" && why != "" {
		h.Errorf("%s: the suspicion is %q, want %q", when, why, part)
	}
}

func TestLoggedErrors(t *testing.T) {
	for _, tt := range []struct{ line, want string }{
		{duplicateKey, "error 1062"},
		{strings.Replace(duplicateKey, "Replica SQL", "Slave SQL", 1), "error 1062"}, // early MySQL 8.0
		{strings.Replace(duplicateKey, "Z 28", "+01:00 28", 1), "error 1062"},
		{mariadbError + "Could not execute Update_rows_v1 event on table a.b; Can't find record in 'b', Error_code: 1032; " +
			"handler error HA_ERR_KEY_NOT_FOUND, Gtid 0-7-249, Internal MariaDB error code: 1032", "error 1032"},
		{mariadbError + "Error 'Table 'b' already exists' on query. Default database: 'a'. Query: 'CREATE TABLE b (\n" +
			"id INT)', Gtid 0-7-3, Internal MariaDB error code: 1050", "an error"},
		{mysqlError + "Worker 1 failed executing transaction 'a:1213' at source log b.1, end_log_pos 1205; " +
			"Error 'Unknown column 'c' in 'b'' on query, Error_code: MY-001054", "error 1054"},
		{mariadbError + "Slave SQL thread was stopped with incomplete event group having non-transactional changes, " +
			"Internal MariaDB error code: 1593", "error 1593"},

		{mariadbError + "Error 'Connection was killed' on query. Default database: 'a'. Query: 'ALTER TABLE b\n" +
			"ADD c INT', Gtid 0-7-3, Internal MariaDB error code: 1927", ""},
		{mariadbError + "Error initializing relay log position: Could not find target log, Internal MariaDB error code: 1593", ""},
		{mysqlError + "Replica failed to initialize applier metadata structure from the repository, Error_code: MY-013124", ""},
		{strings.Replace(duplicateKey, "channel ''", "channel 'other'", 1), ""},
		{mysqlError + "Worker 1 failed executing transaction; Lock wait timeout exceeded, Error_code: MY-001205", ""},
		{mysqlError + "Worker 1 failed executing transaction; The table 'b' is full, Error_code: MY-001114", ""},
		{mysqlError + "Worker 3 has stopped after at least one previous worker encountered an error, Error_code: MY-003030", ""},
		{mysqlError + "Relay log read failure: Could not parse relay log event entry. Error_code: MY-013121", ""},
		{mariadbError + "Error 'Connection was killed' on query, Gtid 0-7-3, Internal MariaDB error code: 1927", ""},
		{"2027-01-04  9:17:00 20 [ERROR] Slave I/O: error reconnecting to master, Internal MariaDB error code: 2003", ""},
		{"2027-01-04  9:17:00 20 [Warning] Access denied for user '" + mariadbError + "'@'localhost'", ""},
	} {
		h := newHost(t)
		h.poll()
		h.log(tt.line)
		h.poll()
		h.wantSuspicion(tt.line, tt.want)
	}
}

func TestErrorInTheStatusNeedsNoLog(t *testing.T) {
	h := newHost(t)
	h.cfg.ErrorLog = ""
	h.restart()
	for number, want := range map[int]string{1062: "error 1062", 1205: ""} {
		failed := flavor.ReplicaError{Number: number, Text: "failed"}
		h.watcher.Observe(&mysqlctl.Status{Replica: &mysqlctl.ReplicaStatus{SQLError: failed}})
		h.wantSuspicion("after a poll", want)
	}
}

func TestErrorCountsOnceAcrossRestartsAndRotations(t *testing.T) {
	h := newHost(t)
	h.poll()
	h.log(duplicateKey)
	h.must(os.Rename(h.cfg.ErrorLog, h.cfg.ErrorLog+".1"))
	h.log("the log was rotated")
	h.restart()
	h.wantSuspicion("after the agent was down", "error 1062")
	h.poll()
	h.restart()
	h.wantSuspicion("after the comparison", "")
}

func TestErrorsOfReplacedDataDoNotCount(t *testing.T) {
	h := newHost(t)
	h.poll()
	h.log(duplicateKey)
	h.must(os.RemoveAll(h.cfg.DataDir))
	h.must(os.Mkdir(h.cfg.DataDir, 0o700))
	h.poll()
	if names, err := datadir.Contents(h.cfg.DataDir); err != nil || len(names) > 0 {
		t.Errorf("the emptied directory has %v, %v", names, err)
	}
	h.must(os.Mkdir(filepath.Join(h.cfg.DataDir, "mysql"), 0o700))
	h.poll()
	h.poll()
	h.wantSuspicion("with the copy", "")
	h.log(duplicateKey)
	h.poll()
	h.wantSuspicion("after an error of the copy", "error 1062")
}

func TestDamagedRecord(t *testing.T) {
	h := newHost(t)
	statetest.EachDamage(t, statefile.ErrorsSeen.In(h.cfg.DataDir).String(), func(t *testing.T) {
		h := &host{T: t, cfg: h.cfg}
		h.restart()
		h.wantSuspicion("with the damaged file", "unknown")
		h.poll()
		h.wantSuspicion("after the comparison", "")
	})
}
