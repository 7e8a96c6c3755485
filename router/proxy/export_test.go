package proxy

import "context"

// HoldWithoutInspection holds all commands back, and asks the server nothing.
func (p *Proxy) HoldWithoutInspection() { p.routing.update(func(v *view) { v.gate = gateClosed }) }

// HoldWithoutDrain is like a Hold whose wait for unfinished work has timed out.
func (p *Proxy) HoldWithoutDrain(ctx context.Context) {
	p.HoldWithoutInspection()
	poll(ctx, p.onPrimary(), func(s *session) bool { return s.ifIdle(func() {}) })
	p.inspect(ctx, p.onPrimary(), maxOptional)
}

// Holding reports whether a hold has begun.
func (p *Proxy) Holding() bool { return p.routing.view().gate != gateOpen }

// HasClients reports whether any client is still connected.
func (p *Proxy) HasClients() bool {
	return len(p.sessions.filter(func(s *session, _ *backend) bool { return !s.socket.gone.Load() })) > 0
}

// Relaying reports whether any session waits for its server's answer.
func (p *Proxy) Relaying() bool {
	return len(p.sessions.filter(func(s *session, _ *backend) bool { return s.relaying.Load() != nil })) > 0
}

// CancelAll marks every session as the victim of a KILL QUERY.
func (p *Proxy) CancelAll() {
	for _, s := range p.sessions.all() {
		s.canceled.Store(true)
	}
}
