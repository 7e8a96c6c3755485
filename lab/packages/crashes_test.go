package packages_test

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"
)

const (
	// killAgents kills each agent one second after its start.
	killAgents = `systemd-run --unit=killer sh -c 'while sleep 1; do systemctl kill --kill-whom=main -s KILL ha; sleep 0.3; done'`
	// breakAgent makes every further start fail, and leaves the rest of the unit as it is.
	breakAgent = `mkdir -p /etc/systemd/system/ha.service.d; printf '[Service]\nExecStart=\nExecStart=/bin/false\n' >/etc/systemd/system/ha.service.d/broken.conf
		systemctl daemon-reload; systemctl kill --kill-whom=main -s KILL ha`
	repairAgent = "rm /etc/systemd/system/ha.service.d/broken.conf; systemctl daemon-reload; systemctl restart --no-block ha"
	longestGap  = `mysql -Ne 'SELECT CEILING(MAX(gap) / 1000) FROM (SELECT TIMESTAMPDIFF(MICROSECOND, at, IFNULL(LEAD(at) OVER (ORDER BY id), NOW(6))) gap FROM shop.t) gaps'`
)

func TestDatabaseOutlivesItsAgents(t *testing.T) {
	s := newSite(t)
	var all []*host
	setup := "ha setup"
	for n := 1; n <= 3; n++ {
		h := s.add(fmt.Sprint("db", n), n)
		h.Exec(installPackage)
		h.Exec(setup)
		all = append(all, h)
		setup = "ha setup --join " + all[0].Addr + " <<<" + all[0].Exec("cat /etc/ha/secret")
	}
	primary, status := all[0], (&week{site: s, db: all[1:]}).status
	primary.healthy()
	primary.Exec(`ha config set availability=strict; mysql -e "CREATE DATABASE shop; CREATE TABLE shop.t (id INT AUTO_INCREMENT PRIMARY KEY, at DATETIME(6));
		CREATE USER shop IDENTIFIED BY 'shop'; GRANT ALL ON shop.* TO shop"`)
	everywhere := func(command string) {
		for _, h := range all {
			h.Exec(command)
		}
	}
	servers := func() (pids []string) {
		for _, h := range all {
			_, pid := h.pids()
			pids = append(pids, pid)
		}
		return pids
	}
	agentsAcknowledge := func() {
		for _, h := range all[1:] {
			h.shows("OFF", `mysql -Ne "SHOW STATUS WHERE Variable_name IN ('Rpl_semi_sync_slave_status', 'Rpl_semi_sync_replica_status')" | cut -f2`)
		}
	}
	commitsWentOn := func(what string) {
		gap, err := strconv.Atoi(primary.Exec(longestGap))
		must(t, err)
		if t.Logf("%s: the longest pause so far is %d ms", what, gap); gap > 10_000 {
			t.Fatal("commits have waited for more than 10 s")
		}
	}
	before, client := servers(), all[1].writes(primary.Addr)

	agentsAcknowledge()
	everywhere(killAgents)
	time.Sleep(30 * time.Second)
	commitsWentOn("the agents crash after each start")
	everywhere("systemctl stop killer")
	primary.healthy()

	agentsAcknowledge()
	for _, h := range all[1:] { // so that all clients are waiting when the agents die
		h.Exec("systemctl kill --kill-whom=main -s STOP ha")
	}
	primary.Exec(`systemctl kill --kill-whom=main -s STOP ha; for n in 1 2 3 4; do systemd-run mysql -e 'INSERT INTO shop.t (at) VALUES (NOW(6))'; done`)
	everywhere(breakAgent)
	time.Sleep(15 * time.Second)
	commitsWentOn("the agents do not start")
	primary.says("is the primary, and replicas acknowledge its commits", "! ha status")
	client.stop()
	everywhere(repairAgent)
	primary.healthy()
	if after := servers(); !slices.Equal(after, before) {
		t.Errorf("a server was restarted: %v, then %v", before, after)
	}

	i := slices.IndexFunc(all, func(h *host) bool { return h.Name == status().Primary })
	rows, old := all[i].Exec("mysql -Ne 'SELECT COUNT(*) FROM shop.t'"), all[i]
	old.Exec("pkill -KILL -u mysql")
	old.until("another host is the primary", stepTimeout, func() bool { st := status(); return st.Primary != "" && st.Primary != old.Name })
	old.healthy()
	for _, h := range all {
		h.shows(rows, "mysql -Ne 'SELECT COUNT(*) FROM shop.t'")
	}
}
