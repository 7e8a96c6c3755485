// Package hook runs the operator's commands when a node is promoted or demoted: one at a time, in order, with a
// timeout, and without blocking the role change. Package endpoint supplies their environment variables, and
// Package config validates them.
package hook

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"ha/internal/program"
	"ha/internal/statefile"
	"ha/internal/wait"
)

// Kind is the role change that a hook runs for.
type Kind string

// The role changes for which a hook can run.
const (
	Promote Kind = "promote" // the server is open for writes
	Demote  Kind = "demote"  // the server is no longer open for writes
)

const (
	// maxQueue limits queued events. The oldest are dropped, because the latest role matters most.
	maxQueue = 16
	// maxOutput is how many trailing bytes of a command's output are kept.
	maxOutput = 4096
	// maxExcerpt is how many bytes of a hook's output appear in the cluster's history and status. The log has more.
	maxExcerpt = 300
)

// Event is one change of this node's role.
type Event struct {
	Kind  Kind   `json:"kind"`
	Epoch uint64 `json:"epoch"` // the epoch in which the node is or was the primary
	// Ended is true once the command has finished, successfully or not.
	Ended bool `json:"ended"`
}

// Result is the outcome of a command.
type Result struct {
	Event
	Took   time.Duration
	Output string // the end of stdout and stderr, interleaved
	Err    error  // nil if the exit status was 0
}

// Excerpt returns ": " followed by the end of the command's output on one line, or "" if there was no output.
func (r Result) Excerpt() string {
	out := strings.Join(strings.Fields(r.Output), " ")
	if out == "" {
		return ""
	}
	return ": " + strings.ToValidUTF8(out[max(0, len(out)-maxExcerpt):], "")
}

// Config configures a [Runner].
type Config struct {
	// Commands holds the command line for each kind of hook. A kind without an entry runs nothing.
	Commands map[Kind][]string
	Timeout  time.Duration // time limit for each command
	// State is the file that records which hooks have run, across agent restarts.
	State string
	// Env returns the additional environment variables for an event.
	Env func(Event) []string
	// Ended is called after each command.
	Ended func(Result)
	Log   *slog.Logger
}

// Runner runs the hooks of one node. on_promote runs once per epoch, unless the agent restarts before the
// hook has finished; an unfinished hook is run again.
type Runner struct {
	cfg  Config
	wake chan struct{}

	mu    sync.Mutex
	last  Event // the last event queued
	queue []Event
}

// New returns a Runner that knows from cfg.State which hook ran last. If that file is unreadable, the hook may run again.
func New(cfg Config) *Runner {
	r := &Runner{cfg: cfg, wake: make(chan struct{}, 1)}
	r.last, _, _ = statefile.ReadJSON[Event](statefile.Hooks.At(cfg.State))
	return r
}

// Opened records that this node is the primary of epoch. It is idempotent and does not block.
func (r *Runner) Opened(epoch uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.enqueue(Promote, epoch)
}

// Closed records that this node is not the primary. It does not block.
func (r *Runner) Closed() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last.Kind != "" {
		r.enqueue(Demote, r.last.Epoch)
	}
}

// enqueue queues the hook for a role change, unless the same change was the last to be queued. After a restart
// of the agent, a hook that had not finished is queued again. The caller holds r.mu.
func (r *Runner) enqueue(kind Kind, epoch uint64) {
	e := Event{Kind: kind, Epoch: epoch, Ended: true}
	if e == r.last {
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

// Run runs the queued hooks until ctx ends. A hook that is still running is then killed, and runs
// again after the agent restarts.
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
		res := Exec(ctx, argv, r.cfg.Env(e), r.cfg.Timeout)
		if ctx.Err() != nil {
			return
		}
		res.Event = Event{Kind: e.Kind, Epoch: e.Epoch, Ended: true}
		r.cfg.Ended(res)
	}
	e.Ended = true
	r.save(e)
}

// Exec runs one command in its own process group, with env added to the agent's environment. It kills the
// command after the timeout.
func Exec(ctx context.Context, argv, env []string, timeout time.Duration) Result {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	began := time.Now()
	output, err := program.Run(limited, argv, env, nil, maxOutput)
	if limited.Err() != nil && ctx.Err() == nil && err != nil {
		err = fmt.Errorf("killed after the timeout of %s", timeout)
	}
	return Result{Took: time.Since(began), Output: output, Err: err}
}

// save writes the event to the state file. If that fails, a restarted agent may repeat the hook.
func (r *Runner) save(e Event) {
	if err := statefile.Hooks.At(r.cfg.State).WriteJSON(e); err != nil {
		r.cfg.Log.Warn("cannot save the hook state", "err", err)
	}
}
