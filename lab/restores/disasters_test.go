package restores

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/lab/load"
	"ha/lab/stage"
)

// After each loss of all hosts, one restore brings back the rows, the settings, the running router and the backups.
//
//ha:run mysql=long suite=disasters
//ha:run mariadb=long
func TestAllHostsLostTwice(t *testing.T) {
	s := newSite(t, "127.0.180")
	c := s.bootstrap(mainPlace, s.binary)
	c.first().ha("config", "set", "router_drain=1234ms")
	hook := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer hook.Close()
	c.first().ha("config", "set", "mysql.options.wait_timeout=777", "notify.webhook="+hook.URL)
	c.startBackups("keep=1d")
	router := s.startRouter(c.box.Nodes...)
	c.isServedBy(router)
	policy, settings := c.first().ha("config", "show"), c.first().backupSettings().Values
	early := c.moment()

	for range 2 {
		joined := c.join()
		last := c.moment()
		c.awaitListed(joined, last) // with the cluster's credentials
		c.loseAll()
		c = s.restore(mainPlace, c.rows, last, "--replace")
		c.isServedBy(router)
		if got := c.first().ha("config", "show"); got != policy {
			t.Errorf("the policy is\n%s\nwant\n%s", got, policy)
		}
		c.first().ha("config", "notify-test")
		if got := c.first().backupSettings().Values; !maps.Equal(got, settings) {
			t.Errorf("the backup settings are %v, want %v", got, settings)
		}
		c.awaitBackup(s.spare, last)
	}
	late := c.moment()
	c.reportsBackups()
	s.spare.restores(c.rows, early)
	s.spare.restores(c.rows, late)
}

// Each host is lost under load and replaced by an empty one. The backups need no attention, and have no gap.
func TestEachHostReplaced(t *testing.T) {
	long(t)
	s := newSite(t, "127.0.181")
	c := s.bootstrap(mainPlace, s.binary)
	left := []string{c.first().name, c.join().name, c.join().name}
	c.startBackups("keep=1d")
	began := c.moment()
	var servers []load.Server
	for n := range 2 * len(left) {
		node := s.node(mainPlace, n)
		servers = append(servers, load.Server{Name: node.Name, DSN: stage.App(node.MySQL).DSN()})
	}
	writer, err := load.Roam(t.Context(), servers, 1, 100*time.Millisecond)
	s.must(err)
	defer writer.Stop()

	var moments []time.Time
	for len(left) > 0 {
		i := max(0, slices.Index(left, c.first().backupSettings().Worker)) // the worker, unless it is a new host
		lost := nextSecond()
		c.lose(left[i])
		moments = append(moments, lost, lost.Add(5*time.Second), c.moment())
		c.first().ha("remove", left[i], "--gone")
		c.join().listsOneRange(began, lost)
		if left = slices.Delete(left, i, i+1); len(left) == 2 {
			c.first().ha("secret", "rotate")
		}
	}
	end := c.moment()
	c.reportsBackups()
	s.must(load.Settle(s.ctx(), writer))
	acked := model(writer.Stop())
	rows := slices.Concat(c.rows, acked.withUnanswered(s.rowsAt(c.socket())))
	c.loseAll()
	s.spare.listsOneRange(began, end)
	for _, at := range append(moments, end) {
		s.spare.restores(rows, at)
	}
}

// A copy with the original's secret and bucket takes nothing from the original, even when it prunes in that bucket.
func TestCopyBesideOriginal(t *testing.T) {
	long(t)
	const keep = 20 * time.Second
	s := newSite(t, "127.0.182")
	original := s.bootstrap(mainPlace, s.binary)
	original.startBackups("keep="+keep.String(), "schedule=@every 24h")
	router := s.startRouter(s.node(otherPlace, 0), s.node(mainPlace, 0))
	original.isServedBy(router)
	early := original.moment()
	original.first().ha("backup") // the first backup will expire, but the original prunes only on its schedule
	copied := original.moment()
	before := s.stored("")

	s.spare.refuses(coded.CodeClusterLives, "restore", "--replace")
	staging := s.restore(otherPlace, original.rows, copied)
	staging.write()
	time.Sleep(keep)
	id := staging.healthy().Cluster
	if got := staging.first().backupSettings().Values; len(got) > 0 || len(s.spare.list().backupsOf(id)) > 0 {
		t.Fatalf("the copy takes backups, with the settings %v", got)
	}
	original.isServedBy(router)

	s.step("the copy is given the same bucket")
	staging.startBackups("keep="+keep.String(), "schedule=@every 15s")
	oldest := s.spare.list().backupsOf(id)[0]
	s.await("the copy prunes", func() (bool, string) {
		staging.write()
		own := s.spare.list().backupsOf(id)
		return !slices.Contains(own, oldest), fmt.Sprint(own)
	})
	after := s.stored("")
	if gone := slices.DeleteFunc(before, func(name string) bool { return slices.Contains(after, name) }); len(gone) > 0 {
		t.Errorf("objects of the original were deleted: %v", gone)
	}
	router.kill(sandbox.RouterName, sandbox.KillHost)
	router.start(sandbox.RouterName)
	original.isServedBy(router)
	staging.loseAll()

	late, history := original.moment(), original.healthy().Cluster
	original.reportsBackups()
	original.first().listsOneRange(early, late)
	s.spare.refuses(coded.CodeNoBackup, "restore")
	s.spare.refuses(coded.CodeClusterLives, "restore", "--replace", "--history", history)
	s.spare.restores(original.rows, early, "--history", history)
	s.spare.restores(original.rows, late, "--history", history)
}
