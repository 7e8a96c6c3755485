// This file runs the steps of a switchover on the proxy, and decides when the proxy stops holding transactions.

package link

import (
	"context"
	"log/slog"
	"time"

	"ha/api/routing"
	"ha/router/proxy"
)

// changeTime is how long a hold outlasts the coordinator's wait for the routers, for the change of the primary itself.
const changeTime = 3 * time.Second

// holder takes the proxy through the steps of a switchover. The steps run in the background, one after the other, so
// that new routes never wait for them.
type holder struct {
	proxy Proxy
	log   *slog.Logger

	step    routing.Step // the last one begun; zero between switchovers
	cancels []context.CancelFunc
	idle    chan struct{}    // closed when all steps have returned
	expired <-chan time.Time // nil unless transactions are held back
}

// begin runs a step, and then calls done. A new coordinator repeats the steps, during which a hold continues.
func (h *holder) begin(ctx context.Context, step routing.Step, next *proxy.Server, done func()) {
	run := func(ctx context.Context) { h.proxy.Prepare(ctx, next) }
	switch {
	case step.Hold:
		run, h.expired = h.proxy.Hold, time.After(step.Within+changeTime)
		h.log.Info("holding transactions back for a switchover", "epoch", step.Epoch)
	case h.expired != nil:
		run = func(context.Context) {}
	case step.Locks:
		run = h.proxy.AwaitLocks
	}
	ctx, cancel := context.WithTimeout(ctx, step.Within*9/10) // leaves time for the answer
	previous, idle := h.idle, make(chan struct{})
	h.step = step
	h.cancels = append(h.cancels, cancel)
	h.idle = idle
	go func() {
		defer close(idle)
		if previous != nil {
			<-previous
		}
		run(ctx)
		done()
	}()
}

func (e event) finishStep() {
	e.from.queue(func(m *routing.FromRouter) { m.Done = max(m.Done, e.Step.ID) })
}

// skipStep keeps the coordinator from taking a router that ignores a step for one that waits for a lock.
func (e event) skipStep() {
	if e.Step != nil && e.Step.Locks {
		e.finishStep()
	}
}

// follow ends the switchover once there is a new primary, or it was given up and the old one is writable. The proxy
// must have the routes already.
func (h *holder) follow(c routing.Cluster, routes proxy.Routes) {
	if routes.Primary != nil && (routes.Epoch != h.step.Epoch || c.Planned != h.step.Request) {
		h.release()
	}
}

func (h *holder) release() {
	if h.idle == nil {
		return
	}
	for _, cancel := range h.cancels {
		cancel()
	}
	<-h.idle
	h.proxy.Release() // the wait for locks needs it too
	*h = holder{proxy: h.proxy, log: h.log}
}
