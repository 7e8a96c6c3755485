// Package hook runs the operator's commands when a node is promoted or demoted: one at a time, in order,
// with a timeout, and without blocking the role change.
package hook

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"

	"ha/internal/fsutil"
	"ha/internal/program"
	"ha/internal/wait"
)

// Kind is what a command is run for.
type Kind string

// The kinds.
const (
	Promote Kind = "promote" // the server is open for writes
	Demote  Kind = "demote"  // it is not any more
)

const (
	// maxQueue limits queued events. The oldest are dropped, because the latest role matters most.
	maxQueue = 16
	// maxOutput is how many bytes of a command's output are kept, the last ones.
	maxOutput = 4096
)

// Event is one change of this node's role.
type Event struct {
	Kind  Kind   `json:"kind"`
	Epoch uint64 `json:"epoch"` // in which the node is or was the primary
	// Ended is true once the command has finished, successfully or not.
	Ended bool `json:"ended"`
}

// Result is how a command ended.
type Result struct {
	Event
	Took   time.Duration
	Output string // its last bytes, stdout and stderr as they came
	Err    error  // nil: it exited with 0
}

// Config is what a [Runner] is made from.
type Config struct {
	// Commands are the argument lists; none for a kind: nothing is run then.
	Commands map[Kind][]string
	Timeout  time.Duration // for one command
	// State is the file that records which hooks have run, across agent restarts.
	State string
	// Env gives the environment that is added for an event.
	Env func(Event) []string
	// Ended is called after each command.
	Ended func(Result)
	Log   *slog.Logger
}

// Runner runs the hooks of one node. After a restart it reruns an unfinished hook; otherwise on_promote
// runs once per epoch.
type Runner struct {
	cfg  Config
	wake chan struct{}

	mu    sync.Mutex
	last  Event // the last event queued
	queue []Event
}

// New loads the saved state. An unreadable state is ignored: running a hook twice is better than skipping it.
func New(cfg Config) *Runner {
	r := &Runner{cfg: cfg, wake: make(chan struct{}, 1)}
	if b, err := os.ReadFile(cfg.State); err == nil && json.Unmarshal(b, &r.last) != nil {
		r.last = Event{}
	}
	return r
}

// Opened records that this node is the primary of epoch. It is idempotent and does not block.
func (r *Runner) Opened(epoch uint64) {
	r.tell(func(last Event) (Event, bool) {
		known := last.Kind == Promote && last.Epoch == epoch && last.Ended
		return Event{Kind: Promote, Epoch: epoch, Ended: true}, !known
	})
}

// Closed records that this node is not the primary. It does not block.
func (r *Runner) Closed() {
	r.tell(func(last Event) (Event, bool) {
		known := last.Kind == "" || last.Kind == Demote && last.Ended
		return Event{Kind: Demote, Epoch: last.Epoch, Ended: true}, !known
	})
}

// tell queues the next event if there is one. In memory an event counts as ended
// once it is queued; only one that an earlier run began does not.
func (r *Runner) tell(next func(last Event) (Event, bool)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	e, news := next(r.last)
	if !news {
		return
	}
	r.last = e
	if len(r.queue) == maxQueue {
		r.cfg.Log.Error("hook queue full; oldest hook dropped", "hook", r.queue[0].Kind, "epoch", r.queue[0].Epoch)
		r.queue = r.queue[1:]
	}
	r.queue = append(r.queue, e)
	wait.Signal(r.wake)
}

func (r *Runner) next() (Event, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.queue) == 0 {
		return Event{}, false
	}
	e := r.queue[0]
	r.queue = r.queue[1:]
	return e, true
}

// Run runs what is queued until ctx ends. A command that runs then is killed, and
// run anew by the next agent.
func (r *Runner) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-r.wake:
		}
		for e, ok := r.next(); ok && ctx.Err() == nil; e, ok = r.next() {
			r.do(ctx, e)
		}
	}
}

func (r *Runner) do(ctx context.Context, e Event) {
	e.Ended = false
	r.save(e)
	if argv := r.cfg.Commands[e.Kind]; len(argv) > 0 {
		res := r.run(ctx, e, argv)
		if ctx.Err() != nil {
			return
		}
		res.Ended = true
		r.cfg.Ended(res)
	}
	e.Ended = true
	r.save(e)
}

// run runs one command, which is killed when its time is over.
func (r *Runner) run(ctx context.Context, e Event, argv []string) Result {
	limited, cancel := context.WithTimeout(ctx, r.cfg.Timeout)
	defer cancel()
	began := time.Now()
	said, err := program.Run(limited, argv, r.cfg.Env(e), nil, maxOutput)
	if limited.Err() != nil && ctx.Err() == nil && err != nil {
		err = fmt.Errorf("killed, as it had not ended after %s", r.cfg.Timeout)
	}
	return Result{Event: e, Took: time.Since(began), Output: said, Err: err}
}

// save persists e. If that fails, a restarted agent may repeat the hook.
func (r *Runner) save(e Event) {
	b, err := json.Marshal(e)
	if err == nil {
		err = fsutil.Replace(r.cfg.State, b, 0o600)
	}
	if err != nil {
		r.cfg.Log.Warn("cannot save the hook state", "err", err)
	}
}
