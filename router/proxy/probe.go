package proxy

import (
	"context"

	"github.com/go-mysql-org/go-mysql/mysql"
)

// ProbePrimary returns an error if the primary in the routes does not answer or cannot be verified. The router has no
// account, so it cannot tell whether that server accepts writes.
func (p *Proxy) ProbePrimary(ctx context.Context) error {
	v := p.routing.view()
	t, found := p.routing.pick(v, Write)
	if !found {
		return nil
	}
	if d := t.distrust.Load(); d != nil && d.config == t.TLS { // repeating it would get this host blocked
		return unreachable(t, d.err)
	}
	listed, cancel := context.WithCancel(t.listed)
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()
	t.listed = listed
	b, err := p.dial(v, t)
	if err == nil {
		defer b.socket.Close()
		err = b.setUp(func() error {
			login, err := b.negotiate(failingLogin("ha_router_probe"))
			if err == nil {
				b.abandon(login)
			}
			return err
		})
	}
	if e := refusal(err); err == nil || e != nil && e.Code == mysql.ER_CON_COUNT_ERROR {
		return nil
	}
	return unreachable(t, err)
}
