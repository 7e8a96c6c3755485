package sim

import (
	"hash/fnv"
	"math/rand/v2" //nolint:depguard // a package for tests: all randomness comes from its seed

	"ha/raftfsm"
)

// process is anything that acts independently. It has its own random source, so that removing one fault
// changes little elsewhere. It can be frozen, and later handles everything that arrived meanwhile.
type process struct {
	rng     *rand.Rand // nil in scripts
	frozen  bool
	since   int64 // when it was frozen
	thawed  int64
	pending []event
}

func (w *World) process(name string) *process {
	o := w.processes[name]
	if o == nil {
		o = &process{}
		if w.seed != 0 {
			h := fnv.New64a()
			h.Write([]byte(name))
			o.rng = rand.New(rand.NewPCG(w.seed, h.Sum64()))
		}
		w.processes[name] = o
	}
	return o
}

func (w *World) agentOf(id raftfsm.NodeID) *process {
	if a := w.agents[id]; a != nil {
		if a.proc == nil {
			a.proc = w.process("agent " + string(id))
		}
		return a.proc
	}
	return w.process("agent " + string(id))
}

func (w *World) mysqldOf(id raftfsm.NodeID) *process { return w.mysqld(id).proc }

// as runs f in a process.
func (w *World) as(o *process, f func()) {
	own, rng := w.current, w.rng
	w.current, w.rng = o, o.rng
	f()
	w.current, w.rng = own, rng
}

// schedule runs f in a process after d milliseconds.
func (w *World) schedule(o *process, d int64, f func()) {
	w.seq++
	w.events.push(event{w.now + d, w.seq, o, f})
}

// after runs f in the current process after d milliseconds.
func (w *World) after(d int64, f func()) { w.schedule(w.current, d, f) }

// freeze is SIGSTOP.
func (w *World) freeze(o *process) {
	if !o.frozen {
		o.frozen, o.since = true, w.now
	}
}

// thaw is SIGCONT: the events that arrived meanwhile are handled immediately, in order.
func (w *World) thaw(o *process) {
	if !o.frozen {
		return
	}
	o.frozen, o.thawed = false, w.now
	kept := o.pending
	o.pending = nil
	for _, e := range kept {
		w.schedule(o, 0, e.f)
	}
}

type event struct {
	at   int64
	seq  uint64
	proc *process
	f    func()
}

func (e *event) before(o *event) bool { return e.at < o.at || e.at == o.at && e.seq < o.seq }

// eventHeap is a min-heap of events by time.
type eventHeap []event

func (h *eventHeap) push(e event) {
	*h = append(*h, e)
	q := *h
	i := len(q) - 1
	for i > 0 {
		p := (i - 1) / 2
		if !e.before(&q[p]) {
			break
		}
		q[i] = q[p]
		i = p
	}
	q[i] = e
}

func (h *eventHeap) pop() event {
	q := *h
	top, last := q[0], q[len(q)-1]
	q[len(q)-1] = event{}
	q = q[:len(q)-1]
	*h = q
	if len(q) == 0 {
		return top
	}
	i := 0
	for {
		c := 2*i + 1
		if c >= len(q) {
			break
		}
		if c+1 < len(q) && q[c+1].before(&q[c]) {
			c++
		}
		if !q[c].before(&last) {
			break
		}
		q[i] = q[c]
		i = c
	}
	q[i] = last
	return top
}
