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
	// retryPause is between the tries that are made at once, and between two looks whether it
	// leads here after the command has ended well.
	retryPause = 200 * time.Millisecond
	// laterFirst and laterMost are the pauses after those.
	laterFirst = time.Second
	laterMost  = 30 * time.Second
	// heldEvery is how often it is looked, while a command runs, whether this node may be the
	// primary still.
	heldEvery = 250 * time.Millisecond
	// maxTold limits events per epoch: the cluster keeps only a few hundred, and an address may be lost repeatedly.
	maxTold = 10
	// inText is how many bytes of a command's output stand in a problem.
	inText = 300
)

var (
	errNotHeld = errors.New("ended, as this node may not be the primary any more")
	errNoCheck = errors.New("the command ended well, and the check says that it does not lead here")
)

// keeper manages one address, one job at a time.
type keeper struct {
	Address
	m *Mover

	mu     sync.Mutex
	epoch  uint64 // that the job leads clients here for; 0: it does not
	cancel context.CancelFunc
	done   chan struct{}
	wake   chan struct{} // has the job try again now

	here    bool
	rounds  int // that have failed, each of 1+Retries tries
	text    string
	changed chan struct{} // closed and replaced whenever these change
}

// next ends the job that is there and begins another one after it. The caller has the lock.
func (k *keeper) next(job func(context.Context)) {
	before, end := k.done, k.cancel
	ctx, cancel := context.WithCancel(k.m.ctx)
	done := make(chan struct{})
	k.done, k.cancel = done, cancel
	if end != nil {
		end()
	}
	k.m.goDo(func() {
		defer close(done)
		defer cancel()
		if before != nil {
			<-before
		}
		job(ctx)
	})
}

func (k *keeper) take(epoch uint64, held func() bool) func(context.Context) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.epoch != epoch {
		k.epoch, k.here, k.rounds, k.text = epoch, false, 0, ""
		wake := make(chan struct{}, 1)
		k.wake = wake
		k.next(func(ctx context.Context) { k.lead(ctx, epoch, held, wake) })
	} else {
		wait.Signal(k.wake)
	}
	before := k.rounds
	return func(ctx context.Context) error { return k.await(ctx, before) }
}

func (k *keeper) leave() {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.done != nil && k.epoch == 0 { // it was left already
		return
	}
	k.epoch, k.here, k.text = 0, false, ""
	k.next(k.release)
}

// await waits until the address leads here, or one more round has failed.
func (k *keeper) await(ctx context.Context, before int) error {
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
			return coded.Refused(coded.CodeAddressNotMoved, "address %s does not lead here yet, and is required: %w", k.Name, context.Cause(ctx))
		}
	}
}

// now records the address's status for waiters and reports.
func (k *keeper) now(epoch uint64, here bool, text string) {
	k.mu.Lock()
	if k.epoch != epoch { // of an earlier job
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

func (k *keeper) problem() string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.text
}

// lead keeps the address pointing at this node until ctx ends.
func (k *keeper) lead(ctx context.Context, epoch uint64, held func() bool, wake <-chan struct{}) {
	here := k.m.state.has(&k.Address, epoch) // an earlier run of this agent has moved it
	if here {
		k.now(epoch, true, "")
	}
	told := 0
	tell := func(text string) {
		if told++; told == maxTold {
			text += "; what follows is in the log of this agent"
		}
		if told <= maxTold {
			k.m.cfg.Told(text)
		}
	}
	for fails := 0; ctx.Err() == nil; {
		if !held() {
			rest(ctx, heldEvery, nil)
			continue
		}
		if here {
			if len(k.Check) == 0 {
				<-ctx.Done()
				return
			}
			if err := k.run(ctx, Check, k.Check, epoch, held); err == nil {
				rest(ctx, k.Every, nil)
				continue
			} else if ctx.Err() != nil || errors.Is(err, errNotHeld) {
				continue
			} else {
				k.m.cfg.Log.Warn("an address does not lead here any more: it is moved again", "address", k.Name, "check", err)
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
			k.now(epoch, true, "")
			tell(fmt.Sprintf("address %s leads here, after %s", k.Name, took))
			rest(ctx, k.Every, nil)
		default:
			if fails++; fails <= k.Retries {
				rest(ctx, retryPause, nil)
				continue
			}
			text := fmt.Sprintf("address %s was not moved here: %s", k.Name, err)
			if k.problem() == "" {
				k.m.cfg.Log.Warn("an address was not moved here", "address", k.Name, "err", err)
				tell(text)
			}
			k.now(epoch, false, text)
			rest(ctx, min(laterFirst<<min(fails-k.Retries-1, 10), laterMost), wake)
		}
	}
}

// move runs the command, then repeats the check until it succeeds.
func (k *keeper) move(ctx context.Context, epoch uint64, held func() bool) error {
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
			return fmt.Errorf("%w: %w", errNoCheck, err)
		}
		rest(ctx, retryPause, nil)
	}
}

// release takes the address away from a node that is not the primary, if it had it.
func (k *keeper) release(ctx context.Context) {
	epoch, was := k.m.state.of(k.Name)
	if !was {
		return
	}
	k.m.state.set(&k.Address, epoch, false) // it may be gone although the command is ended
	for try := 0; len(k.Release) > 0; try++ {
		err := k.run(ctx, Demote, k.Release, epoch, nil)
		if ctx.Err() != nil {
			return
		}
		if err == nil {
			break
		}
		if try >= k.Retries { // the next primary has it moved, wherever it is
			k.m.cfg.Log.Warn("an address was not released", "address", k.Name, "err", err)
			k.m.cfg.Told(fmt.Sprintf("address %s was not released here: %s", k.Name, err))
			break
		}
		rest(ctx, retryPause, nil)
	}
	k.m.state.drop(k.Name)
}

// run runs a command and kills it when held returns false.
func (k *keeper) run(ctx context.Context, e Event, argv []string, epoch uint64, held func() bool) error {
	if held != nil {
		if !held() {
			return errNotHeld
		}
		var end context.CancelCauseFunc
		ctx, end = context.WithCancelCause(ctx)
		defer end(nil)
		go func() {
			for rest(ctx, heldEvery, nil) {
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
	k.m.cfg.Log.Debug("command for an address ended", "address", k.Name, "event", e, "took", r.Took, "err", r.Err, "output", r.Output)
	if r.Err == nil {
		return nil
	}
	if out := strings.Join(strings.Fields(r.Output), " "); out != "" {
		return fmt.Errorf("%w: %s", r.Err, strings.ToValidUTF8(out[max(0, len(out)-inText):], ""))
	}
	return r.Err
}

// rest waits for d, or until it is woken; false if ctx ended.
func rest(ctx context.Context, d time.Duration, wake <-chan struct{}) bool {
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
