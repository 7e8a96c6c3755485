package plan_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/backup/archive"
	"ha/backup/plan"
	"ha/internal/coded"
	"ha/internal/history"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

func minute(n int) time.Time { return epoch.Add(time.Duration(n) * time.Minute) }

func upTo(n int) gtid.Set { return gtid.DomainGTID{ServerID: 1, Number: uint64(n)}.Through() }

func backupAt(cluster string, n int) plan.Backup {
	at := minute(n).Add(time.Second)
	return plan.Backup{Where: fmt.Sprint(cluster, n), Cluster: cluster, Line: history.Line{history.First(cluster)}, Set: upTo(n), Began: at, Copied: at, Stored: at}
}

// steady returns the store of the cluster "a", which has committed and archived its nth transaction in minute n.
func steady(logs, backupEvery int) *plan.Contents {
	c, x := &plan.Contents{}, archive.Index{Where: "logs", Line: history.Line{history.First("a")}}
	for n := 1; n <= logs; n++ {
		x.Logs = append(x.Logs, archive.Log{Name: fmt.Sprint("log", n), Before: upTo(n - 1), After: upTo(n), First: minute(n), Last: minute(n)})
		if n%backupEvery == 1 {
			c.Backups = append(c.Backups, backupAt("a", n))
		}
	}
	c.Archives = append(c.Archives, x)
	return c
}

func unchanged(*plan.Contents) {}

func loseLog8(c *plan.Contents) { c.Archives[0].Logs = slices.Delete(c.Archives[0].Logs, 7, 8) }

func damageBackup6(c *plan.Contents) { c.Backups[1].Damage = "bad checksum" }

func addCluster(c *plan.Contents) { c.Backups = append(c.Backups, backupAt("b", 3)) }

func addLoad(c *plan.Contents) {
	c.Archives[0].Unlogged = []archive.Span{{From: minute(7), To: minute(8)}}
}

func unlabelledPair(c *plan.Contents) {
	addCluster(c)
	c.Archives[0].Line, c.Backups[0].Line, c.Backups[1].Line, c.Backups[2].Line = nil, nil, nil, nil
}

func replaceBefore5(c *plan.Contents) {
	h := history.History{ID: "b-1", Cluster: "b", Cause: history.Restore, Began: minute(11), Fork: upTo(4), RestoredTo: minute(4), RestoredBefore: "0-1-5", Replaces: []string{"a"}}
	c.Clusters = []plan.Cluster{{Line: c.Archives[0].Line.With(h), Seen: minute(12)}}
}

func originalReturns(c *plan.Contents) {
	replaceBefore5(c)
	c.Clusters = append(c.Clusters, plan.Cluster{Line: c.Archives[0].Line, Seen: minute(20)})
}

func copyBefore5(c *plan.Contents) {
	replaceBefore5(c)
	c.Clusters[0].Line[1].Replaces = nil
}

func rollBack(c *plan.Contents) {
	c.Clusters = []plan.Cluster{{Line: c.Archives[0].Line.Forked("2", history.Rollback, minute(11).UnixMilli(), gtid.Set{})}}
}

func copyBeside(c *plan.Contents) {
	copyBefore5(c)
	c.Clusters[0].Line[1].Beside = true
}

func moveAway(c *plan.Contents) {
	c.Clusters = []plan.Cluster{{Line: c.Archives[0].Line, Seen: minute(11), Ended: "moved to /new"}}
}

func untilMinute(n int) plan.Request { return plan.Request{Until: binlog.Until{Time: minute(n)}} }

func TestRefusals(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(*plan.Contents)
		req    plan.Request
		code   string
		says   []string
	}{
		"two clusters":     {addCluster, plan.Request{}, coded.CodeNoBackup, []string{"--history a-1", "--history b-1"}},
		"unknown history":  {unchanged, plan.Request{History: "x"}, coded.CodeNoBackup, []string{"--history a-1"}},
		"original is back": {originalReturns, plan.Request{}, coded.CodeNoBackup, []string{"--history a-1", "--history b-1"}},
		"replace a copy":   {copyBefore5, plan.Request{Replace: true}, coded.CodeNoBackup, []string{"--history a-1", "--history b-1"}},
		"former store":     {moveAway, plan.Request{}, coded.CodeLogGap, []string{"moved to /new"}},
		"outdated member":  {rollBack, plan.Request{Backup: "a6", NoLogs: true, Member: true}, coded.CodeBadLog, []string{"a-2 does not continue"}},
		"never ran here":   {replaceBefore5, plan.Request{Undo: true, Until: binlog.Until{GTID: upTo(5).Minus(upTo(4))}}, coded.CodeNotReached, nil},
		"original's time":  {copyBeside, plan.Request{Own: "b-1", Backup: "a1", Until: binlog.Until{Time: minute(7)}}, coded.CodeNotReached, nil},
		"replaced member":  {replaceBefore5, plan.Request{Own: "b-1", Backup: "a1", NoLogs: true, Member: true}, coded.CodeBadLog, []string{"b-1 does not continue"}},
		"too early":        {unchanged, untilMinute(0), coded.CodeNoBackup, []string{"from 2026-01-01T00:01:02Z to 2026-01-01T00:10:00Z"}},
		"too late":         {unchanged, untilMinute(12), coded.CodeNotReached, []string{"2m0s before --until"}},
		"gap":              {loseLog8, plan.Request{}, coded.CodeLogGap, []string{"before log9", "to 2026-01-01T00:07:00Z"}},
		"named damage":     {damageBackup6, plan.Request{Backup: "a6"}, coded.CodeBadBackup, []string{"bad checksum"}},
		"unlogged load":    {addLoad, plan.Request{}, coded.CodeNotReached, []string{"without the binary log", "to 2026-01-01T00:07:00Z"}},
		"undone time":      {replaceBefore5, untilMinute(7), coded.CodeNotReached, []string{"went back", "--history a-1"}},
		"whose archive":    {unlabelledPair, plan.Request{History: "a"}, coded.CodeBadLog, []string{"--binlogs logs"}},
	} {
		c := steady(10, 5)
		tc.change(c)
		_, err := plan.Restore(c, tc.req)
		if err == nil || coded.CodeOf(err) != tc.code || slices.ContainsFunc(tc.says, func(s string) bool { return !strings.Contains(err.Error(), s) }) {
			t.Errorf("%s: got %v, want %s with %q", name, err, tc.code, tc.says)
		}
	}
}

func TestChoices(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(*plan.Contents)
		req    plan.Request
		backup string
		logsTo int
	}{
		"one of two clusters":    {addCluster, plan.Request{History: "b"}, "b3", 3},
		"up to a gap":            {loseLog8, plan.Request{Fallback: true}, "a6", 7},
		"around damage":          {damageBackup6, plan.Request{}, "a1", 10},
		"without a load":         {addLoad, plan.Request{Fallback: true}, "a6", 10},
		"the replacement":        {replaceBefore5, plan.Request{}, "a1", 4},
		"the replaced history":   {replaceBefore5, plan.Request{History: "a-1"}, "a6", 10},
		"the same restore again": {replaceBefore5, plan.Request{Until: binlog.Until{GTID: upTo(5).Minus(upTo(4))}}, "a1", 5},
		"named logs":             {unlabelledPair, plan.Request{History: "a", NamedLogs: true}, "a6", 10},
		"a backup alone":         {unchanged, plan.Request{NoLogs: true}, "a6", 6},
	} {
		c := steady(10, 5)
		tc.change(c)
		if p, err := plan.Restore(c, tc.req); err != nil || p.Backup.Where != tc.backup || !p.Set.Equal(upTo(tc.logsTo)) {
			t.Errorf("%s: got %s with logs to %s, %v; want %s and %s", name, p.Backup.Where, p.Set, err, tc.backup, upTo(tc.logsTo))
		}
	}
}

func TestUnreadStore(t *testing.T) {
	c := steady(10, 5)
	c.Unread = errors.New("access denied")
	if _, err := plan.Restore(c, plan.Request{}); !errors.Is(err, c.Unread) {
		t.Errorf("a restore to the end returned %v", err)
	}
	if e := plan.Expired(c, "a-1", minute(100), time.Minute); len(e.Backups)+len(e.Logs) > 0 {
		t.Errorf("retention deletes %+v", e)
	}
}

// An agent asks for the recovery point every 2 seconds. Allocations measure the work even on a busy machine.
func TestRecoveryPointWalksOnce(t *testing.T) {
	work := func(backupEvery int) float64 {
		c := steady(20000, backupEvery)
		c.Archives[0].Logs[19990].Damage = "bad checksum"
		return testing.AllocsPerRun(1, func() { plan.RecoveryPoint(c, "a") })
	}
	if one, hundred := work(20000), work(200); hundred > 5*one {
		t.Errorf("%.0f allocations with 100 backups, and %.0f with one", hundred, one)
	}
}

func BenchmarkLargeStore(b *testing.B) {
	c, damaged := steady(20000, 200), steady(20000, 200)
	damaged.Archives[0].Logs[19990].Damage = "bad checksum"
	for name, call := range map[string]func(){
		"recovery point":             func() { plan.RecoveryPoint(c, "a") },
		"recovery point with damage": func() { plan.RecoveryPoint(damaged, "a") },
		"list":                       func() { plan.Histories(c, "a") },
		"retention":                  func() { plan.Expired(c, "a-1", minute(20000), 7*24*time.Hour) },
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				call()
			}
		})
	}
}
