package e2e

import (
	"cmp"
	"database/sql"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/lab/load"
	"ha/lab/stage"
	"ha/mysqlctl/mysqltest"
)

// copyTimeout is how long a backup, a restore or a rebuild may take on a busy machine.
const copyTimeout = 6 * time.Minute

// archiving is a cluster under a light load, in which one node has the archive and the backups.
type archiving struct {
	*e2e
	archiver          string
	logDir, backupDir string
}

// newArchiving starts the cluster. The archive begins with [archiving.startArchive].
func newArchiving(t *testing.T, binary string, o sandbox.Options) archiving {
	t.Helper()
	logs, backups := t.TempDir(), t.TempDir() // removed after the agents have stopped
	o.Witnesses = cmp.Or(o.Witnesses, -1)
	st, err := stage.UpWith(t.Context(), binary, o)
	if err != nil {
		t.Fatal(err)
	}
	a := archiving{loadedAt(t, st, slowPace), st.Servers[len(st.Servers)-1].Name, logs, backups}
	a.healthy()
	return a
}

// startArchive configures the archiver, with more lines for [backup].
func (a archiving) startArchive(more string) {
	a.Helper()
	a.configured(a.archiver, fmt.Sprintf("[archive]\ndir = %q\ninterval = \"2s\"\n\n[backup]\nto = %q\n%s", a.logDir, a.backupDir, more))
	a.archivedMoment() // until then, the status may show the former agent's last report
	a.healthy()
}

// encryption returns the lines of [backup] that encrypt with a new key.
func (a archiving) encryption() string {
	key, public := a.backupKey()
	return fmt.Sprintf("recipients = [%q]\nidentity_file = %q\n", public, key)
}

// pair runs a subtest that begins with n1 as the primary, and must leave the cluster healthy.
func (a archiving) pair(name string, test func(a archiving)) {
	a.Run(name, func(t *testing.T) {
		a.e2e = a.in(t)
		a.makePrimary("n1")
		test(a)
		a.healthy()
	})
}

func (a archiving) makePrimary(node string) {
	a.Helper()
	if a.healthy().Primary != node {
		a.ha("switchover", "--to", node)
		a.healthy()
	}
}

// editConfig replaces the first occurrence of a text in a node's ha.toml. An empty text is the start of the file.
func (a *e2e) editConfig(node, text, replacement string) {
	a.Helper()
	old, err := os.ReadFile(a.configOf(node))
	if a.must(err); !strings.Contains(string(old), text) {
		a.Fatalf("the configuration of %s lacks %q", node, text)
	}
	a.must(os.WriteFile(a.configOf(node), []byte(strings.Replace(string(old), text, replacement, 1)), 0o600))
}

func (a archiving) addOptions(node string, options ...string) {
	a.Helper()
	for _, o := range options {
		a.editConfig(node, "options = [", fmt.Sprintf("options = [%q,", o))
	}
}

// command starts ha on the archiver's host.
func (a archiving) command(args ...string) *started {
	a.Helper()
	return a.background(a.Binary, append(args, "--config", a.configOf(a.archiver))...)
}

// prints waits until a command has printed a text.
func (a archiving) prints(c *started, text string) *started {
	a.Helper()
	a.eventually(copyTimeout, text, func() (bool, string) { return c.ended() || strings.Contains(c.output(), text), c.output() })
	if !strings.Contains(c.output(), text) {
		a.Fatalf("ha %v ended without %q:\n%s", c.cmd.Args[1:], text, c.output())
	}
	return c
}

func (a archiving) exitCode(c *started) int {
	a.Helper()
	a.eventually(copyTimeout, "the end of the command", func() (bool, string) { return c.ended(), c.output() })
	a.Logf("ha %v: %s\n%s", c.cmd.Args[1:], c.cmd.ProcessState, c.output())
	return c.cmd.ProcessState.ExitCode()
}

func (a archiving) exits(c *started, want int) *started {
	a.Helper()
	if got := a.exitCode(c); got != want {
		a.Fatalf("exit code %d, want %d", got, want)
	}
	return c
}

func (a archiving) succeeds(args ...string) *started {
	a.Helper()
	return a.exits(a.command(args...), coded.ExitOK)
}

// archivedMoment returns the present time, once the archive has passed it.
func (a archiving) archivedMoment() time.Time {
	a.Helper()
	a.grow(5)
	moment := mysqltest.Moment(a)
	a.eventually(2*time.Minute, "the archive reaches the present", func() (bool, string) {
		st := a.status()
		for _, n := range st.Nodes {
			if n.Name == a.archiver && n.Archived != nil && n.Archived.After(moment) {
				return true, ""
			}
		}
		return false, fmt.Sprint(st.Issues)
	})
	return moment
}

// restoresPresent restores the present time to a temporary server, and checks its rows.
func (a archiving) restoresPresent(args ...string) {
	a.Helper()
	a.restoresMoment(a.archivedMoment(), args...)
}

// restoresMoment restores a time to a temporary server, and checks its rows. It returns the command's output.
func (a archiving) restoresMoment(moment time.Time, args ...string) string {
	a.Helper()
	rescue := a.prints(a.command(append([]string{"restore", "--rescue", "--until", moment.Format(time.RFC3339Nano)}, args...)...), "interrupt this command")
	db, err := sql.Open("mysql", "root@unix("+regexp.MustCompile(` -S (\S+)`).FindStringSubmatch(rescue.output())[1]+")/")
	a.must(err)
	defer db.Close()
	a.hasRowsOf(db, moment)
	a.must(rescue.cmd.Process.Signal(os.Interrupt))
	a.exitCode(rescue)
	return rescue.output()
}

// hasRowsOf checks that a server has all rows that were acknowledged before a moment, and none that was sent later.
func (a archiving) hasRowsOf(db *sql.DB, moment time.Time) {
	a.Helper()
	rows, err := db.QueryContext(mysqltest.Ctx(a, time.Minute), "SELECT writer, seq FROM app.load_rows")
	a.must(err)
	defer rows.Close()
	has := map[load.Row]bool{}
	for rows.Next() {
		var r load.Row
		a.must(rows.Scan(&r.Writer, &r.Seq))
		has[r] = true
	}
	a.must(rows.Err())
	complete := moment
	if mysqltest.OnMariaDB(a) {
		complete = moment.Truncate(time.Second)
	}
	for _, ack := range a.load.Acks() {
		if ack.At.Before(complete) && !has[ack.Row] || ack.Sent.After(moment) && has[ack.Row] {
			a.Fatalf("restored to %s, the presence of %+v is %v", moment, ack, has[ack.Row])
		}
	}
	a.Logf("%d rows are restored: all that were acknowledged until then, and no later one", len(has))
}

// loseHost kills the primary's host, and waits for writes on another.
func (a archiving) loseHost(primary string) {
	a.Helper()
	at := time.Now()
	a.kill(primary, sandbox.KillHost)
	a.takenOver(primary, at, time.Minute)
}

func (a archiving) newestBackup() string {
	all := a.whole(a.backupDir)
	return filepath.Join(a.backupDir, all[len(all)-1].Name)
}
