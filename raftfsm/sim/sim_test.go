package sim

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

//ha:package none=test idle

var (
	simSeed    = flag.Uint64("sim.seed", 0, "play this one seed")
	simRuns    = flag.Int("sim.runs", 0, "number of seeds")
	simFrom    = flag.Uint64("sim.from", 1, "first seed")
	simMutant  = flag.String("sim.mutant", "", "comma-separated rules of the agents to disable")
	simProfile = flag.String("sim.profile", "", "fault profile; by default the seed chooses")
	simFlavor  = flag.String("sim.flavor", "", "mysql or mariadb; by default the seed chooses")
	simSafety  = flag.Bool("sim.safety", false, "look for violations of S1 to S8 only, and stop at the first")
	simBlunt   = flag.Bool("sim.blunt", false, "report the loss of a row only when it occurs, not when it becomes possible")
	simTrace   = flag.Bool("sim.trace", false, "print what happens")
	simReplay  = flag.String("sim.replay", "", "play the schedule in this file")
	simReseed  = flag.Uint64("sim.reseed", 0, "also play saved schedules with this many other seeds")
	simShrink  = flag.Duration("sim.shrink", 30*time.Second, "time budget for shrinking a failing schedule; 0 disables shrinking")
)

func play(s *Schedule) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("panic: %v\n%s", r, debug.Stack())
		}
	}()
	sim := NewSim(s)
	sim.World.actualLossOnly = *simBlunt
	if *simTrace {
		sim.World.trace = func(s string) { fmt.Fprintf(os.Stdout, "%8d %s\n", sim.World.now, s) }
	}
	return sim.Play(*simSafety)
}

// maxAllocPerSeed is how many bytes a seed of make test may allocate on average. Like CPU time it shows
// whether decisions have become expensive, but it is the same on every machine.
const maxAllocPerSeed = 13 << 20

// progressEvery is the number of seeds between two lines of progress.
const progressEvery = 5000

// allocated returns how many bytes this process has allocated so far.
func allocated() uint64 {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.TotalAlloc
}

// TestSim plays random seeds. Each injects faults with the checks at every step and then heals them, after
// which the cluster must become healthy and then idle.
//
//ha:run none=test idle
//ha:run none=release idle -sim.from=1001 -sim.runs=99000
func TestSim(t *testing.T) {
	if *simReplay != "" {
		replay(t, *simReplay)
		return
	}
	if f := Flavor(*simFlavor); f != "" && f != MySQL && f != MariaDB {
		t.Fatalf("-sim.flavor=%s: use %s or %s", f, MySQL, MariaDB)
	}
	from, runs := *simFrom, *simRuns
	if runs == 0 {
		switch {
		case raceEnabled:
			runs = 60
		case testing.Short():
			runs = 100
		default:
			runs = 1000
		}
	}
	if *simSeed != 0 {
		from, runs = *simSeed, 1
	}
	defer debug.SetGCPercent(debug.SetGCPercent(800)) // most allocations are short-lived
	began, before := time.Now(), allocated()
	type failure struct {
		s       Schedule
		profile string
		err     error
	}
	var (
		next, done atomic.Uint64
		stop       atomic.Bool
		mu         sync.Mutex
		failures   []failure
		wg         sync.WaitGroup
	)
	for range runtime.GOMAXPROCS(0) {
		wg.Go(func() {
			for !stop.Load() {
				i := next.Add(1) - 1
				if i >= uint64(runs) {
					return
				}
				s, profile := Generate(from+i, *simProfile, Flavor(*simFlavor))
				if *simMutant != "" {
					s.Mutants = strings.Split(*simMutant, ",")
				}
				err := play(&s)
				if n := done.Add(1); n%progressEvery == 0 && n < uint64(runs) {
					t.Logf("%d of %d played", n, runs)
				}
				if err == nil || *simSafety && !errors.Is(err, errUnsafe) {
					continue
				}
				t.Logf("-sim.seed=%d fails; the details follow at the end", s.Seed)
				mu.Lock()
				failures = append(failures, failure{s, profile, err})
				if len(failures) >= 5 || *simSafety {
					stop.Store(true)
				}
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	each := (allocated() - before) / max(done.Load(), 1)
	t.Logf("%d seeds: %.1f s, %d kB allocated for each", done.Load(), time.Since(began).Seconds(), each>>10)
	standard := *simRuns == 0 && *simSeed == 0 && *simProfile == "" && *simFlavor == "" && *simMutant == "" && !*simTrace
	if standard && !raceEnabled && each > maxAllocPerSeed {
		t.Errorf("the seeds of make test cost too much: %d kB allocated for each, at most %d", each>>10, maxAllocPerSeed>>10)
	}
	slices.SortFunc(failures, func(a, b failure) int { return cmp.Compare(a.s.Seed, b.s.Seed) })
	for i, f := range failures {
		t.Errorf("seed %d (%s), %d of %d entries: %v\nreplay: go test ./raftfsm/sim -run TestSim -sim.seed=%d -sim.profile=%s -sim.flavor=%s -sim.trace",
			f.s.Seed, f.profile, len(f.s.Entries), len(f.s.Entries), f.err, f.s.Seed, f.profile, f.s.Flavor)
		if i == 0 && *simShrink > 0 && !*simTrace {
			kind := kindOf(f.err)
			small := shrink(f.s, func(s *Schedule) bool { return kindOf(play(s)) == kind }, *simShrink)
			t.Errorf("shrunk: %v\nkeep it in raftfsm/testdata/sim, and replay it with -sim.replay=FILE -sim.trace:\n%s", play(&small), &small)
		}
	}
	if len(failures) > 0 {
		t.Fatalf("%d seeds run", done.Load())
	}
}

// TestSchedules plays raftfsm/testdata/sim/*.txt, the schedules that have failed in the past.
func TestSchedules(t *testing.T) {
	files, err := filepath.Glob("../testdata/sim/*.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) { replay(t, file) })
	}
}

func replay(t *testing.T, file string) {
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	s, err := ParseSchedule(string(b))
	if err != nil {
		t.Fatal(err)
	}
	if got, _ := ParseSchedule(s.String()); got.String() != s.String() {
		t.Errorf("the schedule changes when it is printed and parsed:\n%s", &got)
	}
	if *simMutant != "" {
		s.Mutants = strings.Split(*simMutant, ",")
	}
	err = play(&s)
	for seed := uint64(1); seed <= *simReseed && err == nil; seed++ {
		s.Seed = seed
		err = play(&s)
	}
	if err != nil {
		t.Errorf("seed %d: %v", s.Seed, err)
	}
}
