// This file logs active sessions in on the next primary before a switchover pauses them.

package proxy

import (
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	// maxStandbys limits the additional connections, for which the router reserves open files.
	maxStandbys = 128
	// standbyLifetime ends the connections of a switchover that was given up.
	standbyLifetime = 10 * time.Second
)

// standby is a connection to the next primary that was logged in ahead of a switchover. That takes the TLS handshake and the
// login, which are most of a move, out of the pause.
type standby struct {
	backend *backend
	account *account
	term    uint64 // the one that is about to end
}

// openStandbys logs the most active sessions in on the next primary. A session without a standby logs in when it is moved.
func (p *Proxy) openStandbys(ctx context.Context, next Server) {
	v, sessions := p.routing.view(), activeFirst(p.onPrimary())
	t := target{Server: next, listed: ctx, distrust: new(atomic.Pointer[distrust])}
	var group errgroup.Group
	group.SetLimit(4) // clients are still being served
	for _, s := range sessions[:min(len(sessions), maxStandbys)] {
		if a := s.account.Load(); s.port == Write && a.credential.Repeatable() {
			group.Go(func() error {
				b, _, err := p.connect(v, t, a, "")
				if err == nil {
					s.keepStandby(&standby{b, a, v.term})
				}
				return err
			})
		}
	}
	if err := group.Wait(); err != nil {
		p.config.Log.Debug("cannot log in ahead of the switchover", "server", next.Name, "err", err)
	}
}

func (s *session) keepStandby(spare *standby) {
	if old := s.standby.Swap(spare); old != nil {
		old.backend.quit()
	}
	time.AfterFunc(standbyLifetime, func() {
		if s.standby.CompareAndSwap(spare, nil) {
			spare.backend.quit()
		}
	})
}

// takeStandby returns the session's connection to a new primary, or nil.
func (s *session) takeStandby(v *view, t target) *backend {
	spare := s.standby.Swap(nil)
	if spare == nil {
		return nil
	}
	b := spare.backend
	if b.Address != t.Address || spare.account != s.account.Load() || spare.term+1 != v.term {
		b.quit()
		return nil
	}
	b.target, b.epoch = t, v.epoch
	b.tenure.Store(v.tenure)
	b.socket.limitSilence(0)
	return b
}
