// Package uninstall_test runs `ha uninstall` under load on hosts with systemd and a server package, cuts their power
// in the middle of it, and takes the servers over again.
// It needs `make build`, and -root with a directory from `scripts/deps.sh systemd`.
package uninstall_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ha/internal/polltest"
)

//ha:package mysql=release alone needs=systemd -root=$DEPS/systemd/root
//ha:package mariadb=release alone needs=systemd,mariadb -root=$DEPS/systemd-mariadb/root

const schema = `CREATE DATABASE shop; CREATE TABLE shop.t (id INT PRIMARY KEY);
	CREATE TABLE shop.tick (id INT AUTO_INCREMENT PRIMARY KEY, server BIGINT);
	CREATE EVENT shop.tick ON SCHEDULE EVERY 1 SECOND DO INSERT INTO shop.tick (server) VALUES (@@server_id);
	CREATE USER shop IDENTIFIED BY 'shop'; GRANT ALL ON shop.* TO shop`

func TestUninstall(t *testing.T) {
	all := bootHosts(t, "db1", "db2", "db3", "w")
	db1, db2, db3, w, servers := all[0], all[1], all[2], all[3], all[:3]
	db1.Exec("sed -i /event_scheduler/d /etc/mysql/conf.d/test.cnf") // it gets SET GLOBAL instead
	db3.Exec(`umask 022; printf '[mysqld]\nread_only=OFF\n' >$(awk '/^!includedir/ {d=$2} END {print d}' /etc/mysql/my.cnf)/zzz.cnf`)
	db1.Exec("mkdir -p /etc/ha; umask 077; ha keygen >/etc/ha/secret")
	db1.CopyTo("/etc/ha/secret", db2.Host, db3.Host, w.Host)
	for _, h := range []*host{db2, db1, db3, w} {
		h.configure(db2)
		h.Exec("chmod 600 /etc/ha/secret; systemctl enable --now ha ha-step-down")
	}
	db1.await("ha status")
	for _, h := range servers { // an uninstall keeps the data that a copy has replaced, which go once the copy is verified
		h.await("! test -e /var/lib/mysql.old")
	}
	db2.sql(schema)
	db1.Exec("ha config set mysql.options.max_connections=77")
	db1.await("ha switchover --to db1") // the event was enabled on db2
	db1.await("ha status")
	db3.Exec("mkdir -p /var/lib/ha/backups /var/lib/ha/log/put-aside; touch /var/lib/ha/{backups,log/put-aside}/kept")
	db1.sql("SET GLOBAL event_scheduler = ON")
	stopLoad := startLoad(t, servers)

	db1.says("the primary leaves last", "! ha uninstall --yes")
	db1.says("Point the applications at 10.0.0.1:3306", "ha uninstall --dry-run")
	db3.says("not confirmed", "! ha uninstall </dev/null")
	db3.Exec("ha uninstall --dry-run && ha status && ! test -e /var/lib/ha/uninstall.json")
	db3.Exec("echo back_log=33 >>/etc/mysql/conf.d/test.cnf")
	db3.says("ha mysqld restart --pending", "! ha uninstall --yes")
	db3.Exec("sed -i /back_log/d /etc/mysql/conf.d/test.cnf")
	db3.overrideCommand("/opt/mysqld")
	db3.says("would open the data with /opt/mysqld", "! ha uninstall --yes")
	db3.Exec(restoreCommand)
	w.Exec("ha uninstall --yes")
	db3.Exec("echo yes | ha uninstall")
	db3.sql("STOP REPLICA")
	db1.await("ha uninstall --dry-run | grep 'accounts: repl_'")
	db3.sql(db1.Exec("ha uninstall --dry-run | grep _HOST="))
	db1.await("ha uninstall --dry-run >/run/plan && ! grep warning: /run/plan")
	for _, h := range []*host{db2, db1} {
		if *powerLoss {
			for _, after := range []string{"stop ha.service", "disable --now ha.service", "start m"} {
				h.losePowerAfter(after)
				db1.awaitRows("t")
			}
		}
		h.await("ha uninstall --dry-run") // a rebooted agent may still be starting
		h.Exec("ha uninstall --yes")
	}
	db1.Exec("! grep -r --include=zz-replication.cnf read-only /etc/mysql")
	db3.reboot()
	for _, h := range servers {
		h.awaitRows("t")
		h.awaitRows("tick")
	}
	acknowledged := stopLoad()
	db1.sql("SET GLOBAL event_scheduler = OFF")
	for _, h := range servers {
		h.checkData(db1, acknowledged)
		h.says(fmt.Sprintf("77\t1234\t%d\t0\t0", map[bool]int{true: 1}[h != db1]), query(`SELECT @@max_connections, @@wait_timeout, @@read_only + 0,
			(SELECT COUNT(*) FROM mysql.user WHERE User LIKE 'ha%'), (SELECT COUNT(*) FROM information_schema.SCHEMATA WHERE SCHEMA_NAME = 'ha')`))
	}
	db3.Exec("rm /var/lib/ha/{backups,log/put-aside}/kept")
	for _, h := range all {
		h.says("already uninstalled", "ha uninstall")
		h.Exec("! systemctl is-active ha ha-step-down && ! systemctl is-enabled ha ha-step-down")
		if left := h.Exec(`find /var/lib /run ! -type d \( -path '*/ha/*' -o -name 'ha.*' -o -name '.ha*' \)`); left != "" {
			t.Errorf("%s still has:\n%s", h.Name, left)
		}
	}

	db1.sql("SET GLOBAL event_scheduler = ON; CREATE USER admin IDENTIFIED BY 'admin'; GRANT ALL ON *.* TO admin WITH GRANT OPTION")
	for _, h := range []*host{db2, db3, db1} {
		if h == db1 {
			db2.Exec("umask 077; echo admin >/root/password")
			db2.await("ha cutover --user admin --password-file /root/password")
		}
		h.configure(db2)
		h.Exec("ha takeover && systemctl enable --now ha ha-step-down")
	}
	db1.await("ha status")
	db1.awaitRows("tick")
	db1.Exec("ha verify --data")
}

// checkData checks that the host has the primary's rows, and among them all acknowledged ones.
func (h *host) checkData(primary *host, acknowledged []string) {
	h.Helper()
	const sums = "CHECKSUM TABLE shop.t, shop.tick"
	polltest.Eventually(h.T, time.Minute, h.Name+" equals the primary", func() bool { return h.sql(sums) == primary.sql(sums) })
	h.says("missing 0", query(fmt.Sprintf("SELECT CONCAT('missing ', %d - COUNT(*)) FROM shop.t WHERE id IN (%s)", len(acknowledged), strings.Join(acknowledged, ","))))
}
