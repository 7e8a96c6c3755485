package takeover_test

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"ha/lab/load"
	"ha/mysqlctl/mysqltest"
)

// Backups, an archive, maintenance, a router and the loss of a host meet a cluster that follows an external source.
//
//ha:run mysql=release suite=pairs HA_PAIRS=1
func TestPairTakeover(t *testing.T) {
	if os.Getenv("HA_PAIRS") == "" {
		t.Skip("run make suite NAME=pairs")
	}
	l := newLab(t)
	l.servers()
	var servers []load.Server
	for i := 1; i <= 3; i++ {
		servers = append(servers, load.Server{Name: fmt.Sprintf("db%d", i), DSN: fmt.Sprintf("app:app@lan(%s%d:3306)/app?timeout=1s", l.base, i)})
	}
	l.must(load.CreateTable(t.Context(), servers[:1]))
	writers, err := load.Roam(t.Context(), servers, 1, 50*time.Millisecond)
	l.must(err)
	defer writers.Stop()

	const (
		takeOver = "ha takeover --discard binary_logs && systemctl enable --now ha"
		cutOver  = "ha cutover --skip-verify --user admin --password-file /etc/ha/db1.password"
	)
	l.on(2, `mkdir /var/lib/logs /var/lib/backups; printf '[archive]\ndir = "/var/lib/logs"\n[backup]\nto = "/var/lib/backups"\nschedule = "@daily"\nverify = "never"\n' >>/etc/ha/ha.toml`)
	l.on(2, takeOver)
	l.on(3, takeOver)
	l.must(l.hosts[1].AddAddress("eth0", l.base+"4/24"))
	l.daemon(1, "ha agent --witness --name w --listen "+l.base+"4 --join "+l.base+"2 --secret-file /etc/ha/secret --data-dir /var/lib/witness --runtime-dir /run/witness")
	l.until("both follow", l.healthy(3, "follows ", "db3   replica", "witness"))
	l.until("the first backup", l.works(2, "ha backup list | grep -w whole"))

	t.Log("the archive advances before the cutover, and a table restore writes nothing")
	l.until("the archive has the present", l.works(2, "ha restore --rescue --dry-run --until "+l.moment()))
	l.refused(2, "ha restore --table app.load_rows --until "+l.moment(), "no server accepts writes")

	t.Log("the host that receives from the source and archives is lost")
	l.on(2, "kill -9 -- -$(cat /run/unit-ha.service) $(cat /run/mysqld/mysqld.pid)")
	l.until("db3 receives", l.works(3, "ha status | grep 'db3 *receiver'"))
	l.on(2, "systemctl enable --now ha")
	l.until("db2 is back", l.works(3, "ha status | grep 'db2 .* running .* s .* up'"))

	t.Log("the receiver is put under maintenance")
	for _, c := range []struct{ node, other string }{{"db2", "db3"}, {"db3", "db2"}} {
		l.on(3, "ha maintenance "+c.node+" on")
		l.until(c.other+" receives", l.works(3, "ha status | grep '"+c.other+" *receiver'"))
		l.on(3, "ha maintenance "+c.node+" off")
		l.until(c.node+" is back", l.healthy(3))
	}

	t.Log("a cutover to the donor of a running backup, with a router that was started before")
	l.on(3, "umask 077; ha router credential >/run/credential")
	l.daemon(3, "ha router --agent "+l.base+"2 --credential-file /run/credential --state-dir /var/lib/router --listen 127.0.0.1:6446")
	routed := "client -h 127.0.0.1 -P 6446 --protocol=tcp -uapp -papp -e 'INSERT INTO app.big (v) VALUES (1)'"
	l.on(2, "mkdir /var/lib/more; ha backup --from db2 --to /var/lib/more >/run/backup.out 2>&1 &\n"+
		"until grep -q ^copy /run/backup.out || ! kill -0 $!; do sleep 0.05; done; "+cutOver+" && wait $! || ! cat /run/backup.out")
	l.until("the cluster has a primary", l.healthy(2, "primary db2"))
	l.until("a write through the router", l.works(3, routed))

	t.Log("the backup from before the cutover is rolled forward across it")
	acknowledged := writers.Count()
	moment := l.moment()
	l.until("the archive has the present", l.works(2, "ha restore --rescue --dry-run --until "+moment))
	l.on(2, "ha restore --table app.load_rows --as restored --until "+moment)
	if got, _ := strconv.ParseInt(l.sql(2, "SELECT COUNT(*) FROM app.restored"), 10, 64); got < acknowledged {
		t.Errorf("%d of %d rows are restored", got, acknowledged)
	}
	verdict, err := load.Check(t.Context(), servers[1:], writers.Stop(), -1, stepTimeout)
	l.must(err)
	if t.Log(verdict); verdict.Lost() > 0 || len(verdict.Differs) > 0 {
		t.Fail()
	}
}

func (l *lab) moment() string { return mysqltest.Moment(l).UTC().Format(time.RFC3339Nano) }

// works returns a check that a command succeeds. It logs each new reason for a failure.
func (l *lab) works(i int, command string) func() bool {
	var last string
	return func() bool {
		out, err := l.try(i, command)
		if out = strings.TrimSpace(out); err != nil && out != last {
			l.Log(out)
		}
		last = out
		return err == nil
	}
}

// daemon runs a command in the background until the host stops.
func (l *lab) daemon(i int, command string) {
	l.Helper()
	l.on(i, command+" >>/var/log/ha.log 2>&1 &")
}
