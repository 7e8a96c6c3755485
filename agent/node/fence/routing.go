package fence

import (
	"context"
	"sync"
	"time"
)

// leadTimeout is how long a promotion waits for the required addresses that external commands move.
// The coordinator waits 10 s for the promotion.
const leadTimeout = 8 * time.Second

// Lead routes clients to this node, and returns a function that waits for that. It needs the lease (R8),
// so that a late order cannot take clients from the next primary. Reports continue to renew the lease
// meanwhile.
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

// Leave undoes Lead.
func (f *Fence) Leave() {
	if f.cfg.Leave != nil {
		f.cfg.Leave()
	}
}

// reader is the lease on the reader address. The coordinator grants it to one healthy replica, and
// renews it with each report.
type reader struct {
	mu     sync.Mutex
	sentAt time.Duration // of the report that was answered last
	known  bool          // whether it is known if this node holds the lease
	on     bool
}

// GrantReader applies a lease of length d for the readers' address. Answers may arrive out of order, so
// one to an older report is ignored.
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
	r.known, r.on = true, until > 0
}

// DropReader gives up the readers' address at once, because mysqld is gone.
func (f *Fence) DropReader() {
	r := &f.read
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.on {
		r.on, r.sentAt = false, f.clock.Boottime()
		f.cfg.Reader(0)
	}
}
