// Package takeover_test runs the commands of docs/start/migrate.md: three manually configured
// servers become a cluster under load, and the migration is then rolled back.
package takeover_test

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"ha/internal/fsutil"
	halab "ha/lab"
	"ha/lab/load"
	"ha/lab/stage"
	"ha/mysqlctl/mysqltest"
)

// The hosts are mount namespaces: each has its own /etc/ha, /etc/mysql, /var/lib and /run.
// They share a network, on loopback. There is no systemd: systemctl is a stand-in that starts
// and stops what its unit would.

const (
	patience = 2 * time.Minute
	// longest is how long writers may wait.
	longest = time.Second
)

var megabytes = flag.Int("data", 30, "how many MB of data the servers begin with")

// systemctl is the stand-in: it knows the unit ha, and no other runs here.
const systemctl = `#!/bin/sh
case "$1 $2 $3" in
"enable --now ha") ha agent --config /etc/ha/ha.toml >>/var/log/mysql/agent.log 2>&1 & echo $! >/run/agent.pid ;;
"disable --now ha") kill $(cat /run/agent.pid); while kill -0 $(cat /run/agent.pid) 2>/dev/null; do sleep 0.1; done ;;
*) echo "systemctl $*: no such unit here" >&2; exit 1 ;;
esac
`

type lab struct {
	*testing.T
	product
	version string
	dir     string
	base    string
	bin     string // directories of ha, mysqld and the stand-in
	pids    [4]int // of the processes that keep the namespaces alive
}

func newLab(t *testing.T) *lab {
	if testing.Short() || os.Getenv("HA_MYSQLD") == "" {
		t.Skip("needs a mysqld: set HA_MYSQLD (make sets it), and no -short")
	}
	if out, err := exec.Command("unshare", "-m", "true").CombinedOutput(); err != nil {
		t.Skipf("needs mount namespaces (root): %s", out)
	}
	l := &lab{T: t, dir: t.TempDir(), base: "127.0.187.", product: mysql, version: mysqltest.Version(t, mysqltest.Mysqld(t))}
	if mysqltest.IsMariaDB(l.version) {
		l.product = mariaDB
	}
	tools := filepath.Join(l.dir, "bin")
	l.must(os.MkdirAll(tools, 0o755))
	l.must(stage.Build(t.Context(), filepath.Join(tools, "ha"), "ha"))
	l.must(os.WriteFile(filepath.Join(tools, "systemctl"), []byte(systemctl), 0o755))                                                          //nolint:gosec // a program
	l.must(os.WriteFile(filepath.Join(tools, "client"), []byte("#!/bin/sh\nexec "+l.client+` --defaults-file=/etc/mysql/my.cnf "$@"`), 0o755)) //nolint:gosec // a program
	l.bin = tools + ":" + filepath.Dir(os.Getenv("HA_MYSQLD"))
	secret, err := exec.Command(filepath.Join(tools, "ha"), "keygen").Output()
	l.must(err)
	var hosts []halab.Namespace
	for i := 1; i <= 3; i++ {
		l.host(i, string(secret))
		name := fmt.Sprintf("db%d", i)
		hosts = append(hosts, halab.Namespace{Node: name, PID: l.pids[i], SharesPIDs: true, Path: tools, AgentLog: filepath.Join(l.dir, name, "log/mysql/agent.log")})
	}
	t.Cleanup(l.end)
	halab.Watch(t, hosts)
	return l
}

func (l *lab) must(err error) {
	l.Helper()
	if err != nil {
		l.Fatal(err)
	}
}

// host creates a host: its directories, its files, and a process that keeps them mounted.
func (l *lab) host(i int, secret string) {
	root := filepath.Join(l.dir, fmt.Sprintf("db%d", i))
	mounts := map[string]string{"etc-ha": "/etc/ha", "etc-mysql": "/etc/mysql", "lib": "/var/lib", "run": "/run", "log": "/var/log"}
	// The agent records next to /var/lib that it is a mount point, and that is outside the host's own directories.
	if marker := "/var/.lib.ha-mount"; !fsutil.Exists(marker) {
		l.Cleanup(func() { _ = os.Remove(marker) })
	}
	script := "set -e\n"
	for name, at := range mounts {
		l.must(os.MkdirAll(filepath.Join(root, name), 0o755))
		script += "mkdir -p " + at + "; mount --bind " + filepath.Join(root, name) + " " + at + "\n"
	}
	addr := l.base + fmt.Sprint(i)
	toml := fmt.Sprintf("name = \"db%d\"\nlisten = \"%s\"\nsecret_file = \"/etc/ha/secret\"\n", i, addr)
	if i != 2 {
		toml += fmt.Sprintf("join = [\"%s2\"]\n", l.base)
	}
	toml += "\n[mysql]\ndata_dir = \"/var/lib/mysql\"\ndefaults_file = \"/etc/mysql/my.cnf\"\n"
	for name, text := range map[string]string{"etc-ha/ha.toml": toml, "etc-ha/secret": secret, "etc-ha/db1.password": "admin\n", "etc-mysql/my.cnf": fmt.Sprintf(l.myCnf, i, addr) + l.moreCnf[i]} {
		l.must(os.WriteFile(filepath.Join(root, name), []byte(text), 0o600))
	}
	keep := exec.Command("unshare", "-m", "sh", "-c", script+"mkdir -p /run/mysqld /var/log/mysql; echo ready; exec sleep 3600")
	keep.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	out, err := keep.StdoutPipe()
	l.must(err)
	keep.Stderr = os.Stderr
	l.must(keep.Start())
	_, err = out.Read(make([]byte, 8))
	l.must(err)
	l.pids[i] = keep.Process.Pid
	l.Cleanup(func() { _ = keep.Process.Kill(); _ = keep.Wait() })
}

// end kills the agents and servers of all hosts.
func (l *lab) end() {
	for i := 1; i <= 3; i++ {
		if l.Failed() {
			out, _ := l.try(i, "ha status; tail -n 30 /var/log/mysql/agent.log; tail -n 15 /var/lib/ha/takeover.log; tail -n 15 /var/log/mysql/error.log /var/lib/mysqld.log 2>/dev/null")
			l.Logf("db%d:\n%s", i, out)
		}
		_, _ = l.try(i, "for f in /run/agent.pid /run/mysqld/mysqld.pid /var/lib/mysqld.pid /var/lib/*/*.pid; do [ -f $f ] && kill -9 $(cat $f); done; sleep 0.3")
	}
}

func (l *lab) try(i int, commands string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, "nsenter", "-t", fmt.Sprint(l.pids[i]), "-m", "--", "bash", "-c", commands)
	cmd.Env = append(os.Environ(), "PATH="+l.bin+":"+os.Getenv("PATH"), "HOME=/etc/mysql/home")
	cmd.WaitDelay = time.Second
	out, err := cmd.CombinedOutput()
	if err == exec.ErrWaitDelay { //nolint:errorlint // it is returned as it is: what was started in the background keeps the pipe
		err = nil
	}
	return string(out), err
}

// on runs commands on a host.
func (l *lab) on(i int, commands string) string {
	l.Helper()
	began := time.Now()
	out, err := l.try(i, commands)
	l.Logf("db%d (%s)$ %s\n%s", i, time.Since(began).Round(100*time.Millisecond), commands, out)
	if err != nil {
		l.Fatalf("db%d: %v", i, err)
	}
	return out
}

func (l *lab) until(what string, ok func() bool) {
	l.Helper()
	for end := time.Now().Add(patience); !ok(); time.Sleep(200 * time.Millisecond) {
		if time.Now().After(end) {
			l.Fatalf("not within %s: %s", patience, what)
		}
	}
}

// well returns a check that `ha status` exits with 0 and prints all the words.
func (l *lab) well(i int, words ...string) func() bool {
	return func() bool {
		out, err := l.try(i, "ha status")
		for _, w := range words {
			if !strings.Contains(out, w) {
				return false
			}
		}
		return err == nil
	}
}

// steps returns the command blocks of the page, keyed by the line that introduces each.
func (l *lab) steps() map[string]string {
	text, err := os.ReadFile("../../docs/start/migrate.md")
	l.must(err)
	out := map[string]string{}
	for _, m := range regexp.MustCompile("(?m)^([^\n]+):\n\n```\n((?:.*\n)*?)```").FindAllStringSubmatch(string(text), -1) {
		out[m[1]] = m[2]
	}
	return out
}

// startBy runs a command that starts a server, and waits until the server answers.
func (l *lab) startBy(i int, command string) {
	l.Helper()
	l.on(i, "setsid -f "+command+" >/dev/null 2>&1; until client -e 'DO 1' 2>/dev/null; do sleep 0.1; done")
}

// undo rolls a host's takeover back, and starts the server as it is told to.
func (l *lab) undo(i int) {
	l.Helper()
	l.on(i, "set -o pipefail; ha takeover --back | tee /dev/stderr | sed -n 's/^start mysqld as before: //p' >/run/again")
	l.startBy(i, "sh /run/again")
}

// sql runs statements that are written for MySQL.
func (l *lab) sql(i int, statements string) string {
	l.Helper()
	return strings.TrimSpace(l.on(i, `client -Ne "`+mysqltest.ForVersion(l.version, statements)+`"`))
}

// refused runs a command that must fail with all these words.
func (l *lab) refused(i int, command string, words ...string) {
	l.Helper()
	out, err := l.try(i, command)
	l.Logf("db%d$ %s\n%s", i, command, out)
	for _, word := range words {
		if err == nil || !strings.Contains(strings.Join(strings.Fields(out), " "), word) {
			l.Fatalf("not refused with %q: %v", word, err)
		}
	}
}

// servers sets up replication by hand, with data that take a while to copy.
func (l *lab) servers() {
	l.on(1, l.initialize)
	l.startBy(1, l.start+l.begin)
	l.sql(1, `SET GLOBAL rpl_semi_sync_source_enabled = OFF; -- until there are replicas
		CREATE USER repl@'%' IDENTIFIED BY 'repl'; GRANT REPLICATION SLAVE ON *.* TO repl@'%';
		CREATE USER admin@'%' IDENTIFIED BY 'admin'; GRANT ALL ON *.* TO admin@'%' WITH GRANT OPTION;
		CREATE DATABASE app; CREATE USER app@'%' IDENTIFIED BY 'app'; GRANT ALL ON app.* TO app@'%';
		CREATE TABLE app.big (id INT AUTO_INCREMENT PRIMARY KEY, v VARCHAR(4000));
		CREATE EVENT app.runs ON SCHEDULE EVERY 1 DAY DO DO 1; CREATE EVENT app.retired ON SCHEDULE EVERY 1 DAY DISABLE DO DO 1;
		USE app; INSERT INTO app.big (v) SELECT REPEAT(UUID(), 90) FROM information_schema.COLLATIONS LIMIT 250`)
	more := ""
	for rows := 250; rows*3200 < *megabytes<<20; rows *= 2 {
		more += "INSERT INTO app.big (v) SELECT v FROM app.big; "
	}
	l.sql(1, more+"SHUTDOWN")
	l.on(1, "while [ -e /run/mysqld/mysqld.pid ]; do sleep 0.1; done")
	for i := 2; i <= 3; i++ {
		from, to := filepath.Join(l.dir, "db1/lib/mysql"), filepath.Join(l.dir, fmt.Sprintf("db%d/lib/", i))
		if out, err := exec.Command("cp", "-a", from, to).CombinedOutput(); err != nil {
			l.Fatalf("%v: %s", err, out)
		}
		l.on(i, "cd /var/lib/mysql && "+l.asCopy)
	}
	l.startBy(1, l.start)
	for i := 2; i <= 3; i++ {
		l.startBy(i, l.start)
		l.on(i, "source="+l.base+`1; client -e "`+l.follow[i]+`"`)
	}
}

func TestTakeover(t *testing.T) {
	l := newLab(t)
	l.servers()
	var servers []load.Server
	for i := 1; i <= 3; i++ {
		servers = append(servers, load.Server{Name: fmt.Sprintf("db%d", i), DSN: fmt.Sprintf("app:app@tcp(%s%d:3306)/app?timeout=1s", l.base, i)})
	}
	l.must(load.CreateTable(t.Context(), servers[:1]))
	writers, err := load.Roam(t.Context(), servers, 4, 40*time.Millisecond)
	l.must(err)
	began := time.Now()
	steps := l.steps()
	waited := func(what string, since time.Time) {
		t.Helper()
		time.Sleep(2 * time.Second)
		gap, at := load.LongestGap(writers.Acks(), since, time.Now())
		t.Logf("%s: writers waited %s", what, gap.Round(time.Millisecond))
		if gap > longest {
			t.Errorf("%s: writers waited %s at %s, more than %s", what, gap, at.Format(time.TimeOnly), longest)
		}
	}

	sql := l.sql
	eventsRunOn := func(i int) {
		t.Helper()
		l.until("the events have their states", func() bool {
			return sql(i, "SELECT GROUP_CONCAT(EVENT_NAME, '=', STATUS ORDER BY EVENT_NAME) FROM information_schema.EVENTS") == "retired=DISABLED,runs=ENABLED"
		})
	}

	if out, err := l.try(3, "ha takeover --timeout 15s --discard binary_logs"); err == nil || !strings.Contains(out, "no cluster answers") {
		t.Fatalf("a takeover before there is a cluster to join: %v: %s", err, out)
	}
	sql(3, "DO 'it still runs'")

	// This session acts as MaxScale's monitor does with cooperative_monitoring_locks.
	l.on(2, `setsid -f client -e "DO GET_LOCK('maxscale_mariadbmonitor', 0); DO SLEEP(120)" >/dev/null 2>&1`)
	const monitor = "SELECT IS_USED_LOCK('maxscale_mariadbmonitor')"
	l.until("the monitor has its lock", func() bool { return sql(2, monitor) != "NULL" })
	l.refused(2, "ha takeover", "HA-OTHER-MANAGER", "auto_failover", "enforce_writable_master", "--discard maxscale")
	l.on(2, "ha takeover --dry-run --discard maxscale")
	sql(2, "KILL "+sql(2, monitor))

	sql(2, "SET GLOBAL max_connections = 77")
	l.on(2, steps["On db2"])
	if got := sql(2, "SELECT @@max_connections"); got != "77" {
		t.Errorf("max_connections is %s after the takeover", got)
	}
	onMariaDB, onDB3 := mysqltest.IsMariaDB(l.version), steps["Then the same on db3"]
	if onMariaDB {
		l.refused(3, "ha takeover", "HA-SETTINGS-LOST", "--discard binary_logs")
		onDB3 = strings.Replace(onDB3, "ha takeover", "ha takeover --discard binary_logs", 1)
	}
	l.on(3, onDB3)
	l.until("both follow", l.well(3, "follows "+l.base+"1:3306", "db3   replica"))
	waited("the replicas", began)

	const account = " --user admin --password-file /etc/ha/db1.password"
	l.on(3, "ha verify --data --throttle 100%"+account)
	sql(1, "SET sql_log_bin = 0; CREATE TABLE app.forgotten (id INT PRIMARY KEY)")
	if out, err := l.try(3, "ha cutover"+account); err == nil || !strings.Contains(out, "table forgotten") {
		t.Fatalf("a cutover to a replica that lacks a table: %v: %s", err, out)
	}
	sql(1, "SET sql_log_bin = 0; DROP TABLE app.forgotten")

	quick := "ha cutover --dry-run --skip-verify" + account
	if l.protection != "" {
		sql(1, "SET GLOBAL "+l.protection+" = ON")
		l.refused(3, quick, "--discard "+l.protection)
		l.on(3, quick+" --discard "+strings.ReplaceAll(l.protection, "_", "-")+" | grep "+l.protection)
		sql(1, "SET GLOBAL "+l.protection+" = OFF")
	}
	if onMariaDB {
		sql(1, "CREATE USER shop@'%' IDENTIFIED BY 'shop'; GRANT ALL ON *.* TO shop@'%'")
		l.refused(3, quick, "REVOKE READ_ONLY ADMIN ON *.* FROM 'shop'@'%'")
		sql(1, "REVOKE READ_ONLY ADMIN ON *.* FROM 'shop'@'%'")
	}

	// A lock holds the comparison up, and meanwhile the source gets a channel to a server that is no member.
	const comparing = `client -Ne "SHOW PROCESSLIST" | grep -q '^[0-9]*.admin.*metadata lock'`
	meanwhile, err := l.try(1, fmt.Sprintf(`{ echo "LOCK TABLES app.big WRITE;"; for _ in $(seq 600); do %s && break; sleep 0.1; done
		client -e "%s"
		} | client & ha cutover%s`, comparing,
		mysqltest.ForVersion(l.version, "CHANGE REPLICATION SOURCE TO SOURCE_HOST='"+l.base+"1', SOURCE_USER='nobody'; START REPLICA IO_THREAD"), account))
	if err == nil || !strings.Contains(meanwhile, "the source is itself a replica of") {
		t.Fatalf("a cutover from a source that has changed since the first check: %v: %s", err, meanwhile)
	}
	sql(1, "STOP REPLICA; RESET REPLICA ALL")

	at := time.Now()
	cutover := steps["When `ha status` is `ok`, on any of the hosts"]
	l.on(3, cutover)
	l.until("the cluster has a primary", l.well(2, "primary db2"))
	waited("the cutover", at)
	eventsRunOn(2)
	if got := sql(2, "SHOW GLOBAL STATUS LIKE 'Rpl_semi_sync_source_no_tx'"); !strings.HasSuffix(got, "\t0") {
		t.Errorf("commits were not acknowledged after the cutover: %s", got)
	}

	at = time.Now()
	l.on(2, "ha cutover --back --user admin --password-file /etc/ha/db1.password")
	l.until("the cluster follows again", l.well(2, "follows "+l.base+"1:3306"))
	waited("the way back", at)
	eventsRunOn(1)

	at = time.Now()
	l.on(3, "systemctl disable --now ha")
	l.undo(3)
	var out string
	defer func() {
		if t.Failed() {
			t.Logf("db3 as before:\n%s", out)
		}
	}()
	l.until("db3 replicates as before", func() bool {
		out, _ = l.try(3, mysqltest.ForVersion(l.version, `client --vertical -e "SHOW REPLICA STATUS; SELECT @@super_read_only AS closed"`))
		return strings.Contains(out, "_Host: "+l.base+"1\n") && strings.Count(out, "_Running: Yes") == 2 && strings.Contains(out, "closed: 1")
	})
	l.on(3, steps["Then the same on db3"])
	l.until("it follows again", l.well(3, "db3   replica"))
	l.on(2, "ha cutover --skip-verify"+account)
	l.until("the cluster has a primary again", l.well(2, "primary db2"))
	l.on(1, steps["On db1"])
	l.until("all acknowledge", l.well(1, "set db1 db3"))
	waited("all the rest", at)

	acks := writers.Stop()
	verdict, err := load.Check(t.Context(), servers, acks, -1, patience)
	l.must(err)
	if verdict.Lost() > 0 || len(verdict.Differs) > 0 {
		t.Errorf("rows were lost: %s", verdict)
	}
	if out = l.on(2, "ha rebuild status"); !strings.Contains(out, "no") {
		t.Errorf("data were copied: %s", out)
	}
	t.Log(verdict)

	persisted := "/var/lib/mysql/mysqld-auto.cnf.before-ha"
	writable, readOnly := "mv "+persisted+" /run/kept", "mv /run/kept "+persisted
	if onMariaDB { // it cannot persist a variable
		writable, readOnly = "true", "echo read_only=ON >>/etc/mysql/my.cnf"
	}
	l.refused(1, "systemctl disable --now ha; "+writable+"; ha takeover --back", "would take writes as a second primary")
	l.on(1, readOnly)
	l.undo(1)
	if out = sql(1, "SELECT @@super_read_only"); out != "1" {
		t.Errorf("the old primary takes writes beside the new one: %s", out)
	}
	if onMariaDB { // my.cnf does not name the relay log, and db1 had none before the takeover
		// The cluster locks the account of a member whose agent is gone.
		sql(1, "STOP SLAVE; CHANGE MASTER TO MASTER_USER='repl', MASTER_PASSWORD='repl'; START SLAVE")
		sql(2, "CREATE TABLE app.afterwards (id INT PRIMARY KEY)")
		l.until("db1 replicates without its agent", func() bool { return sql(1, "SHOW TABLES FROM app LIKE 'afterwards'") != "" })
	}
}
