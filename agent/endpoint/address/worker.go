package address

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"ha/agent/endpoint/hook"
	"ha/config"
	"ha/internal/coded"
	"ha/internal/wait"
)

const (
	// retryPause is the delay before a failed address command is first retried, or a failed check is repeated.
	retryPause = 200 * time.Millisecond
	// minBackoff and maxBackoff bound the delay between attempts to move an address after its configured retries failed.
	minBackoff = time.Second
	maxBackoff = 30 * time.Second
	// heldEvery is how often a worker checks that this node is still allowed to act as the primary.
	heldEvery = 250 * time.Millisecond
	// maxEvents limits the events recorded per address and epoch, because the cluster keeps only a few hundred events.
	maxEvents = 10
)

var (
	errNotHeld     = errors.New("stopped because this node may no longer be the primary")
	errCheckFailed = errors.New("the command succeeded, but the check reports that the address does not point to this node")
)

// worker moves, checks and releases one address. It runs only one of these jobs at a time.
type worker struct {
	config.Address
	m *Mover

	mu     sync.Mutex
	epoch  uint64 // the epoch for which the job moves the address to this node, or 0
	cancel context.CancelFunc
	done   chan struct{}
	wake   chan struct{} // makes the job retry immediately

	here    bool
	rounds  int // how often a failed move was reported; the first report follows 1+Retries attempts
	text    string
	changed chan struct{} // closed and replaced whenever the status changes
}

// next cancels the current job, and starts the new job once the current one has ended. The caller holds w.mu.
func (w *worker) next(job func(context.Context)) {
	before, end := w.done, w.cancel
	ctx, cancel := context.WithCancel(w.m.ctx)
	done := make(chan struct{})
	w.done, w.cancel = done, cancel
	if end != nil {
		end()
	}
	w.m.startJob(func() {
		defer close(done)
		defer cancel()
		if before != nil {
			<-before
		}
		job(ctx)
	})
}

func (w *worker) take(epoch uint64, held func() bool) func(context.Context) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.epoch != epoch {
		w.epoch = epoch
		w.here = false
		w.rounds = 0
		w.text = ""
		wake := make(chan struct{}, 1)
		w.wake = wake
		w.next(func(ctx context.Context) { w.maintain(ctx, epoch, held, wake) })
	} else {
		wait.Signal(w.wake)
	}
	before := w.rounds
	return func(ctx context.Context) error { return w.await(ctx, before) }
}

func (w *worker) leave() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.done != nil && w.epoch == 0 { // already released
		return
	}
	w.epoch = 0
	w.here = false
	w.text = ""
	w.next(w.release)
}

// await waits until the address points to this node, or until another attempt to move it has failed.
func (w *worker) await(ctx context.Context, before int) error {
	for {
		w.mu.Lock()
		here, rounds, text, changed := w.here, w.rounds, w.text, w.changed
		w.mu.Unlock()
		switch {
		case here:
			return nil
		case rounds > before:
			return coded.Refused(coded.CodeAddressNotMoved, "%s", text)
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return coded.Refused(coded.CodeAddressNotMoved, "required address %s does not point to this node yet: %w", w.Name, context.Cause(ctx))
		}
	}
}

// setStatus records whether the address points to this node, with the error text if not, and wakes [worker.await].
func (w *worker) setStatus(epoch uint64, here bool, text string) {
	w.mu.Lock()
	if w.epoch != epoch { // the status is from an earlier job
		w.mu.Unlock()
		return
	}
	differs := (w.text == "") != (text == "")
	w.here, w.text = here, text
	if text != "" {
		w.rounds++
	}
	close(w.changed)
	w.changed = make(chan struct{})
	w.mu.Unlock()
	if differs {
		w.m.cfg.Changed()
	}
}

func (w *worker) problem() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.text
}

// maintain keeps the address pointing at this node until ctx ends.
func (w *worker) maintain(ctx context.Context, epoch uint64, held func() bool, wake <-chan struct{}) {
	here := w.m.state.has(&w.Address, epoch) // true if the agent moved the address before it restarted
	if here {
		w.setStatus(epoch, true, "")
	}
	recorded := 0
	record := func(text string) {
		recorded++
		if recorded == maxEvents {
			text += "; further events about this address appear only in this agent's log"
		}
		if recorded <= maxEvents {
			w.m.cfg.Record(text)
		}
	}
	for fails := 0; ctx.Err() == nil; {
		if !held() {
			wait.Sleep(ctx, heldEvery)
			continue
		}
		if here {
			if len(w.Check) == 0 {
				<-ctx.Done()
				return
			}
			if err := w.run(ctx, Check, w.Check, epoch, held); err == nil {
				wait.Sleep(ctx, w.CheckEvery)
				continue
			} else if ctx.Err() != nil || errors.Is(err, errNotHeld) {
				continue
			} else {
				w.m.cfg.Log.Warn("address no longer points to this node; moving it back", "address", w.Name, "check", err)
			}
			here = false
		}
		began := time.Now()
		err := w.move(ctx, epoch, held)
		switch took := time.Since(began).Round(time.Millisecond); {
		case ctx.Err() != nil || errors.Is(err, errNotHeld):
		case err == nil:
			here, fails = true, 0
			w.m.state.set(&w.Address, epoch, true)
			w.setStatus(epoch, true, "")
			record(fmt.Sprintf("address %s was moved to this node in %s", w.Name, took))
			wait.Sleep(ctx, w.CheckEvery)
		default:
			fails++
			if fails <= *w.Retries {
				wait.Sleep(ctx, retryPause)
				continue
			}
			text := fmt.Sprintf("address %s was not moved to this node: %s", w.Name, err)
			if w.problem() == "" {
				w.m.cfg.Log.Warn("cannot move address to this node", "address", w.Name, "err", err)
				record(text)
			}
			w.setStatus(epoch, false, text)
			select {
			case <-time.After(wait.Backoff(fails-*w.Retries, minBackoff, maxBackoff)):
			case <-wake:
			case <-ctx.Done():
			}
		}
	}
}

// move runs the command that moves the address, then repeats the check command until it succeeds or times out.
func (w *worker) move(ctx context.Context, epoch uint64, held func() bool) error {
	w.m.state.set(&w.Address, epoch, false)
	if err := w.run(ctx, Promote, w.Command, epoch, held); err != nil || len(w.Check) == 0 {
		return err
	}
	for began := time.Now(); ; {
		err := w.run(ctx, Check, w.Check, epoch, held)
		if err == nil || ctx.Err() != nil || errors.Is(err, errNotHeld) {
			return err
		}
		if time.Since(began) >= w.Timeout {
			return fmt.Errorf("%w: %w", errCheckFailed, err)
		}
		wait.Sleep(ctx, retryPause)
	}
}

// release removes the address from this node, if it was moved here.
func (w *worker) release(ctx context.Context) {
	epoch, was := w.m.state.of(w.Name)
	if !was {
		return
	}
	w.m.state.set(&w.Address, epoch, false) // even an interrupted command may remove the address
	for try := 0; len(w.Release) > 0; try++ {
		err := w.run(ctx, Demote, w.Release, epoch, nil)
		if ctx.Err() != nil {
			return
		}
		if err == nil {
			break
		}
		if try >= *w.Retries { // the next primary moves the address anyway
			w.m.cfg.Log.Warn("cannot release address", "address", w.Name, "err", err)
			w.m.cfg.Record(fmt.Sprintf("address %s was not released from this node: %s", w.Name, err))
			break
		}
		wait.Sleep(ctx, retryPause)
	}
	w.m.state.drop(w.Name)
}

// run runs a command, and kills it as soon as held reports that this node may no longer be the primary.
func (w *worker) run(ctx context.Context, e Event, argv []string, epoch uint64, held func() bool) error {
	if held != nil {
		if !held() {
			return errNotHeld
		}
		var end context.CancelCauseFunc
		ctx, end = context.WithCancelCause(ctx)
		defer end(nil)
		go func() {
			for wait.Sleep(ctx, heldEvery) {
				if !held() {
					end(errNotHeld)
				}
			}
		}()
	}
	r := hook.Exec(ctx, argv, w.m.cfg.Env(w.Name, e, epoch), w.Timeout)
	if errors.Is(context.Cause(ctx), errNotHeld) {
		return errNotHeld
	}
	w.m.cfg.Log.Debug("address command ended", "address", w.Name, "event", e, "took", r.Took, "err", r.Err, "output", r.Output)
	if r.Err == nil {
		return nil
	}
	return fmt.Errorf("%w%s", r.Err, r.Excerpt())
}
