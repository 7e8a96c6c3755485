package acks

import (
	"syscall"
	"testing"
	"time"

	"ha/internal/polltest"
	"ha/mysqlctl/mysqltest"
)

//ha:run mysql=test mariadb=ci mysql-9=release
func TestLogWaitsForMysqldWithMyISAMRows(t *testing.T) {
	r := newRig(t)
	r.follow()
	r.eventuallyBy("agent")
	logged := func() bool { has, _ := r.own.Position(); return has.Contains(r.a.MustStatus().Executed) }
	r.b.Signal(syscall.SIGSTOP)
	defer r.b.Signal(syscall.SIGCONT)
	r.a.Exec("CREATE TABLE app.m (i INT) ENGINE=MyISAM")
	must(t, r.a.Insert(mysqltest.Ctx(t, time.Minute), "InnoDB"))
	polltest.Eventually(t, 5*time.Second, "the log has the DDL and the InnoDB row", logged)
	r.a.Exec("INSERT INTO app.m VALUES (1)")
	if time.Sleep(time.Second); logged() {
		t.Error("the log has a MyISAM row that mysqld has not received")
	}
	r.b.Signal(syscall.SIGCONT)
	polltest.Eventually(t, 10*time.Second, "the log has the MyISAM row", logged)
}
