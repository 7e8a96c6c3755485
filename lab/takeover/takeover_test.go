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

	halab "ha/lab"
	"ha/lab/load"
	"ha/lab/stage"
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

// myCnf is a typical my.cnf.
const myCnf = `# db%[1]d, since 2019
[client]
user = root
socket = /run/mysqld/mysqld.sock

[mysqld]
user = root
datadir = /var/lib/mysql
socket = /run/mysqld/mysqld.sock
pid-file = /run/mysqld/mysqld.pid
log-error = /var/log/mysql/error.log
bind-address = %[2]s
port = 3306
server-id = %[1]d
report-host = %[2]s
skip-name-resolve
mysqlx = OFF

# replication
log-bin = mysql-bin
binlog-format = ROW
binlog-row-image = FULL
binlog-expire-logs-seconds = 864000
max-binlog-size = 100M
gtid-mode = ON
enforce-gtid-consistency = ON
log-replica-updates = ON
relay-log = db%[1]d-relay
relay-log-recovery = ON
replica-parallel-workers = 4
replica-preserve-commit-order = ON
plugin-load-add = semisync_source.so
plugin-load-add = semisync_replica.so
loose-rpl-semi-sync-source-enabled = ON
loose-rpl-semi-sync-source-timeout = 10000
loose-rpl-semi-sync-replica-enabled = ON

# memory
innodb-buffer-pool-size = 64M
loose-innodb-redo-log-capacity = 64M
innodb-flush-log-at-trx-commit = 1
sync-binlog = 1
max-connections = 80
table-open-cache = 400
thread-cache-size = 16
sort-buffer-size = 512K
tmp-table-size = 16M
max-heap-table-size = 16M

# habits
character-set-server = utf8mb4
sql-mode = STRICT_TRANS_TABLES,NO_ENGINE_SUBSTITUTION
event-scheduler = OFF
long-query-time = 2
slow-query-log = OFF
max-allowed-packet = 32M
wait-timeout = 3600
`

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
	dir  string
	base string
	bin  string // directories of ha, mysqld and the stand-in
	pids [4]int // of the processes that keep the namespaces alive
}

func newLab(t *testing.T) *lab {
	if testing.Short() || os.Getenv("HA_MYSQLD") == "" {
		t.Skip("needs a mysqld: set HA_MYSQLD (make sets it), and no -short")
	}
	if out, err := exec.Command("unshare", "-m", "true").CombinedOutput(); err != nil {
		t.Skipf("needs mount namespaces (root): %s", out)
	}
	l := &lab{T: t, dir: t.TempDir(), base: "127.0.187."}
	tools := filepath.Join(l.dir, "bin")
	l.must(os.MkdirAll(tools, 0o755))
	l.must(stage.Build(t.Context(), filepath.Join(tools, "ha"), "ha"))
	l.must(os.WriteFile(filepath.Join(tools, "systemctl"), []byte(systemctl), 0o755)) //nolint:gosec // a program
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
	for name, text := range map[string]string{"etc-ha/ha.toml": toml, "etc-ha/secret": secret, "etc-ha/db1.password": "admin\n", "etc-mysql/my.cnf": fmt.Sprintf(myCnf, i, addr)} {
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

// servers sets up replication by hand, with data that take a while to copy.
func (l *lab) servers() {
	start := "mysqld --defaults-file=/etc/mysql/my.cnf --daemonize"
	l.on(1, "mysqld --defaults-file=/etc/mysql/my.cnf --initialize-insecure && "+start+` && mysql --defaults-file=/etc/mysql/my.cnf -e "
		SET GLOBAL rpl_semi_sync_source_enabled = OFF; -- until there are replicas
		CREATE USER repl@'%' IDENTIFIED BY 'repl'; GRANT REPLICATION SLAVE ON *.* TO repl@'%';
		CREATE USER admin@'%' IDENTIFIED BY 'admin'; GRANT ALL ON *.* TO admin@'%' WITH GRANT OPTION;
		CREATE DATABASE app; CREATE USER app@'%' IDENTIFIED BY 'app'; GRANT ALL ON app.* TO app@'%';
		CREATE TABLE app.big (id INT AUTO_INCREMENT PRIMARY KEY, v VARCHAR(4000));
		CREATE EVENT app.runs ON SCHEDULE EVERY 1 DAY DO DO 1; CREATE EVENT app.retired ON SCHEDULE EVERY 1 DAY DISABLE DO DO 1;
		USE app; INSERT INTO app.big (v) SELECT REPEAT(UUID(), 90) FROM information_schema.COLLATIONS LIMIT 250"`)
	more := ""
	for rows := 250; rows*3200 < *megabytes<<20; rows *= 2 {
		more += "INSERT INTO app.big (v) SELECT v FROM app.big; "
	}
	l.on(1, `mysql --defaults-file=/etc/mysql/my.cnf -e "`+more+`"`)
	l.on(1, "mysqladmin --defaults-file=/etc/mysql/my.cnf shutdown; while [ -e /run/mysqld/mysqld.pid ]; do sleep 0.1; done")
	for i := 2; i <= 3; i++ {
		from, to := filepath.Join(l.dir, "db1/lib/mysql"), filepath.Join(l.dir, fmt.Sprintf("db%d/lib/", i))
		if out, err := exec.Command("cp", "-a", from, to).CombinedOutput(); err != nil {
			l.Fatalf("%v: %s", err, out)
		}
		l.must(os.Remove(filepath.Join(to, "mysql/auto.cnf")))
	}
	l.on(1, start)
	for i := 2; i <= 3; i++ {
		l.on(i, start+fmt.Sprintf(` && mysql --defaults-file=/etc/mysql/my.cnf -e "CHANGE REPLICATION SOURCE TO SOURCE_HOST='%s1', SOURCE_USER='repl', SOURCE_PASSWORD='repl', SOURCE_AUTO_POSITION=1, GET_SOURCE_PUBLIC_KEY=1; START REPLICA; SET PERSIST super_read_only=ON"`, l.base))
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

	sql := func(i int, statements string) string {
		t.Helper()
		return strings.TrimSpace(l.on(i, `mysql --defaults-file=/etc/mysql/my.cnf -Ne "`+statements+`"`))
	}
	eventsRunOn := func(i int) {
		t.Helper()
		l.until("the events have their states", func() bool {
			return sql(i, "SELECT GROUP_CONCAT(EVENT_NAME, '=', STATUS ORDER BY EVENT_NAME) FROM information_schema.EVENTS") == "retired=DISABLED,runs=ENABLED"
		})
	}

	if out, err := l.try(3, "ha takeover --timeout 15s"); err == nil || !strings.Contains(out, "no cluster answers") {
		t.Fatalf("a takeover before there is a cluster to join: %v: %s", err, out)
	}
	sql(3, "DO 'it still runs'")

	sql(2, "SET GLOBAL max_connections = 77")
	l.on(2, steps["On db2"])
	if got := sql(2, "SELECT @@max_connections"); got != "77" {
		t.Errorf("max_connections is %s after the takeover", got)
	}
	l.on(3, steps["Then the same on db3"])
	l.until("both follow", l.well(3, "follows "+l.base+"1:3306", "db3   replica"))
	waited("the replicas", began)

	const account = " --user admin --password-file /etc/ha/db1.password"
	l.on(3, "ha verify --data --throttle 100%"+account)
	sql(1, "SET sql_log_bin = 0; CREATE TABLE app.forgotten (id INT PRIMARY KEY)")
	if out, err := l.try(3, "ha cutover"+account); err == nil || !strings.Contains(out, "table forgotten") {
		t.Fatalf("a cutover to a replica that lacks a table: %v: %s", err, out)
	}
	sql(1, "SET sql_log_bin = 0; DROP TABLE app.forgotten")

	sql(1, "SET GLOBAL table_encryption_privilege_check = ON")
	quick := "ha cutover --dry-run --skip-verify" + account
	if out, err := l.try(3, quick); err == nil || !strings.Contains(out, "--discard table_encryption_privilege_check") {
		t.Fatalf("a cutover that loses a setting: %v: %s", err, out)
	}
	l.on(3, quick+" --discard table-encryption-privilege-check | grep table_encryption_privilege_check")
	sql(1, "SET GLOBAL table_encryption_privilege_check = OFF")

	// A lock holds the comparison up, and meanwhile the source gets a channel to a server that is no member.
	const comparing = `mysql --defaults-file=/etc/mysql/my.cnf -Ne "SHOW PROCESSLIST" | grep -q '^[0-9]*.admin.*metadata lock'`
	meanwhile, err := l.try(1, fmt.Sprintf(`{ echo "LOCK TABLES app.big WRITE;"; for _ in $(seq 600); do %s && break; sleep 0.1; done
		mysql --defaults-file=/etc/mysql/my.cnf -e "CHANGE REPLICATION SOURCE TO SOURCE_HOST='%s1', SOURCE_USER='nobody'; START REPLICA IO_THREAD"
		} | mysql --defaults-file=/etc/mysql/my.cnf & ha cutover%s`, comparing, l.base, account))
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
	l.on(3, "systemctl disable --now ha && ha takeover --back | tee /dev/stderr | sed -n 's/^start mysqld as before: //p' >/run/again && sh /run/again")
	var out string
	defer func() {
		if t.Failed() {
			t.Logf("db3 as before:\n%s", out)
		}
	}()
	l.until("db3 replicates as before", func() bool {
		out, _ = l.try(3, `mysql --defaults-file=/etc/mysql/my.cnf --vertical -e "SHOW REPLICA STATUS; SELECT @@super_read_only AS closed"`)
		return strings.Contains(out, "Source_Host: "+l.base+"1\n") && strings.Count(out, "_Running: Yes") == 2 && strings.Contains(out, "closed: 1")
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
	out, err = l.try(1, "systemctl disable --now ha; mv "+persisted+" /run/kept; ha takeover --back")
	if err == nil || !strings.Contains(out, "would take writes as a second primary") {
		t.Errorf("a second server that takes writes was let go: %v: %s", err, out)
	}
	l.on(1, "mv /run/kept "+persisted+"; ha takeover --back | sed -n 's/^start mysqld as before: //p' >/run/again && sh /run/again")
	if out = l.on(1, `mysql --defaults-file=/etc/mysql/my.cnf -Ne "SELECT @@super_read_only"`); strings.TrimSpace(out) != "1" {
		t.Errorf("the old primary takes writes beside the new one: %s", out)
	}
}
