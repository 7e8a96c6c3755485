package e2e

import (
	"fmt"
	"testing"
	"time"

	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/raftfsm"
)

//ha:file mysql=release suite=pairs HA_PAIRS=1

// Encrypted incremental backups and an encrypted archive meet changes of the cluster.
func TestPairBackups(t *testing.T) {
	pairs(t)
	a := newArchiving(t, "", sandbox.Options{Base: "127.0.173.0"})
	a.startArchive(a.encryption())
	a.succeeds("backup", "--from", "n2")

	a.pair("usual donor under maintenance", func(a archiving) {
		a.ha("maintenance", "n2", "on")
		defer a.ha("maintenance", "n2", "off")
		a.prints(a.succeeds("backup", "--incremental"), "backup of n3")
	})
	a.pair("failover during the copy", func(a archiving) {
		a.noLeftover()
		var all []*started // one of the two donors is promoted
		for _, to := range [][2]string{{"n2", a.TempDir()}, {"n3", a.backupDir}} {
			all = append(all, a.command("backup", "--incremental", "--from", to[0], "--to", to[1]))
		}
		for _, c := range all {
			a.prints(c, "\ncopy")
		}
		a.loseHost("n1")
		a.start("n1")
		for _, c := range all {
			a.exits(c, coded.ExitOK)
		}
		a.restoresPresent()
	})
	a.pair("rolling restart during a backup", func(a archiving) {
		a.noLeftover()
		backup := a.prints(a.command("backup", "--incremental", "--from", "n2", "--throttle", "1MB"), "\ncopy")
		a.succeeds("mysqld", "restart", "--all")
		a.exits(backup, coded.ExitOK)
		a.restoresPresent()
	})
	a.pair("archiving host replaced", func(a archiving) {
		a.kill(a.archiver, sandbox.KillHost)
		a.forget(a.archiver) // with the spool
		a.grow(20)
		a.start(a.archiver)
		a.healthy()
		a.restoresPresent()
	})
	a.pair("archive of a delayed follower that is rebuilt", func(a archiving) {
		a.editConfig(a.archiver, "", "role = \"follower\"\ndelay = \"20s\"\n")
		a.configured(a.archiver, "")
		a.eventually(time.Minute, "the delay", func() (bool, string) {
			const count = "SELECT COUNT(*) FROM app.load_rows"
			time.Sleep(time.Second)
			return a.number("n1", count) > a.number(a.archiver, count)+50, ""
		})
		a.succeeds("rebuild", "--node", a.archiver, "--from", "best")
		a.restoresPresent()
	})
	a.noLeftover()
	a.check()
}

// The last rows of a lost primary are only in the log of an agent or a witness, and must reach the archive from there.
func TestPairBackupsWithAgentLogs(t *testing.T) {
	pairs(t)
	a := newArchiving(t, "", sandbox.Options{Base: "127.0.174.0", Nodes: 2, Witnesses: 1, KeepLog: true})
	a.must(a.Set(t.Context(), "acks_by="+string(raftfsm.AcksByAgent)))
	a.makePrimary("n1")
	a.startArchive("")
	a.configured(a.Nodes[2].Name, fmt.Sprintf("[backup]\nschedule = \"@daily\"\nto = %q", a.backupDir))
	a.eventually(copyTimeout, "the witness takes a backup", func() (bool, string) {
		time.Sleep(time.Second)
		return len(a.whole(a.backupDir)) > 0, fmt.Sprint(a.status().Issues)
	})

	for _, c := range []struct{ name, victim string }{{"agent has the last rows", sandbox.KillMysqld}, {"witness has the last rows", sandbox.KillHost}} {
		a.pair(c.name, func(a archiving) {
			if c.victim == sandbox.KillHost {
				a.kill(a.archiver, c.victim)
			} else {
				a.frozen(a.archiver, c.victim)
			}
			a.grow(20)
			at := time.Now()
			a.kill("n1", sandbox.KillHost)
			if c.victim == sandbox.KillMysqld {
				a.kill(a.archiver, c.victim)
			}
			a.start(a.archiver)
			a.takenOver("n1", at, 2*time.Minute)
			a.start("n1")
			a.restoresPresent()
		})
	}
	a.check()
}
