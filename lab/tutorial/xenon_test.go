package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ha/lab/hosts/hoststest"
)

// TestLeaveXenon has three hosts that Xenon itself manages move over to ha as docs/start/xenon.md says,
// while a client writes through the virtual IP. It needs HA_XENON, a directory with the programs
// xenon and xenoncli (make build in a clone of radondb/xenon), and MySQL 8.0, the newest that Xenon
// knows (make deps-mysql MYSQL=8.0).
//
//ha:run mysql-8.0=manual
func TestLeaveXenon(t *testing.T) {
	xenon, mysqld := os.Getenv("HA_XENON"), filepath.Join(os.Getenv("HA_DEPS_DIR"), "mysql-8.0/bin/mysqld")
	if testing.Short() || xenon == "" {
		t.Skip("needs Xenon: set HA_XENON to the directory of its programs, and no -short")
	}
	if _, err := os.Stat(mysqld); err != nil {
		t.Skipf("needs MySQL 8.0: %v", err)
	}
	steps := stepsOf(t, page(t, "xenon.md", "Move a running cluster"))
	r := newReader(t, mysqld, 3)
	r.manageByXenon(xenon)
	r.on("db1", `mysql -uroot -proot -h127.0.0.1 -e "CREATE DATABASE shop; CREATE TABLE shop.orders (id INT AUTO_INCREMENT PRIMARY KEY); CREATE USER app IDENTIFIED BY 'app'; GRANT ALL ON shop.* TO app"`)
	for _, s := range tutorial(t) {
		if strings.HasPrefix(s.commands, "while ") {
			r.do(s)
		}
	}
	r.on("db1", "(umask 077; ha keygen > /etc/ha/secret)")
	r.hosts[0].CopyTo("/etc/ha/secret", r.hosts[1:]...)
	began := time.Now()
	for _, s := range steps {
		if s.commands == "" {
			r.sees("db2", s.says)
			continue
		}
		r.do(s)
	}
	r.sees("db2", []string{"ok"})
	n := r.rows.count()
	r.until("the numbers go on", func() (bool, string) { return r.rows.count() > n+5, "" })
	gap := r.rows.gap(began)
	t.Logf("the client waited %s", gap.Round(time.Millisecond))
	if gap > 2*noticed { // two commands are typed while the virtual IP moves
		t.Errorf("the client waited %s", gap)
	}
	r.compare(r.hosts[:3])
}

// tutorial is all steps of that page.
func tutorial(t *testing.T) (all []step) {
	sections, _ := read(t)
	for _, s := range sections {
		all = append(all, s.steps...)
	}
	return all
}

const (
	xenonFile = `{
	"server": { "endpoint": "%[1]s:8801" },
	"raft": {
		"meta-datadir": "/var/lib/xenon", "heartbeat-timeout": 1000, "election-timeout": 3000,
		"leader-start-command": "ip a a 10.0.0.100/32 dev eth0", "leader-stop-command": "ip a d 10.0.0.100/32 dev eth0"
	},
	"mysql": {
		"admin": "root", "passwd": "root", "host": "127.0.0.1", "port": 3306, "version": "mysql80", "basedir": "/opt", "defaults-file": "/etc/mysql/my.cnf",
		"master-sysvars": "sync_binlog=default;innodb_flush_log_at_trx_commit=default;max_connections=300",
		"slave-sysvars": "sync_binlog=1000;innodb_flush_log_at_trx_commit=2;max_connections=200"
	},
	"replication": { "user": "repl", "passwd": "repl" },
	"backup": { "ssh-host": "%[1]s", "ssh-user": "root", "ssh-passwd": "", "backupdir": "/var/lib/mysql", "xtrabackup-bindir": "/usr/bin" },
	"rpc": { "request-timeout": 500 },
	"log": { "level": "INFO" }
}
`
	xenonCnf = `[client]
socket = /run/mysqld/mysqld.sock
[mysqld]
user = mysql
datadir = /var/lib/mysql
socket = /run/mysqld/mysqld.sock
pid-file = /run/mysqld/mysqld.pid
log-error = /var/log/mysql/error.log
server-id = %d
log-bin = mysql-bin
gtid-mode = ON
enforce-gtid-consistency = ON
log-slave-updates = ON
default-authentication-plugin = mysql_native_password
plugin-load = "semisync_master.so;semisync_slave.so"
loose-rpl-semi-sync-master-enabled = OFF
loose-rpl-semi-sync-slave-enabled = ON
skip-slave-start
read-only = ON
mysqlx = OFF
`
)

// manageByXenon sets db1, db2 and db3 up as Xenon's own pages say, with db1 as the leader.
func (r *reader) manageByXenon(programs string) {
	r.Helper()
	for _, name := range []string{"xenon", "xenoncli"} {
		text, err := os.ReadFile(filepath.Join(programs, name))
		hoststest.Must(r.T, err)
		for _, h := range r.hosts {
			hoststest.Must(r.T, h.WriteFile(r.Context(), "/usr/local/bin/"+name, text, 0o755))
		}
	}
	var peers []string
	for i := range 3 {
		peers = append(peers, fmt.Sprintf("%s%d:8801", network, i+1))
	}
	for i, h := range r.hosts[:3] {
		r.on(h.Name, "mkdir -p /etc/xenon /etc/mysql /var/lib/xenon; install -d -o mysql /run/mysqld /var/log/mysql /var/lib/mysql\ncat >/etc/xenon/xenon.json <<'END'\n"+
			fmt.Sprintf(xenonFile, fmt.Sprint(network, i+1))+"END\ncat >/etc/mysql/my.cnf <<'END'\n"+fmt.Sprintf(xenonCnf, i+1)+"END\necho /etc/xenon/xenon.json >config.path\n"+
			`mysqld --defaults-file=/etc/mysql/my.cnf --initialize-insecure --skip-log-bin --init-file=/dev/null
			echo "SET sql_log_bin=0; ALTER USER root@localhost IDENTIFIED BY 'root'" >/run/first.sql; chmod 644 /run/first.sql
			mysqld --defaults-file=/etc/mysql/my.cnf --init-file=/run/first.sql --daemonize && mysqladmin -uroot -proot -h127.0.0.1 shutdown
			while [ -e /run/mysqld/mysqld.pid ]; do sleep 0.1; done
			setsid xenon -c /etc/xenon/xenon.json >/var/log/xenon.log 2>&1 </dev/null &`)
	}
	for _, h := range r.hosts[:3] {
		r.until("Xenon on "+h.Name, func() (bool, string) {
			out, err := h.Try("timeout 5 xenoncli cluster add " + strings.Join(peers, ","))
			return err == nil, out
		})
	}
	r.until("db1 leads and has the virtual IP", func() (bool, string) {
		out, _ := r.hosts[0].Try("timeout 5 xenoncli cluster status; ip -br address show eth0")
		if strings.Contains(out, "10.0.0.100") && strings.Count(out, "[true/true]") >= 2 && strings.Contains(out, "READWRITE") {
			return true, out
		}
		if strings.Contains(out, "LEADER") && !strings.Contains(out, "10.0.0.100") { // another one
			_, _ = r.hosts[0].Try("timeout 5 xenoncli raft trytoleader; sleep 4")
		}
		return false, out
	})
	r.on("db1", "xenoncli cluster status")
}
