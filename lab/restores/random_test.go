package restores

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"path"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/backup"
	"ha/backup/objects"
	"ha/backup/plan"
	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/internal/polltest"
	"ha/lab/stage"
	"ha/xtra"
)

var (
	play = flag.Duration("play", 0, "how long TestRandomHistories runs")
	seed = flag.Uint64("seed", 1, "the seed of TestRandomHistories")
)

// onDemand are the settings under which nothing is deleted between a listing and a restore.
var onDemand = []string{"schedule=@every 24h", "keep=", "verify=never"}

// game is a cluster to which random events happen.
type game struct {
	*site
	rand        *rand.Rand
	main, other *cluster         // other is a copy or an unrelated cluster in the same bucket
	history     string           // the main cluster's
	models      map[string]model // by history
}

// After each random event, the present becomes restorable again, and listed moments restore to the model's rows.
// The seed decides the order of the events. The objects and moments that they pick also depend on timing.
//
//ha:run mysql=release mariadb=release -play=10m
func TestRandomHistories(t *testing.T) {
	if *play == 0 {
		t.Skip("make suite NAME=restores runs it")
	}
	s := newSite(t, "127.0.185")
	end, order := time.Now().Add(*play), rand.New(rand.NewPCG(*seed, 0))
	g := &game{site: s, rand: rand.New(rand.NewPCG(*seed, 1)), models: map[string]model{}, main: s.bootstrap(mainPlace, s.binary), other: s.newCluster(otherPlace)}
	g.main.startBackups(onDemand...)
	g.advance()
	events := []struct {
		name string
		run  func()
	}{
		{"backup", g.backUp}, {"replacement", g.replace}, {"copy", g.restoreCopy}, {"second cluster", g.addCluster},
		{"lossy failover", g.failOver}, {"GTID reset", g.reset}, {"lost objects", g.loseObjects},
		{"duplicated objects", g.duplicate}, {"pruning", g.prune},
	}
	for n := 0; n == 0 || time.Now().Before(end); n++ {
		if n%len(events) == 0 { // each round has every event
			order.Shuffle(len(events), reflect.Swapper(events))
		}
		event := events[n%len(events)]
		s.step("seed %d, event %d: %s", *seed, n+1, event.name)
		event.run()
		present := g.advance()
		s.spare.restores(g.main.rows, present, "--history", g.history)
		for _, among := range []func(plan.Restorable) bool{g.isCurrent, anyHistory} {
			id, at := g.sample(among)
			s.spare.restores(g.models[id], at, "--history", id)
		}
	}
}

func pick[T any](g *game, from []T) T {
	g.Helper()
	if len(from) == 0 {
		g.Fatalf("there is no %T to pick from:\n%s", from, g.spare.ha("backup", "list"))
	}
	return from[g.rand.IntN(len(from))]
}

func (g *game) isCurrent(h plan.Restorable) bool { return h.ID == g.history }

func anyHistory(plan.Restorable) bool { return true }

// sample returns a listed moment. Half of the samples are at the ends of a range.
func (g *game) sample(among func(plan.Restorable) bool) (history string, at time.Time) {
	g.Helper()
	h := pick(g, slices.DeleteFunc(g.spare.list().Histories, func(h plan.Restorable) bool { return len(h.Ranges) == 0 || !among(h) }))
	r := pick(g, h.Ranges)
	inside := r.From.Add(time.Duration(g.rand.Float64() * float64(r.To.Sub(r.From))))
	return h.ID, pick(g, []time.Time{r.From, inside, inside, r.To}).Truncate(time.Second)
}

// advance writes to the running clusters, and returns a restorable moment with all rows of the main one.
func (g *game) advance() time.Time {
	g.Helper()
	if len(g.other.box.Nodes) > 0 {
		g.other.write()
		g.record(g.other)
	}
	for range 1 + g.rand.IntN(6) {
		g.main.write()
		time.Sleep(time.Duration(g.rand.IntN(700)) * time.Millisecond)
	}
	at := g.main.moment()
	g.history = g.record(g.main)
	return at
}

func (g *game) record(c *cluster) (history string) {
	history = c.first().list().chosen().ID
	g.models[history] = slices.Clone(c.rows)
	return history
}

func (g *game) backUp() { g.takeBackup(fmt.Sprint("--incremental=", g.rand.IntN(2) == 0)) }

// takeBackup waits for its turn, because the cluster may be taking a backup by itself.
func (g *game) takeBackup(flags ...string) {
	g.await("a backup is taken", func() (bool, string) {
		cmd := stage.Command(g.ctx(), g.binary, append([]string{"backup", "--config", g.main.first().config()}, flags...)...)
		_, err := stage.Output(cmd)
		if cmd.ProcessState.ExitCode() != coded.ExitBusy {
			g.must(err)
		}
		return err == nil, fmt.Sprint(err)
	})
}

func (g *game) replace() {
	g.main.loseAll()
	at, flags := nextSecond(), []string{"--replace", "--history", g.history}
	if g.rand.IntN(3) > 0 {
		_, at = g.sample(g.isCurrent)
		flags = append(flags, "--until", stamp(at))
	}
	g.main = g.restore(mainPlace, g.main.rows, at, flags...)
	g.awaitFork()
}

func (g *game) restoreCopy() {
	g.other.loseAll()
	id, at := g.sample(anyHistory)
	g.other = g.restore(otherPlace, g.models[id], at, "--history", id, "--until", stamp(at))
	g.other.write()
	g.other.startBackups(onDemand...)
}

func (g *game) addCluster() {
	g.other.loseAll()
	g.other = g.bootstrap(otherPlace, g.binary)
	g.other.startBackups(onDemand...)
}

// failOver promotes a replica that lacks rows which are archived, and sometimes in a backup.
func (g *game) failOver() {
	c := g.main
	primary, replica := c.first(), c.join()
	c.write()
	kept, at := slices.Clone(c.rows), nextSecond()
	polltest.Succeeds(g, stepTimeout, "the replica has all rows", func() error {
		return kept.compare(g.rowsAt(filepath.Join(replica.home, "mysqld.sock")), at)
	})
	c.kill(replica.name, sandbox.KillHost)
	g.advance()
	if g.rand.IntN(2) == 0 {
		g.takeBackup("--from", primary.name)
	}
	c.lose(primary.name)
	c.start(replica.name)
	replica.ha("recover", "--lost", primary.name, "--yes", "--allow-data-loss")
	c.rows = kept
	g.awaitFork()
}

func (g *game) reset() {
	g.main.exec("RESET BINARY LOGS AND GTIDS")
	g.main.write()
	g.models[g.history] = slices.Clone(g.main.rows) // the old history must not list a later time without this row
	g.awaitFork()
}

// awaitFork waits until the main cluster has begun a new history and backed it up.
func (g *game) awaitFork() {
	g.Helper()
	g.main.write()
	g.await("a backup of a new history", func() (bool, string) {
		l := g.main.first().list()
		id := l.chosen().ID
		return id != g.history && slices.ContainsFunc(l.Backups, func(b backup.Entry) bool {
			return b.History == id && b.State == string(xtra.BackupWhole)
		}), fmt.Sprintf("%+v", l)
	})
}

// loseObjects deletes a piece of a log, and a backup's manifest or an archive's state.
func (g *game) loseObjects() {
	for _, pattern := range []string{`\.piece$`, `/(manifest|state)\.json$`} {
		name := pick(g, g.stored(pattern))
		g.step("%s is lost", name)
		g.must(g.objects.Delete(g.ctx(), name))
	}
	g.takeBackup() // the cluster takes minutes to notice
}

// duplicate copies a backup and an archive to other names.
func (g *game) duplicate() {
	for _, pattern := range []string{`/manifest\.json$`, `\.piece$`} {
		from := path.Dir(pick(g, g.stored(pattern)))
		to := fmt.Sprintf("%s%04x", from, g.rand.IntN(1<<16))
		g.step("%s is copied to %s", from, to)
		for _, name := range g.stored("^" + regexp.QuoteMeta(from) + "/") {
			data, err := objects.Read(g.ctx(), g.objects, name)
			g.must(err)
			g.must(objects.Write(g.ctx(), g.objects, to+strings.TrimPrefix(name, from), data))
		}
	}
}

// prune turns retention on for one scheduled backup. Other clusters keep their backups, and all keep the retained period.
func (g *game) prune() {
	h, keep := g.main.first(), time.Duration(30+g.rand.IntN(90))*time.Second
	before, began := h.list(), time.Now()
	h.ha("backup", "config", "keep="+keep.String(), "schedule=@every 15s")
	g.main.awaitBackup(h, began)
	h.ha(append([]string{"backup", "config"}, onDemand...)...)
	g.advance()
	after, since := h.list(), time.Now().Add(-keep)
	g.step("keep=%s: %d backups before, %d after", keep, len(before.Backups), len(after.Backups))
	for _, was := range before.Histories {
		left := after.backupsOf(was.Cluster)
		for _, name := range before.backupsOf(was.Cluster) {
			if !before.chosen().Owns(was.Cluster) && !slices.Contains(left, name) {
				g.Fatalf("the backup %s of another cluster was deleted", name)
			}
		}
		now := after.find(func(h plan.Restorable) bool { return h.ID == was.ID })
		for _, r := range was.Ranges {
			if from := slices.MaxFunc([]time.Time{r.From, since}, time.Time.Compare); from.Before(r.To) && !covers(now.Ranges, from, r.To) {
				g.Fatalf("%s had %s. After pruning up to %s, it has %s", was.ID, was.Ranges, stamp(since), now.Ranges)
			}
		}
	}
}
