package conn

import "context"

// InBackground runs f on a session for slow reads, which is not one of those that failovers need. That session waits at
// most a second for a lock, and keeps all warnings.
func (p *Pool) InBackground(ctx context.Context, f func(*Session) error) (err error) {
	p.mu.Lock()
	c := p.background
	p.background = nil
	p.mu.Unlock()
	if c == nil || !c.Alive(ctx) {
		c.Close()
		if c, err = p.Open(ctx); err != nil {
			return err
		}
		_, err = c.Conn.ExecContext(ctx, "SET SESSION lock_wait_timeout = 1, max_error_count = 65535, sql_quote_show_create = 1")
	}
	if err == nil {
		err = f(c)
	}
	p.mu.Lock()
	if err == nil && !p.closed {
		c, p.background = p.background, c
	}
	p.mu.Unlock()
	c.Close()
	return err
}
