package fence

import (
	"context"
	"sync"
	"time"
)

// leadTimeout is how long a promotion waits for external commands to move the required client addresses
// to this node. It is below the 10 s that the coordinator waits for the promotion.
const leadTimeout = 8 * time.Second

// Lead starts routing clients to this node, and returns a function that waits until that is done. Routing
// requires the lease for epoch, so that a delayed order cannot take clients from the next primary (rule R8
// in docs/design/safety.md).
func (f *Fence) Lead(epoch uint64) (await func(context.Context) error) {
	if f.cfg.Lead == nil {
		return func(context.Context) error { return nil }
	}
	wait := f.cfg.Lead(epoch, func() bool { return f.lease.Held() == epoch })
	return func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, leadTimeout)
		defer cancel()
		return wait(ctx)
	}
}

// Leave stops routing clients to this node.
func (f *Fence) Leave() {
	if f.cfg.Leave != nil {
		f.cfg.Leave()
	}
}

// reader is this node's lease on the virtual IP for readers. The coordinator grants that lease to one healthy
// replica, and renews it with each report.
type reader struct {
	mu     sync.Mutex
	sentAt time.Duration // when the most recently answered report was sent
	known  bool          // false until the first answer from the coordinator
	on     bool
}

// GrantReader lets this node hold the read-only virtual IP for d, counted from when its report was sent. Replies
// may arrive out of order, so the reply to an older report is ignored.
func (f *Fence) GrantReader(d, sentAt time.Duration) {
	r := &f.read
	r.mu.Lock()
	defer r.mu.Unlock()
	if f.cfg.Reader == nil || sentAt < r.sentAt {
		return
	}
	r.sentAt = sentAt
	until := sentAt + d
	if d <= 0 || until <= f.clock.Boottime() {
		until = 0
	}
	if until > 0 || r.on || !r.known {
		f.cfg.Reader(until)
	}
	r.known = true
	r.on = until > 0
}

// DropReader releases the virtual IP for readers at once. It is called when mysqld is no longer running.
func (f *Fence) DropReader() {
	r := &f.read
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.on {
		r.on, r.sentAt = false, f.clock.Boottime()
		f.cfg.Reader(0)
	}
}
