package packages_test

import (
	"fmt"
	"regexp"
	"testing"

	"ha/lab/manual"
)

const installPackage = "dpkg -i /root/ha_*.deb"

// interruptAfter runs a command, kills it after it has run `systemctl verb`, and resets the host.
func (s *site) interruptAfter(h *host, verb, command string) *host {
	h.Write("/root/bin/systemctl", fmt.Sprintf("#!/bin/sh\n/bin/systemctl \"$@\" || exit\n[ $1 != %s ] || { sleep 2; kill -9 $PPID; }\n", verb))
	h.says("exit 137", "chmod +x /root/bin/systemctl; PATH=/root/bin:$PATH "+command+"; echo exit $?")
	return s.reset(h)
}

func TestSetupInterrupted(t *testing.T) {
	s := newSite(t)
	db1, db2, witness := s.add("db1", 1), s.add("db2", 2), s.add("witness", 3, noServer)
	for _, h := range []*host{db1, db2, witness} {
		h.Exec(installPackage)
	}
	db1 = s.interruptAfter(s.interruptAfter(db1, "disable", "ha setup"), "start", "ha setup")
	db1.says("ha setup --join 10.0.0.1", "ha setup")
	db1.Exec("mysql -e 'CREATE DATABASE shop'")
	join := "ha setup --join 10.0.0.1 <<<" + db1.Exec("cat /etc/ha/secret")

	db2.says("HA-WRONG-SECRET", "! ha keygen | ha setup --join 10.0.0.1 && test ! -e /etc/ha/secret")
	db2.says("Correct a mistake", "ha setup && ! "+join) // --join was forgotten
	correction, err := manual.Read("docs/start/install.md", "Correct a mistake")
	must(t, err)
	db2.Exec("set -e\n" + correction.Code("")[0])
	db2 = s.interruptAfter(db2, "start", join)
	db2.says("db2 is set up: replica", join)
	db2.shows("shop", `mysql -Ne "SHOW DATABASES LIKE 'shop'"`)

	witness = s.interruptAfter(witness, "enable", join+" --witness")
	witness.says("is set up: witness", join+" --witness")
	db1.healthy()
	for _, h := range []*host{db1, db2, witness} {
		h.says("nothing to change", "ha setup")
		h.passesDoctor()
	}
}

func TestSetupWithData(t *testing.T) {
	h := newSite(t).add("db1", 1)
	h.Exec(installPackage + "; mysql -e 'CREATE DATABASE shop; CREATE TABLE shop.t (id INT PRIMARY KEY); INSERT INTO shop.t VALUES (42)'")
	_, before := h.pids()
	h.says("ha setup --yes", "echo yes | ha setup; test $? = 3")
	h.says("second cluster", "! ha setup --join 10.0.0.1:1 && ! ha takeover && rm /etc/ha/ha.toml.join")
	if agent, mysqld := h.pids(); agent != "0" || mysqld != before {
		t.Fatalf("agent %s, mysqld %s instead of %s", agent, mysqld, before)
	}
	h.says("db1 is set up: primary", "ha takeover && ha setup")
	h.says("42", "mysql -Ne 'SELECT id FROM shop.t'")
}

// awaitThenKill runs a command, and kills it as soon as a file exists.
func awaitThenKill(command, file string) string {
	return command + " & timeout 100 sh -c 'until [ -e " + file + " ]; do sleep 0.02; done' && kill -9 $!"
}

// Each run is killed at a later step than the one before, and the host loses power.
func TestSetupAdoptionInterrupted(t *testing.T) {
	for _, command := range []string{"ha setup --yes", "ha takeover"} {
		t.Run(command, func(t *testing.T) {
			s := newSite(t)
			h := s.add("db1", 1)
			h.Exec(installPackage + "; " + createOrders + "; ha setup; test $? = 3")
			h.Exec(awaitThenKill(command, "/var/lib/mysql.check/ibdata1"))
			h = s.interruptAfter(h, "disable", command)
			if command == "ha takeover" {
				h.Exec(awaitThenKill(command, "/var/lib/ha/raft.db"))
				h.Exec(awaitThenKill(command, "/run/mysqld/mysqld.sock"))
				h.says("done", command)
			} else {
				h = s.interruptAfter(h, "enable", command)
			}
			h.says("db1 is set up: primary", "ha setup")
			h.says("31", "mysql -Ne 'INSERT INTO shop.orders VALUES (2, 1); "+sumOfOrders+"'")
			h.says("nothing to change", "test ! -e /var/lib/mysql.check && ha setup")
		})
	}
}

func TestSetupGoesBackAfterAFailure(t *testing.T) {
	const dropIn = "/etc/systemd/system/ha.service.d/broken.conf"
	h := newSite(t).add("db1", 1)
	h.Exec(installPackage + "; " + createOrders)
	h.Exec("mysql -e 'SET GLOBAL wait_timeout = 99, GLOBAL read_only = ON'")
	h.Write(dropIn, "[Service]\nReadOnlyPaths=/var/lib/mysql\n")
	h.says("mysqld runs as before", "! ha setup --yes")
	h.says("closed", `mysql -Ne "SELECT IF(@@read_only IN ('1', 'ON'), 'closed', 'open'); SET GLOBAL read_only = OFF"`)
	h.says("31", "systemctl is-enabled mysql && ! systemctl is-enabled ha && mysql -Ne 'INSERT INTO shop.orders VALUES (2, 1); "+sumOfOrders+"'")
	h.says("db1 is set up: primary", "rm "+dropIn+" && ha setup --yes")
	h.says("31", "mysql -Ne '"+sumOfOrders+"'")
	h.says("99", "mysql -Ne 'SELECT @@global.wait_timeout'")

	_, before := h.pids()
	for _, verb := range []string{"stop", "restart", "start"} {
		h.says("refuse", "! systemctl "+verb+" mysql")
	}
	h.says("ha mysqld stop", "! systemctl status mysql")
	if _, now := h.pids(); now != before {
		t.Errorf("mysqld was %s, and is %s", before, now)
	}
}

func TestSetupMovesRouter(t *testing.T) {
	s := newSite(t)
	db1, db2, app := s.add("db1", 1), s.add("db2", 2), s.add("app", 100, noServer)
	app.Exec(installPackage)
	join := func(h *host) string {
		h.Exec(installPackage + `; ha setup; mysql -e "CREATE USER app IDENTIFIED BY 'password'"`)
		return "ha setup --router --join " + h.Addr + " <<<" + h.Exec("ha router credential")
	}
	first, second := join(db1), join(db2)
	app.Exec(first)
	app.shows("db1", throughRouter("SELECT @@hostname"))
	advice := regexp.MustCompile(`To move it: (.*)\. Then`).FindStringSubmatch(app.Exec("! " + second))
	if advice == nil {
		t.Fatal("no advice on moving the router")
	}
	db1.Exec("systemctl stop ha")
	app.says("would not use cluster", "! "+second)
	app.Exec(advice[1] + "; " + second)
	app.shows("db2", throughRouter("SELECT @@hostname"))

	db2.Exec("ha step-down --stop-mysqld; ip address del 10.0.0.2/24 dev eth0; ip address add 10.0.0.22/24 dev eth0; ha setup --listen 10.0.0.22")
	app.says("add 10.0.0.22", "ha setup --router --join 10.0.0.22")
	app.shows("db2", throughRouter("SELECT @@hostname"))
	app.says("nothing to change", "ha setup --router --join 10.0.0.22")
}
