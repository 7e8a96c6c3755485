// Package takeover_test runs the commands of docs/start/migrate.md: three manually configured
// servers become a cluster under load, and the migration is then rolled back. Start with TestTakeover.
package takeover_test

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	driver "github.com/go-sql-driver/mysql"
	"golang.org/x/sys/unix"

	"ha/internal/polltest"
	"ha/lab/hosts"
	"ha/lab/hosts/hoststest"
	"ha/lab/load"
	"ha/lab/manual"
	"ha/lab/stage"
	"ha/mysqlctl/mysqltest"
)

const (
	stepTimeout = 2 * time.Minute
	// longest is how long writers may wait.
	longest = time.Second
)

var megabytes = flag.Int("data", 30, "how many MB of data the servers begin with")

type lab struct {
	*testing.T
	product
	version string
	base    string
	hosts   [4]*hoststest.Host // by number, from 1
}

func newLab(t *testing.T) *lab {
	if testing.Short() || os.Getenv("HA_MYSQLD") == "" {
		t.Skip("needs a mysqld: set HA_MYSQLD (make sets it), and no -short")
	}
	n := hoststest.NewNetwork(t)
	l := &lab{T: t, base: "10.0.0.", product: mysql, version: mysqltest.Version(t, mysqltest.Mysqld(t))}
	if mysqltest.IsMariaDB(l.version) {
		l.product = mariaDB
	}
	ha := filepath.Join(t.TempDir(), "ha")
	l.must(stage.Build(t.Context(), ha, "ha"))
	secret, err := exec.Command(ha, "keygen").Output()
	l.must(err)
	for i := 1; i <= 3; i++ {
		l.boot(n, i, ha, string(secret))
	}
	driver.RegisterDialContext("lan", hoststest.Connect(t, n, "app", l.base+"200").Dial)
	t.Cleanup(func() { driver.DeregisterDialContext("lan") })
	hoststest.Watch(t, l.hosts[1:]...)
	return l
}

func (l *lab) must(err error) {
	l.Helper()
	if err != nil {
		l.Fatal(err)
	}
}

// ownDisk returns a directory in memory for a host's files. On a shared disk, the primary's commits would wait for
// whatever else the machine writes, and that would count as a pause of the writers.
func (l *lab) ownDisk() string {
	dir := l.TempDir()
	l.must(unix.Mount("tmpfs", dir, "tmpfs", 0, ""))
	l.Cleanup(func() { l.must(unix.Unmount(dir, unix.MNT_DETACH)) })
	return dir
}

// boot starts a host with its programs and configuration files.
func (l *lab) boot(n *hosts.Network, i int, ha, secret string) {
	addr := l.base + fmt.Sprint(i)
	h := hoststest.Boot(l.T, n, hosts.Config{
		Name: fmt.Sprint("db", i), Addr: addr, Dir: l.ownDisk(), Mysqld: os.Getenv("HA_MYSQLD"), Setup: "mkdir run/mysqld var/log/mysql",
		Files: map[string]string{"/usr/local/bin/ha": ha, "/etc/systemd/system/ha.service": manual.Path("deploy/systemd/ha.service")},
	}, stepTimeout)
	l.hosts[i] = h
	l.must(h.WriteFile(l.Context(), "/usr/local/bin/client", []byte("#!/bin/sh\nexec "+l.client+` --defaults-file=/etc/mysql/my.cnf "$@"`), 0o755))
	toml := fmt.Sprintf("name = \"db%d\"\nlisten = \"%s\"\nsecret_file = \"/etc/ha/secret\"\n", i, addr)
	if i != 2 {
		toml += fmt.Sprintf("join = [\"%s2\"]\n", l.base)
	}
	toml += "\n[mysql]\ndata_dir = \"/var/lib/mysql\"\ndefaults_file = \"/etc/mysql/my.cnf\"\n"
	h.Write("/etc/ha/ha.toml", toml)
	h.Write("/etc/ha/secret", secret)
	h.Write("/etc/ha/db1.password", "admin\n")
	h.Write("/etc/mysql/my.cnf", fmt.Sprintf(l.myCnf, i, addr)+l.moreCnf[i])
}

func (l *lab) try(i int, commands string) (string, error) { return l.hosts[i].Try(commands) }

// on runs commands on a host.
func (l *lab) on(i int, commands string) string {
	l.Helper()
	return l.hosts[i].Exec(commands)
}

func (l *lab) until(what string, ok func() bool) {
	l.Helper()
	polltest.Eventually(l.T, stepTimeout, what, ok)
}

// healthy returns a check that `ha status` exits with 0 and prints all the words.
func (l *lab) healthy(i int, words ...string) func() bool {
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
	page, err := manual.Read("docs/start/migrate.md", "")
	l.must(err)
	out := map[string]string{}
	blocks, _ := page.Blocks()
	for _, b := range blocks {
		intro := b.Intro()
		out[strings.TrimSuffix(intro[strings.LastIndex(intro, "\n")+1:], ":")] = b.Code
	}
	return out
}

// startBy runs a command that starts a server, and waits until the server answers.
func (l *lab) startBy(i int, command string) {
	l.Helper()
	l.on(i, "setsid -f "+command+" >/dev/null 2>&1; until client -e 'DO 1' 2>/dev/null; do sleep 0.1; done")
}

// undo rolls a host's takeover back, and starts the server with the command that ha prints.
func (l *lab) undo(i int) {
	l.Helper()
	l.on(i, "set -o pipefail; ha takeover --back | tee /dev/stderr | sed -n 's/^start mysqld as before: //p' >/run/again")
	l.startBy(i, "sh /run/again")
}

// sql runs statements that are written for MySQL.
func (l *lab) sql(i int, statements string) string {
	l.Helper()
	return l.on(i, `client -Ne "`+mysqltest.ForVersion(l.version, statements)+`"`)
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
		from, to := l.hosts[1].Stored("/var/lib/mysql"), l.hosts[i].Stored("/var/lib")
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

//ha:run mysql=long mariadb=ci mysql-8.0=long mysql-9=release
func TestTakeover(t *testing.T) {
	l := newLab(t)
	l.servers()
	var servers []load.Server
	for i := 1; i <= 3; i++ {
		servers = append(servers, load.Server{Name: fmt.Sprintf("db%d", i), DSN: fmt.Sprintf("app:app@lan(%s%d:3306)/app?timeout=1s", l.base, i)})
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
	l.until("both follow", l.healthy(3, "follows "+l.base+"1:3306", "db3   replica"))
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
		mysqltest.ForVersion(l.version, "CHANGE REPLICATION SOURCE TO SOURCE_HOST='"+l.base+"1', SOURCE_USER='unknown'; START REPLICA IO_THREAD"), account))
	if err == nil || !strings.Contains(meanwhile, "the source is itself a replica of") {
		t.Fatalf("a cutover from a source that has changed since the first check: %v: %s", err, meanwhile)
	}
	sql(1, "STOP REPLICA; RESET REPLICA ALL")

	at := time.Now()
	cutover := steps["When `ha status` is `ok`, on any of the hosts"]
	l.on(3, cutover)
	l.until("the cluster has a primary", l.healthy(2, "primary db2"))
	waited("the cutover", at)
	eventsRunOn(2)
	if got := sql(2, "SHOW GLOBAL STATUS LIKE 'Rpl_semi_sync_source_no_tx'"); !strings.HasSuffix(got, "\t0") {
		t.Errorf("commits were not acknowledged after the cutover: %s", got)
	}

	at = time.Now()
	l.on(2, "ha cutover --back --user admin --password-file /etc/ha/db1.password")
	l.until("the cluster follows again", l.healthy(2, "follows "+l.base+"1:3306"))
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
	l.until("it follows again", l.healthy(3, "db3   replica"))
	l.on(2, "ha cutover --skip-verify"+account)
	l.until("the cluster has a primary again", l.healthy(2, "primary db2"))
	l.on(1, steps["On db1"])
	l.until("all acknowledge", l.healthy(1, "set db1 db3"))
	waited("all the rest", at)

	acks := writers.Stop()
	verdict, err := load.Check(t.Context(), servers, acks, -1, stepTimeout)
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
