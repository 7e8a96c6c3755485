package container

import (
	"strings"
	"testing"
)

const (
	// restricted are the arguments of docker run for a node that is a cluster of its own.
	restricted = " --read-only --read-only-tmpfs=false --cap-drop ALL --network none -e HA_CFG_LISTEN=127.0.0.1 -v one:/var/lib/mysql "
	tmpfs      = " --tmpfs /tmp:mode=1777 --tmpfs /run/mysqld:mode=1777 "
	first      = ` -e MARIADB_DATABASE=my_app -e MYSQL_USER=me -e "MYSQL_PASSWORD=it's" -e MYSQL_ROOT_PASSWORD=secret `
	asUser     = `docker exec one mysql -u me "-pit's" my_app -Ne `
	asRoot     = `docker exec one mysql -u root -psecret -Ne `
)

func TestProcess(t *testing.T) {
	s := newShell(t)
	t.Log("a user without a name, killed while the data directory is initialized")
	s.giveVolume("12345")
	s.run("docker run -d --name one --user 12345:12345 --passwd=false -v sockets:/run/mysqld --tmpfs /tmp:mode=1777" + restricted + first + "localhost/ha")
	s.run(`data=$(docker volume inspect -f '{{.Mountpoint}}' one)/data pid=$(docker inspect -f '{{.State.Pid}}' one)
		until [ -e $data/ibdata1 ]; do test -e /proc/$pid; sleep 0.02; done
		test $pid != 0; kill -9 $pid; docker wait one; test -e $data/.ha_initializing; docker start one`)
	s.await("docker logs one 2>&1 | grep 'created the first database'")
	s.run(asUser + "'CREATE TABLE t (id INT PRIMARY KEY)'")
	s.refused(asUser+"'CREATE DATABASE myXapp'", "Access denied")

	t.Log("orphans are reaped")
	orphan := s.run(`docker exec one sh -c 'sleep 0.5 >/dev/null 2>&1 & echo $!'`)
	s.await("docker exec one test ! -e /proc/" + orphan)

	t.Log("an unfinished first start is completed after a crash that leaves the socket and pid file behind")
	s.run(asRoot + "'DELETE FROM ha.first_start; DROP USER me'; docker kill one; docker wait one; docker start one")
	s.await(asRoot + "'SELECT * FROM ha.first_start' | grep 1")
	s.run(asUser + "'SELECT * FROM t'")

	t.Log("a finished first start is not repeated")
	s.run(asRoot + "'DROP USER me'")
	s.restartUnchanged()
	s.run("docker rm -f -t 0 one; docker volume rm one")

	t.Log("root without capabilities under --init; existing data are left alone")
	s.giveVolume("0")
	s.run("docker run -d --name one --init --user 0" + restricted + tmpfs + first + "localhost/ha")
	s.await("docker logs one 2>&1 | grep 'created the first database'")
	s.run(asRoot + "'DROP USER me; DROP TABLE ha.first_start'")
	s.restartUnchanged()
	s.run("docker rm -f -t 0 one; docker volume rm one")

	t.Log("mistakes are reported")
	s.refused("docker run --rm"+restricted+"localhost/ha", "cannot write to /run/mysqld")
	s.refused("docker run --rm -e MYSQL_RANDOM_ROOT_PASSWORD=1"+restricted+tmpfs+"localhost/ha", "exit status 2")
	s.run("touch $(docker volume inspect -f '{{.Mountpoint}}' one)/ibdata1")
	s.refused("docker run --rm"+restricted+tmpfs+"localhost/ha", "holds the data of a server")
}

func (s shell) giveVolume(uid string) {
	s.Helper()
	s.run(strings.NewReplacer("ha_db1", "one", "12345", uid).Replace(s.guide("Users and privileges")))
}

// restartUnchanged checks that the node stops cleanly, and does not create the dropped account again.
func (s shell) restartUnchanged() {
	s.Helper()
	before := s.recoveries("one")
	s.run("docker stop -t 60 one; test $(docker wait one) = 0; docker start one")
	s.await("docker logs one 2>&1 | grep 'the cluster is not new'")
	s.run(asRoot + `"SELECT COUNT(*) FROM mysql.user WHERE user = 'me'" | grep -x 0`) // 8.4 rejects unknown users with varying errors
	if s.recoveries("one") != before {
		s.Fatal("a normal stop caused a crash recovery")
	}
}

func (s shell) refused(script, message string) {
	s.Helper()
	if _, err := s.try(script); err == nil || !strings.Contains(err.Error(), message) {
		s.Fatalf("want %q from %s, got %v", message, script, err)
	}
}
