// The differential test runs random statements in a routed session and in a direct twin that is never moved, and compares
// every answer. This file has the rounds and the verdict.

package proxy_test

import (
	"bytes"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"sync"
	"testing"

	"ha/internal/polltest"
	"ha/mysqlctl/mysqltest"
	"ha/router/proxy"
)

var (
	firstSeed     = flag.Uint64("differential.seed", 1, "the first seed of TestDifferential")
	seedCount     = flag.Uint64("differential.seeds", 1, "how many seeds TestDifferential runs")
	movesEachSeed = flag.Int("differential.moves", 12, "the switchovers and crashes of each seed's random sessions")
)

const (
	// twinSlots is the number of sessions at each move. Each has its own account, and those in odd slots are privileged.
	twinSlots = 16
	// maxDifferences ends a seed.
	maxDifferences = 8
)

// mobility is what docs/guides/router.md promises for a session.
type mobility int

const (
	alwaysMoved mobility = iota
	movedAtSwitchover
	mayBeClosed
)

// moveTally counts sessions at one kind of move.
type moveTally struct{ all, moved, promised, promisedMoved int }

func (m moveTally) String() string {
	share := func(part, whole int) string {
		return fmt.Sprintf("%d of %d (%.1f %%)", part, whole, 100*float64(part)/float64(max(whole, 1)))
	}
	return fmt.Sprintf("moved %s movable sessions, and %s in all", share(m.promisedMoved, m.promised), share(m.moved, m.all))
}

// differentialTotals counts over all seeds.
type differentialTotals struct {
	sessions, answers, deadlocks, lostValues int
	switchovers, crashes                     moveTally
}

// differential is the run of one seed.
type differential struct {
	*testing.T
	*generator
	seed        uint64
	router      *router
	totals      *differentialTotals
	slots       [twinSlots]*twins
	differences int
	log         closureLog
	// readVariables is the query for all system variables.
	readVariables string
}

//ha:run mysql=ci mariadb=ci mysql-8.0=long mysql-9=long mariadb-11.8=long
//ha:run mysql=release mariadb=release -differential.seed=2 -differential.seeds=3 -differential.moves=50
func TestDifferential(t *testing.T) {
	servers := startPair(t)
	createTwinSchema(t, servers)
	variables := listSessionVariables(t, servers)
	t.Run("global locks", func(t *testing.T) { testGlobalLockHolders(t, servers) })
	var totals differentialTotals
	for seed := *firstSeed; seed < *firstSeed+*seedCount; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			g := &generator{Rand: rand.New(rand.NewPCG(seed, 0)), variables: variables, mariaDB: mysqltest.OnMariaDB(t)}
			g.createPrograms(t, servers)
			d := differential{T: t, generator: g, seed: seed, log: closureLog{warnings: t.Output()}, totals: &totals, readVariables: variables.query()}
			d.router = startQuietRouter(t, servers, &d.log)
			d.setEveryVariable()
			d.runRandomSessions()
		})
	}
	t.Logf("%s: %d variables, %d sessions, %d answers compared\nswitchovers: %s\ncrashes: %s\n"+
		"after a move, %d got error 1213, and %d were closed for reading a value that was not moved", servers[0].Version(),
		len(variables), totals.sessions, totals.answers, totals.switchovers, totals.crashes, totals.deadlocks, totals.lostValues)
}

// closureLog keeps the reasons that the router logs for closing sessions, by client address. It prints only warnings.
type closureLog struct {
	reasons  sync.Map
	warnings io.Writer
}

var loggedClosure = regexp.MustCompile(`client=(\S+) .*reason=(.*)`)

func (l *closureLog) Write(line []byte) (int, error) {
	if m := loggedClosure.FindStringSubmatch(string(line)); m != nil {
		l.reasons.Store(m[1], m[2])
	} else if bytes.Contains(line, []byte("level=WARN")) {
		return l.warnings.Write(line)
	} else if !bytes.Contains(line, []byte("level=INFO")) {
		return os.Stdout.Write(line)
	}
	return len(line), nil
}

func (l *closureLog) reasonFor(client string) any {
	reason, _ := l.reasons.LoadOrStore(client, "no reason was logged")
	return reason
}

func startQuietRouter(t *testing.T, servers pair, log io.Writer) *router {
	return startRouter(t, servers, func(c *proxy.Config) { c.HideCrashes, c.Log = true, slog.New(slog.NewTextHandler(log, nil)) })
}

// setEveryVariable changes each variable in some session, and takes that session through two crashes.
func (d *differential) setEveryVariable() {
	for batch := range slices.Chunk(d.everyVariable(), twinSlots/2) {
		for i, scripts := range batch {
			s := d.open(2*i+1, alwaysMoved)
			for _, script := range scripts {
				s.play(script)
			}
		}
		for range 2 {
			d.move(true)
			d.each((*twins).compareVariables)
		}
		d.each((*twins).close)
	}
}

func (d *differential) runRandomSessions() {
	for range *movesEachSeed {
		for slot, s := range d.slots {
			if s == nil {
				s = d.open(slot, min(mobility(d.IntN(4)), mayBeClosed))
			}
			for range 1 + d.IntN(4) {
				if s.play(d.script(s.limit)); d.IntN(3) == 0 {
					s.play(d.leftoverRead())
				}
			}
			if d.IntN(12) == 0 {
				s.finish()
			}
		}
		d.move(d.IntN(2) == 0)
		d.each(func(s *twins) {
			switch d.IntN(8) {
			case 0:
				s.play(d.leftoverRead())
			case 1, 2, 3:
				s.play(d.script(s.limit))
			}
			if s.compareVariables(); d.IntN(2) == 0 {
				s.finish()
			}
		})
	}
	d.each((*twins).finish)
}

func (d *differential) each(f func(*twins)) {
	for _, s := range d.slots {
		if s != nil {
			f(s)
		}
	}
}

// move changes the primary. Each session's next command shows whether it was moved.
func (d *differential) move(crash bool) {
	d.each((*twins).endImplicitTransaction)
	open := 0
	d.each(func(*twins) { open++ })
	// A session that is still ending could take its successor in the same account with it.
	polltest.Eventually(d, timeout, "the closed sessions end", func() bool { return d.router.Stats().Sessions[proxy.Write] <= open })
	if !crash {
		d.router.HoldWithoutDrain(mysqltest.Ctx(d, timeout))
	}
	d.router.failOver(d.T)
	d.each(func(s *twins) { s.noteMove(crash) })
}

// A global lock would block the other sessions, and some would block the twin. No holder can be moved.
func testGlobalLockHolders(t *testing.T, servers pair) {
	r := startQuietRouter(t, servers, io.Discard)
	locks := mysqltest.ByFlavor(t, []string{"LOCK INSTANCE FOR BACKUP"}, []string{"BACKUP STAGE START", "BACKUP LOCK d.fixed", "FLUSH TABLES d.fixed FOR EXPORT"})
	// On an InnoDB table, this and FOR EXPORT can deadlock with the thread of MySQL 8.0 and 8.4 that saves GTIDs.
	locks = append(locks, "FLUSH TABLES d.myisam WITH READ LOCK")
	for _, lock := range append(locks, "FLUSH TABLES WITH READ LOCK", "/*!40000 FLUSH LOCAL TABLE WITH READ LOCK */; BEGIN; COMMIT") {
		for _, crash := range []bool{false, true} {
			c, err := logIn(t, r.write, twinAccount(1), password)
			must(t, err)
			if expect(t, c, lock, ""); !crash {
				r.HoldWithoutDrain(mysqltest.Ctx(t, timeout))
			}
			if r.failOver(t); c.Ping() == nil {
				t.Errorf("a session was moved after %s (crash: %t)", lock, crash)
			}
			c.Close()
		}
	}
}
