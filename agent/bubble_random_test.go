// This file runs real agents, with their logs, through random histories. The files bubble_random_*_test.go have the faults,
// the operator's actions, the deadlines, the disks, and the checks of the promises in docs/design/safety.md.

package agent

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ha/agent/node/nodetest"
	"ha/internal/wait"
	"ha/raftfsm"
)

var (
	randomFrom  = flag.Int("random.from", 1, "the first seed of TestBubbleRandom")
	randomSeeds = flag.Int("random.seeds", 2*len(clusterShapes), "the number of seeds of TestBubbleRandom")
)

const (
	stepsPerHistory = 12
	// randomWritePause is the longest pause between two rows. A burst precedes each step, so that it meets commits in flight.
	randomWritePause = 500 * time.Millisecond
)

// clusterShape is a kind of cluster.
type clusterShape struct {
	name      string
	data      int
	witnesses int // each keeps the log
}

// The seeds take these in turn. Their number is odd, so that each occurs with both flavors.
var clusterShapes = []clusterShape{
	{"3 data hosts", 3, 0},
	{"2 data hosts and a witness", 2, 1},
	{"3 data hosts", 3, 0},
	{"2 data hosts and a witness", 2, 1},
	{"5 data hosts", 5, 0},
}

// A seed fixes the steps and their pauses, but not how the goroutines interleave. Repeat a failed seed with -count.
// A release plays 2,000 seeds, in parts, so that a run with a time budget keeps those that have ended.
//
//ha:run none=test idle
//ha:run none=ci idle -random.from=11 -random.seeds=40
//ha:run none=ci idle race -random.seeds=2
//ha:run none=release idle -random.from=51 -random.seeds=390
//ha:run none=release idle -random.from=441 -random.seeds=390
//ha:run none=release idle -random.from=831 -random.seeds=390
//ha:run none=release idle -random.from=1221 -random.seeds=390
//ha:run none=release idle -random.from=1611 -random.seeds=390
func TestBubbleRandom(t *testing.T) {
	usual := debug.SetGCPercent(400) // that saves a fifth of the time
	t.Cleanup(func() { debug.SetGCPercent(usual) })
	for seed := *randomFrom; seed < *randomFrom+*randomSeeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			inHistory(t, seed, clusterShapes[seed%len(clusterShapes)], (*history).play)
		})
	}
}

// history is the run of one seed.
type history struct {
	*bubble
	random  *rand.Rand
	steps   []string
	members []*bubbleHost // the hosts that were not removed
	disks   map[*bubbleHost]*hostDisk
	writing context.Context // ends when the clients stop
	written atomic.Int64    // how many rows the clients have tried to write

	lastStep time.Duration // when the last step ended
	hidden   bool          // a fault is in place that no agent can see before the primary is lost

	tokens    map[*bubbleHost][]raftfsm.Token // those that each agent has reported, in order
	primaries map[uint64]raftfsm.NodeID       // by epoch
}

// inHistory forms a cluster under load, runs f, and checks that the cluster recovers with all its rows. Even seeds run on
// MariaDB.
func inHistory(t *testing.T, seed int, shape clusterShape, f func(*history)) {
	h := &history{random: rand.New(rand.NewPCG(uint64(seed), 3)), disks: map[*bubbleHost]*hostDisk{},
		tokens: map[*bubbleHost][]raftfsm.Token{}, primaries: map[uint64]raftfsm.NodeID{}}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("seed %d failed; repeat it with -count 10 -args -random.from %[1]d -random.seeds 1\n%s", seed, strings.Join(h.steps, "\n"))
		}
		*h = history{} // package testing keeps this function, and with it the whole cluster, until all seeds have ended
	})
	inBubble(t, func(b *bubble) {
		h.bubble = b
		h.db.MariaDB, h.db.OnAgentAck = seed%2 == 0, h.checkAck
		h.writing, h.stop = context.WithCancel(context.Background())
		h.note("%s with %s", shape.name, h.db.Version())
		for i := range shape.data + shape.witnesses {
			h.addHost(i >= shape.data)
		}
		h.awaitHealth("the cluster is formed")
		h.set("cool_down", "0")

		f(h)

		h.note("heal everything at the end")
		h.heal()
		h.awaitHealth("the cluster recovers")
		h.checkWriters()
		h.stop()
		h.checkAllServers()
	})
}

func (h *history) note(format string, args ...any) {
	h.steps = append(h.steps, fmt.Sprintf("%9.3f  ", h.now().Seconds())+fmt.Sprintf(format, args...))
}

func (h *history) play() {
	h.set("availability", pick(h, "strict", "available"))
	h.set("acks_by", pick(h, "agent", "agent", "agent", "mysqld"))
	h.pass(time.Second)
	for range stepsPerHistory {
		h.burst()
		primary := h.writableHost()
		host := pick(h, h.members...)
		if h.random.IntN(4) == 0 && primary != nil {
			host = primary
		}
		h.take(h.choose(slices.Concat(faults, scenarios(), operations)), host)
		// Short pauses let faults overlap, and long ones let the cluster react.
		longest := pick(h, 10*time.Second, time.Second, 150*time.Millisecond)
		h.pass(time.Duration(h.random.Int64N(int64(longest))))
		if h.random.IntN(2) == 0 {
			h.checkForecast()
		}
	}
}

// randomStep is a fault, a repair, or something that an operator does.
type randomStep struct {
	name   string
	weight int
	needs  func(*bubbleHost) bool // nil if any host will do
	take   func(*history, *bubbleHost)
}

func (h *history) choose(steps []randomStep) randomStep {
	var weighted []randomStep
	for _, step := range steps {
		weighted = append(weighted, slices.Repeat([]randomStep{step}, step.weight)...)
	}
	return pick(h, weighted...)
}

func (h *history) take(step randomStep, host *bubbleHost) {
	if step.needs == nil || step.needs(host) {
		h.note("%s: %s", host.name, step.name)
		step.take(h, host)
		h.lastStep = h.now()
	}
}

func pick[T any](h *history, from ...T) T { return from[h.random.IntN(len(from))] }

// pass lets time go by, and checks the promises meanwhile.
func (h *history) pass(d time.Duration) {
	for ; d > 0; d -= time.Second {
		time.Sleep(min(d, time.Second))
		h.checkTokens()
		h.checkEpochs()
	}
}

// addHost starts a new host, which joins the others.
func (h *history) addHost(witness bool) {
	var join []string
	for _, other := range h.members {
		join = append(join, other.cfg.Listen)
	}
	var host *bubbleHost
	if witness {
		host = h.host(join...)
		host.cfg.Acknowledge, host.cfg.MySQL.Host = true, host.ip
	} else {
		host = h.dataHost(join...)
		h.load.Go(func() { h.writeUntil(h.writing, host, randomWritePause) })
	}
	h.members = append(h.members, host)
	h.addDisk(host)
	h.boot(host)
}

func (h *history) servers() []*bubbleHost {
	return slices.DeleteFunc(slices.Clone(h.members), func(host *bubbleHost) bool { return host.db == nil })
}

func (h *history) membersExcept(hosts ...*bubbleHost) []*bubbleHost {
	return slices.DeleteFunc(slices.Clone(h.members), func(host *bubbleHost) bool { return slices.Contains(hosts, host) })
}

func (h *history) writableHost() *bubbleHost {
	for _, host := range h.servers() {
		if host.writable() {
			return host
		}
	}
	return nil
}

// writeUntil is a client that pauses for up to pause after each row.
func (h *history) writeUntil(ctx context.Context, host *bubbleHost, pause time.Duration) {
	for wait.Sleep(ctx, 1+rand.N(pause)) {
		h.write(host)
	}
}

// write inserts a row that no other has the content of.
func (h *history) write(host *bubbleHost) {
	const nontransactionalEvery = 32
	n := h.written.Add(1)
	body := fmt.Sprintf("row %d.", n)
	if n%nontransactionalEvery == 0 {
		body += nodetest.Nontransactional
	}
	host.insert(h.writing, body)
}

// burst begins some commits, and returns while they are under way.
func (h *history) burst() {
	const commits, spread = 6, 8 * time.Millisecond
	for _, host := range h.servers() {
		if !host.writable() {
			continue
		}
		for range commits {
			h.load.Go(func() {
				time.Sleep(rand.N(spread))
				h.write(host)
			})
		}
	}
	time.Sleep(time.Duration(h.random.Int64N(int64(2 * spread))))
}
