package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"ha/internal/coded"
	"ha/internal/polltest"
	"ha/lab/stage"
	"ha/mysqlctl/mysqltest"
	"ha/raftfsm"
)

// receiver is the only member of a cluster that follows a server without an agent.
type receiver struct {
	*testing.T
	binary         string
	dir            string // of the agent
	source, server *mysqltest.Node
	agent          *exec.Cmd
	reported       string // the last code that was waited for
}

func newReceiver(t *testing.T) *receiver {
	mysqltest.Mysqld(t)
	r := &receiver{T: t, binary: filepath.Join(t.TempDir(), "ha")}
	r.must(stage.Build(t.Context(), r.binary, "ha"))
	r.renew()
	return r
}

func (r *receiver) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

// renew starts over with two new servers, since the only member has no donor.
func (r *receiver) renew() {
	r.end()
	r.source, r.server, r.dir = mysqltest.Start(r, 1)[0], mysqltest.Start(r, 1)[0], r.TempDir()
	r.source.Exec("SET GLOBAL read_only = OFF")
	r.must(r.server.Replica.Follow(mysqltest.Ctx(r, time.Minute), r.source.Source(), false))
	r.onSource(createFit, "CREATE USER admin@'%' IDENTIFIED BY 'admin'", "GRANT ALL ON *.* TO admin@'%'")
	mysqltest.CaughtUp(r, r.source, r.server)
	r.must(r.server.Stop(mysqltest.Ctx(r, time.Minute)))

	c := r.server.Config
	config := fmt.Sprintf("name = \"db2\"\nlisten = \"127.0.211.9\"\nsecret_file = \"secret\"\ndata_dir = \"agent\"\nruntime_dir = %q\n"+
		"[mysql]\nmysqld = %q\ndata_dir = %q\nsocket = %q\noptions = [\"%s\"]\n",
		filepath.Dir(c.Socket), c.Mysqld, c.DataDir, c.Socket, strings.Join(c.Options, `", "`))
	for name, text := range map[string]string{"ha.toml": config, "secret": "not so secret, in a test\n", "password": "admin\n"} {
		r.must(os.WriteFile(r.file(name), []byte(text), 0o600))
	}
	log, err := os.Create(r.file("agent.log"))
	r.must(err)
	defer log.Close()
	agent := exec.Command(r.binary, "agent", "--config", r.file("ha.toml"), "--follow")
	agent.Stdout, agent.Stderr = log, log
	r.must(agent.Start())
	r.agent = agent
	r.Cleanup(r.end)
	polltest.Succeeds(r.T, 2*time.Minute, "a cluster that could be cut over", polltest.Described(func() (bool, string) { return r.cutOver(true) }))
}

func (r *receiver) file(name string) string { return filepath.Join(r.dir, name) }

// end kills the agent and both servers, if they run.
func (r *receiver) end() {
	if r.agent == nil {
		return
	}
	_ = r.agent.Process.Kill()
	_ = r.agent.Wait()
	r.agent = nil
	for _, n := range []*mysqltest.Node{r.server, r.source} {
		polltest.Succeeds(r.T, 30*time.Second, "the end of mysqld", polltest.Described(func() (bool, string) {
			left := processesWith("--datadir=" + n.Config.DataDir)
			for _, pid := range left {
				_ = syscall.Kill(pid, syscall.SIGKILL)
			}
			return len(left) == 0, fmt.Sprint(left)
		}))
	}
	if err := stage.CheckKills([]string{r.file("agent.log")}); err != nil {
		r.Error(err)
	}
	if r.Failed() {
		text, _ := os.ReadFile(r.file("agent.log"))
		r.Logf("agent:\n%s", text[max(0, len(text)-6000):])
	}
}

func (r *receiver) try(args ...string) (int, string) {
	r.Helper()
	ctx, cancel := context.WithTimeout(r.Context(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, r.binary, append(args, "--config", r.file("ha.toml"))...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		r.Fatal(err)
	}
	return cmd.ProcessState.ExitCode(), string(out)
}

func (r *receiver) set(statement string) {
	r.server.Exec(withApplierStopped(r.T, statement)...)
}

// write suspends the agent, which would make the server read-only and kill the session.
func (r *receiver) write(statement string) { r.writeInSession(statement) }

func (r *receiver) writeInSession(statements ...string) {
	r.must(r.agent.Process.Signal(syscall.SIGSTOP))
	polltest.Eventually(r, 10*time.Second, "the agent is stopped", func() bool { return mysqltest.AllStopped(r.agent.Process.Pid) })
	r.server.Exec("SET GLOBAL super_read_only = OFF")
	inSession(r.T, r.server.Root, r.server.Version(), statements)
	r.server.Exec("SET GLOBAL super_read_only = ON")
	r.must(r.agent.Process.Signal(syscall.SIGCONT))
}

func (r *receiver) onSource(statements ...string) {
	r.Helper()
	inSession(r.T, r.source.Root, r.source.Version(), statements)
}

func (r *receiver) reports(code string) {
	r.Helper()
	r.reported = code
	polltest.Succeeds(r.T, 40*time.Second, code, polltest.Described(func() (bool, string) {
		_, said := r.try("status")
		return strings.Contains(said, code), said
	}))
}

// memberReports waits only until the code of an earlier row is gone: the cutover must detect the problem itself.
func (r *receiver) memberReports(string) {
	r.Helper()
	polltest.Succeeds(r.T, 40*time.Second, "the end of "+r.reported, polltest.Described(func() (bool, string) {
		_, said := r.try("status")
		return !strings.Contains(said, "\n"+r.reported), said
	}))
}

var receiverProbes = map[raftfsm.Use]probe[*receiver]{raftfsm.UseCutover: (*receiver).cutOver}

// The GTIDs of an import never arrive, and those from before a reset end the replication.
var aboutReceiversData = regexp.MustCompile(`but cannot become the primary|that its source lacks|HA-DATA-DIFFER|did not catch up with the primary within|receiver thread of \S+ is not running: .*more GTIDs`)

func (r *receiver) cutOver(fit bool) (bool, string) {
	code, said := r.try("cutover", "--user", "admin", "--password-file", r.file("password"), fmt.Sprint("--dry-run=", fit))
	if fit {
		return code == coded.ExitOK, said
	}
	if code == coded.ExitOK || r.source.Value("SELECT @@super_read_only + 0") != "0" {
		r.Fatalf("the source was closed for an unfit receiver: %s", said)
	}
	// A refusal counts only if it is for the receiver's data.
	return code != coded.ExitRefused || !aboutReceiversData.MatchString(said), said
}

// addMember starts the agent of an empty server, db3, which joins the receiver's cluster.
func (r *receiver) addMember() {
	c := mysqltest.Config(r, r.TempDir())
	config := fmt.Sprintf("name = \"db3\"\nlisten = \"127.0.211.10\"\njoin = [\"127.0.211.9\"]\nsecret_file = \"secret\"\n"+
		"data_dir = \"agent3\"\nruntime_dir = %q\n[mysql]\nmysqld = %q\ndata_dir = %q\nsocket = %q\noptions = [\"%s\"]\n",
		filepath.Dir(c.Socket), c.Mysqld, c.DataDir, c.Socket, strings.Join(c.Options, `", "`))
	r.must(os.WriteFile(r.file("ha3.toml"), []byte(config), 0o600))
	agent := exec.Command(r.binary, "agent", "--config", r.file("ha3.toml"))
	r.must(agent.Start())
	r.Cleanup(func() {
		_ = agent.Process.Kill()
		_ = agent.Wait()
		polltest.Eventually(r, 30*time.Second, "the end of mysqld", func() bool {
			left := processesWith("--datadir=" + c.DataDir)
			for _, pid := range left {
				_ = syscall.Kill(pid, syscall.SIGKILL)
			}
			return len(left) == 0
		})
	})
}

func (r *receiver) statusMatches(pattern string) {
	r.Helper()
	wanted := regexp.MustCompile("(?s)" + pattern)
	polltest.Succeeds(r.T, 2*time.Minute, pattern, polltest.Described(func() (bool, string) {
		_, said := r.try("status")
		return wanted.MatchString(said), said
	}))
}

// awaitRow waits until a row has arrived from the source.
func (r *receiver) awaitRow(table string, id int) {
	r.Helper()
	polltest.Eventually(r, 30*time.Second, "the row arrives", func() bool {
		return r.server.Value("SELECT COUNT(*) FROM "+table+" WHERE id = ?", id) == "1"
	})
}

func (r *receiver) exits(want int, args ...string) {
	r.Helper()
	if code, said := r.try(args...); code != want {
		r.Fatalf("ha %s has exited with %d: %s", strings.Join(args, " "), code, said)
	}
}

// The members are equal to each other, so only a comparison with the source can end a doubt about the receiver.
//
//ha:run mysql=ci mariadb=long
func TestDifferenceFromTheSourceOutlivesTheReceiver(t *testing.T) {
	r := newReceiver(t)
	r.addMember()
	r.statusMatches("^ok.*db3 .*running")
	verify := []string{"verify", "--data", "--user", "admin", "--password-file", r.file("password")}

	r.onSource("SET sql_log_bin = 0", "INSERT INTO app.fit VALUES (501)", "SET sql_log_bin = 1")
	for _, finder := range [][]string{
		append(slices.Clip(verify), "--node", "db3"),
		{"cutover", "--dry-run", "--user", "admin", "--password-file", r.file("password")},
	} {
		if code, said := r.try(finder...); code == coded.ExitOK || !strings.Contains(said, "differ") {
			t.Fatalf("ha %s finds no difference: %s", finder[0], said)
		}
		r.statusMatches("^degraded.*db2 may not have the data of 127")
		r.onSource("SET sql_log_bin = 0", "DELETE FROM app.fit WHERE id = 501", "SET sql_log_bin = 1")
		r.exits(coded.ExitOK, verify...)
		r.statusMatches("^ok")
		r.onSource("SET sql_log_bin = 0", "INSERT INTO app.fit VALUES (501)", "SET sql_log_bin = 1")
	}
	if code, said := r.try(verify...); code != coded.ExitFailed || !strings.Contains(said, "differs  db2") {
		t.Fatalf("no difference is found: %s", said)
	}
	r.statusMatches("^degraded.*db2 may not have the data of .*first difference: app, .*fit")

	r.exits(coded.ExitOK, "maintenance", "db2", "on")
	r.statusMatches("db3 +receiver")
	r.statusMatches("^degraded.*db3 may not have the data of 127.*it has replicated from a member")
	r.exits(coded.ExitOK, "maintenance", "db2", "off")

	r.onSource("SET sql_log_bin = 0", "DELETE FROM app.fit WHERE id = 501", "SET sql_log_bin = 1")
	polltest.Succeeds(t, time.Minute, "the end of the doubt", polltest.Described(func() (bool, string) {
		_, compared := r.try(verify...)
		_, said := r.try("status")
		return strings.HasPrefix(said, "ok"), compared + said
	}))
}

// The receiver passes a difference on to the other members, but not the repair that an operator makes without the binary log.
//
//ha:run mysql=long mariadb=long
func TestRepairOfTheReceiverDoesNotClearTheOtherMembers(t *testing.T) {
	r := newReceiver(t)
	account := []string{"--user", "admin", "--password-file", r.file("password")}

	r.onSource("SET sql_log_bin = 0", "INSERT INTO app.fit VALUES (501)")
	verify := append([]string{"verify", "--data"}, account...)
	if code, said := r.try(verify...); code != coded.ExitFailed || !strings.Contains(said, "differs  db2") {
		t.Fatalf("no difference is found: %s", said)
	}
	r.statusMatches("^degraded.*db2 may not have the data of 127")
	r.addMember()
	r.statusMatches("HA-UNVERIFIED db3")
	r.writeInSession("SET sql_log_bin = 0", "INSERT INTO app.fit VALUES (501)")
	if code, said := r.try(append([]string{"cutover"}, account...)...); code != coded.ExitRefused || !strings.Contains(said, "the data of db3 differ") {
		t.Fatalf("the cutover has exited with %d: %s", code, said)
	}
	r.statusMatches("^degraded.*HA-UNVERIFIED db3.*first difference: app, .*fit")
}

// The comparison of a cutover ends a doubt for good: the cutover proceeds, and a handback does not bring the doubt back.
//
//ha:run mysql=long mariadb=long
func TestCutoverEndsADoubt(t *testing.T) {
	r := newReceiver(t)
	account := []string{"--user", "admin", "--password-file", r.file("password")}

	r.onSource("SET sql_log_bin = 0", "INSERT INTO app.fit VALUES (501)")
	r.exits(coded.ExitRefused, append([]string{"cutover", "--dry-run"}, account...)...)
	polltest.Succeeds(t, time.Minute, "the doubt is in the state", polltest.Described(func() (bool, string) {
		_, said := r.try("events")
		return strings.Contains(said, "db2 may not have the data of 127"), said
	}))
	r.onSource("SET sql_log_bin = 0", "DELETE FROM app.fit WHERE id = 501")
	r.exits(coded.ExitOK, append([]string{"cutover"}, account...)...)
	r.statusMatches("^ok +primary db2")
	r.exits(coded.ExitOK, append([]string{"cutover", "--back"}, account...)...)
	r.statusMatches("^ok +follows")
}

// The status and a dry run know what would make a cutover fail.
//
//ha:run mysql=long mariadb=long
func TestObstaclesToACutoverShowBeforehand(t *testing.T) {
	r := newReceiver(t)
	if code, said := r.try("cutover", "--source-is-off", "--dry-run"); code != coded.ExitRefused || !strings.Contains(said, "is not down") {
		t.Errorf("the dry run has exited with %d: %s", code, said)
	}
	r.statusMatches("^ok")
	r.write("INSERT INTO app.fit VALUES (501)")
	r.statusMatches("^degraded.*HA-ERRANT +db2: it has transactions that the external source lacks")
}

// The takeover empties MEMORY tables, and no comparison reads them.
//
//ha:run mysql=long mariadb=long
func TestCutoverDoesNotLoseMemoryTablesSilently(t *testing.T) {
	r := newReceiver(t)
	cutover := []string{"cutover", "--user", "admin", "--password-file", r.file("password")}
	r.onSource("CREATE TABLE app.sessions (id INT PRIMARY KEY) ENGINE=MEMORY")
	r.exits(coded.ExitOK, append(slices.Clip(cutover), "--dry-run")...)
	r.onSource("INSERT INTO app.sessions VALUES (1)")
	r.awaitRow("app.sessions", 1)

	r.exits(coded.ExitOK, "mysqld", "stop", "db2")
	r.exits(coded.ExitOK, "mysqld", "start", "db2")
	r.statusMatches("^ok")
	if rows := r.server.Value("SELECT COUNT(*) FROM app.sessions"); rows != "0" { // MySQL logs a transaction for this read
		t.Fatalf("the receiver has %s rows", rows)
	}
	if code, said := r.try(cutover...); code != coded.ExitRefused || !strings.Contains(said, "MEMORY tables: `app`.`sessions`") {
		t.Fatalf("the cutover has exited with %d: %s", code, said)
	}
	if code, said := r.try(append(cutover, "--discard", "memory_tables")...); code != coded.ExitOK || !strings.Contains(said, "`app`.`sessions`") {
		t.Fatalf("the cutover has exited with %d: %s", code, said)
	}
}

// A restored source reuses GTIDs, after which replication continues without an error.
//
//ha:run mysql=long mariadb=long
func TestRestoredSourceLeavesADoubt(t *testing.T) {
	r := newReceiver(t)
	ctx := mysqltest.Ctx(t, 5*time.Minute)
	data, saved := r.source.Config.DataDir, filepath.Join(t.TempDir(), "saved")
	restart := func(whileDown func()) {
		r.must(r.source.Stop(ctx))
		whileDown()
		r.must(r.source.Start(ctx))
		r.source.Exec("SET GLOBAL read_only = OFF")
	}
	restart(func() { r.must(os.CopyFS(saved, os.DirFS(data))) })
	r.onSource("INSERT INTO app.fit VALUES (501)")
	r.awaitRow("app.fit", 501)
	r.statusMatches("^ok")

	restart(func() {
		r.must(os.RemoveAll(data))
		r.must(os.Rename(saved, data))
	})
	r.statusMatches("^degraded.*HA-UNVERIFIED")
	r.onSource("INSERT INTO app.fit VALUES (502)", "INSERT INTO app.fit VALUES (503)")
	polltest.Succeeds(t, time.Minute, "replication continues", polltest.Described(func() (bool, string) {
		_, said := r.try("status")
		return !strings.Contains(said, coded.CodeNotReceived) && !strings.Contains(said, coded.CodeErrant), said
	}))
	r.statusMatches("^degraded.*db2 may not have the data of 127")
}

// The column of the cutover in the table of TestUnfitServers.
func TestUnfitReceiver(t *testing.T) {
	playUnfit(t, newReceiver(t), receiverProbes)
}
