package address

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"ha/agent/hook"
	"ha/coded"
	"ha/internal/wait"
)

const (
	// retryPause is the delay between immediate retries, and between checks after a successful command.
	retryPause = 200 * time.Millisecond
	// minBackoff and maxBackoff bound the delay between attempts once the immediate retries are used up.
	minBackoff = time.Second
	maxBackoff = 30 * time.Second
	// heldEvery is the interval for checking that this node may still be the primary.
	heldEvery = 250 * time.Millisecond
	// maxEvents limits the events that one address records per epoch, because the cluster keeps only a few hundred.
	maxEvents = 10
	// maxOutput is how many bytes of a command's output a problem includes.
	maxOutput = 300
)

var (
	errNotHeld     = errors.New("stopped because this node may no longer be the primary")
	errCheckFailed = errors.New("the command succeeded, but the check reports that the address does not point to this node")
)

// worker manages one address, one job at a time.
type worker struct {
	Address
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

// next cancels the current job, and starts the new job once the current one has ended. The caller holds k.mu.
func (k *worker) next(job func(context.Context)) {
	before, end := k.done, k.cancel
	ctx, cancel := context.WithCancel(k.m.ctx)
	done := make(chan struct{})
	k.done, k.cancel = done, cancel
	if end != nil {
		end()
	}
	k.m.startJob(func() {
		defer close(done)
		defer cancel()
		if before != nil {
			<-before
		}
		job(ctx)
	})
}

func (k *worker) take(epoch uint64, held func() bool) func(context.Context) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.epoch != epoch {
		k.epoch, k.here, k.rounds, k.text = epoch, false, 0, ""
		wake := make(chan struct{}, 1)
		k.wake = wake
		k.next(func(ctx context.Context) { k.maintain(ctx, epoch, held, wake) })
	} else {
		wait.Signal(k.wake)
	}
	before := k.rounds
	return func(ctx context.Context) error { return k.await(ctx, before) }
}

func (k *worker) leave() {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.done != nil && k.epoch == 0 { // already released
		return
	}
	k.epoch, k.here, k.text = 0, false, ""
	k.next(k.release)
}

// await waits until the address points to this node, or until another attempt to move it has failed.
func (k *worker) await(ctx context.Context, before int) error {
	for {
		k.mu.Lock()
		here, rounds, text, changed := k.here, k.rounds, k.text, k.changed
		k.mu.Unlock()
		switch {
		case here:
			return nil
		case rounds > before:
			return coded.Refused(coded.CodeAddressNotMoved, "%s", text)
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return coded.Refused(coded.CodeAddressNotMoved, "required address %s does not point to this node yet: %w", k.Name, context.Cause(ctx))
		}
	}
}

// setStatus records the address's status for waiters and reports.
func (k *worker) setStatus(epoch uint64, here bool, text string) {
	k.mu.Lock()
	if k.epoch != epoch { // the status is from an earlier job
		k.mu.Unlock()
		return
	}
	differs := (k.text == "") != (text == "")
	k.here, k.text = here, text
	if text != "" {
		k.rounds++
	}
	close(k.changed)
	k.changed = make(chan struct{})
	k.mu.Unlock()
	if differs {
		k.m.cfg.Changed()
	}
}

func (k *worker) problem() string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.text
}

// maintain keeps the address pointing at this node until ctx ends.
func (k *worker) maintain(ctx context.Context, epoch uint64, held func() bool, wake <-chan struct{}) {
	here := k.m.state.has(&k.Address, epoch) // true if the agent moved the address before it restarted
	if here {
		k.setStatus(epoch, true, "")
	}
	recorded := 0
	record := func(text string) {
		if recorded++; recorded == maxEvents {
			text += "; further events are only in this agent's log"
		}
		if recorded <= maxEvents {
			k.m.cfg.Record(text)
		}
	}
	for fails := 0; ctx.Err() == nil; {
		if !held() {
			sleep(ctx, heldEvery, nil)
			continue
		}
		if here {
			if len(k.Check) == 0 {
				<-ctx.Done()
				return
			}
			if err := k.run(ctx, Check, k.Check, epoch, held); err == nil {
				sleep(ctx, k.Every, nil)
				continue
			} else if ctx.Err() != nil || errors.Is(err, errNotHeld) {
				continue
			} else {
				k.m.cfg.Log.Warn("address no longer points to this node; moving it back", "address", k.Name, "check", err)
			}
			here = false
		}
		began := time.Now()
		err := k.move(ctx, epoch, held)
		switch took := time.Since(began).Round(time.Millisecond); {
		case ctx.Err() != nil || errors.Is(err, errNotHeld):
		case err == nil:
			here, fails = true, 0
			k.m.state.set(&k.Address, epoch, true)
			k.setStatus(epoch, true, "")
			record(fmt.Sprintf("address %s was moved to this node in %s", k.Name, took))
			sleep(ctx, k.Every, nil)
		default:
			if fails++; fails <= k.Retries {
				sleep(ctx, retryPause, nil)
				continue
			}
			text := fmt.Sprintf("address %s was not moved to this node: %s", k.Name, err)
			if k.problem() == "" {
				k.m.cfg.Log.Warn("cannot move address to this node", "address", k.Name, "err", err)
				record(text)
			}
			k.setStatus(epoch, false, text)
			sleep(ctx, min(minBackoff<<min(fails-k.Retries-1, 10), maxBackoff), wake)
		}
	}
}

// move runs the command, then repeats the check until it succeeds.
func (k *worker) move(ctx context.Context, epoch uint64, held func() bool) error {
	k.m.state.set(&k.Address, epoch, false)
	if err := k.run(ctx, Promote, k.Command, epoch, held); err != nil || len(k.Check) == 0 {
		return err
	}
	for began := time.Now(); ; {
		err := k.run(ctx, Check, k.Check, epoch, held)
		if err == nil || ctx.Err() != nil || errors.Is(err, errNotHeld) {
			return err
		}
		if time.Since(began) >= k.Timeout {
			return fmt.Errorf("%w: %w", errCheckFailed, err)
		}
		sleep(ctx, retryPause, nil)
	}
}

// release removes the address from this node, if it was moved here.
func (k *worker) release(ctx context.Context) {
	epoch, was := k.m.state.of(k.Name)
	if !was {
		return
	}
	k.m.state.set(&k.Address, epoch, false) // even an interrupted command may remove the address
	for try := 0; len(k.Release) > 0; try++ {
		err := k.run(ctx, Demote, k.Release, epoch, nil)
		if ctx.Err() != nil {
			return
		}
		if err == nil {
			break
		}
		if try >= k.Retries { // the next primary moves the address anyway
			k.m.cfg.Log.Warn("cannot release address", "address", k.Name, "err", err)
			k.m.cfg.Record(fmt.Sprintf("address %s was not released from this node: %s", k.Name, err))
			break
		}
		sleep(ctx, retryPause, nil)
	}
	k.m.state.drop(k.Name)
}

// run runs a command, and kills it as soon as held reports that this node may no longer be the primary.
func (k *worker) run(ctx context.Context, e Event, argv []string, epoch uint64, held func() bool) error {
	if held != nil {
		if !held() {
			return errNotHeld
		}
		var end context.CancelCauseFunc
		ctx, end = context.WithCancelCause(ctx)
		defer end(nil)
		go func() {
			for sleep(ctx, heldEvery, nil) {
				if !held() {
					end(errNotHeld)
				}
			}
		}()
	}
	r := hook.Once(ctx, argv, k.m.cfg.Env(&k.Address, e, epoch), k.Timeout)
	if errors.Is(context.Cause(ctx), errNotHeld) {
		return errNotHeld
	}
	k.m.cfg.Log.Debug("address command ended", "address", k.Name, "event", e, "took", r.Took, "err", r.Err, "output", r.Output)
	if r.Err == nil {
		return nil
	}
	if out := strings.Join(strings.Fields(r.Output), " "); out != "" {
		return fmt.Errorf("%w: %s", r.Err, strings.ToValidUTF8(out[max(0, len(out)-maxOutput):], ""))
	}
	return r.Err
}

// sleep waits for d or a signal on wake. It returns false if ctx ended.
func sleep(ctx context.Context, d time.Duration, wake <-chan struct{}) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-wake:
	case <-ctx.Done():
		return false
	}
	return true
}
