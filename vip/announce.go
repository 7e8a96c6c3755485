package vip

import (
	"bytes"
	"time"
)

const (
	// announceContested is the announcement interval while a previous holder may still
	// answer. announceBurst applies at the very start, because frames get lost.
	announceContested = 250 * time.Millisecond
	announceBurst     = 50 * time.Millisecond
	// announceIdle is the steady interval, which refreshes expired neighbour caches.
	announceIdle = 30 * time.Second
	// yieldPoll is the poll interval while waiting for a successor's announcement.
	yieldPoll = 5 * time.Millisecond
	// conflictProbeEvery is the probe interval while a non-member claims the address.
	conflictProbeEvery = time.Second
	// defendEvery is the minimum interval between defences of an address (RFC 5227,
	// DEFEND_INTERVAL). Without it two hosts would answer each other forever.
	defendEvery = 10 * time.Second
	// initialProbeFor is how long to probe before taking an address that no member can
	// have held; initialProbeEvery is the interval.
	initialProbeFor   = 500 * time.Millisecond
	initialProbeEvery = 100 * time.Millisecond
	// conflictExpiry is how long a conflict lasts after the last claim.
	conflictExpiry = 5 * time.Second
)

// announce announces the addresses, probes for other holders and handles their
// replies. It returns the delay until the next call.
func (m *Manager) announce() (next time.Duration) {
	next = reconcileEvery
	for _, a := range m.addresses {
		now := m.cfg.Boottime()
		m.handleClaims(a, now)
		if a.probeUntil > 0 && now >= a.probeUntil && a.conflict == nil { // the initial probe found no holder
			a.probeUntil, a.refused = 0, false
			m.addOrRenew(a)
			m.markAcquired(a)
		}
		if left := a.expires - removeEarly - now; a.on && left > 0 {
			next = min(next, left)
		}
		if a.order.want == yield && a.on {
			next = min(next, yieldPoll)
		}
		if a.order.want != hold || !a.on && !a.refused {
			continue // even if the address is still here, do not claim it
		}
		if m.mayDefend(a, now) {
			m.log.Info("virtual IP was claimed by another host: announcing it again", "vip", a.Addr)
			a.claimed, a.defended = 0, now
			m.sendAnnouncement(a)
		}
		if now >= a.announceAt {
			m.announceAndProbe(a, now)
			if a.on {
				m.wakeClients(a, now)
			}
			a.announceAt = now + a.interval(now)
		}
		next = min(next, a.announceAt-now)
	}
	return max(next, time.Millisecond)
}

// interval returns the interval between announcements or probes.
func (a *address) interval(now time.Duration) time.Duration {
	switch {
	case a.probeUntil > 0:
		return initialProbeEvery
	case now-a.since < 2*announceBurst:
		return announceBurst
	case now < a.contested:
		return announceContested
	case a.conflict != nil:
		return conflictProbeEvery
	}
	return announceIdle
}

// leaseIsNewest reports whether no claim arrived since the last lease. A lease newer than
// the claim proves that this host is the holder; otherwise the claim may be a successor's.
func (a *address) leaseIsNewest() bool { return a.claimed == 0 || a.granted > a.claimed }

// mayDefend reports whether to defend the address against a claim now.
func (m *Manager) mayDefend(a *address, now time.Duration) bool {
	return a.claimed > 0 && a.leaseIsNewest() && a.on && (a.defended == 0 || now-a.defended >= m.cfg.defend)
}

// announceAndProbe announces the address if appropriate, and probes for other holders.
func (m *Manager) announceAndProbe(a *address, now time.Duration) {
	// A conflicting claim is answered only when mayDefend allows it.
	if a.leaseIsNewest() && (a.claimed == 0 && a.conflict == nil || now < a.contested) {
		m.sendAnnouncement(a)
	}
	m.send(a, probeFrame(a.link.mac, a.Addr))
}

// sendAnnouncement announces the address while the lease is valid. It can be stale only if
// the process was paused after the check; the real holder then announces again.
func (m *Manager) sendAnnouncement(a *address) {
	if a.on && !m.leaseExpired(a) {
		m.send(a, announcement(a.link.mac, a.Addr)...)
	}
}

// send sends frames. Failures, such as a link that is down, are logged as debug.
func (m *Manager) send(a *address, frames ...[]byte) {
	for _, f := range frames {
		if err := a.socket.send(f); err != nil {
			m.log.Debug("virtual IP not announced", "vip", a.Addr, "err", err)
			return
		}
	}
}

// handleClaims processes other hosts' claims to the address. A member may be the previous
// or the next holder. A non-member's claim is reported and the address defended (RFC 5227,
// 2.4 c), because a forged or mistyped claim must not take it off a primary. Only an
// address that no member can have held is left to the claimant.
func (m *Manager) handleClaims(a *address, now time.Duration) {
	claimants := a.socket.claimants(a.Addr) // drain the socket even if the address is not held, to drop stale claims
	for _, mac := range claimants {
		if bytes.Equal(mac, a.link.mac) || !a.on && !a.refused || m.kernel.isOwn(mac) {
			continue // two links to one network answer for each other
		}
		member := m.cfg.Member != nil && m.cfg.Member(mac)
		if member && a.order.want == yield {
			m.release(a)
			continue
		}
		if a.claimed == 0 || member { // a member may be a newer holder
			a.claimed = now
		}
		if member && !a.refused {
			continue // for example, a stale announcement after a pause
		}
		if a.conflict.String() != mac.String() {
			m.log.Warn("a host outside the cluster claims the virtual IP", "vip", a.Addr, "mac", mac.String(), "held", a.on)
		}
		a.conflict, a.conflictAt = mac, now
	}
	if a.conflict != nil && now-a.conflictAt > conflictExpiry {
		m.log.Info("no other host claims the virtual IP any more", "vip", a.Addr)
		a.conflict, a.refused, a.probeUntil = nil, false, 0
		m.reconcile()
	}
}
