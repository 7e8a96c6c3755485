package vip

import (
	"bytes"
	"time"
)

const (
	// announceContested is how often a virtual IP is announced while its previous holder may still answer for it.
	// The shorter announceBurst applies right after the address is added, in case a frame is lost.
	announceContested = 250 * time.Millisecond
	announceBurst     = 50 * time.Millisecond
	// announceIdle is how often a virtual IP is normally announced, to refresh the neighbours' ARP caches.
	announceIdle = 30 * time.Second
	// yieldPoll is how often to check whether the next holder of a virtual IP has announced it.
	yieldPoll = 5 * time.Millisecond
	// conflictProbeEvery is how often to probe while a host outside the cluster claims the virtual IP.
	conflictProbeEvery = time.Second
	// defendEvery is the minimum time between two announcements that answer another host's claim to the
	// address (DEFEND_INTERVAL in RFC 5227). Without it, two hosts would answer each other forever.
	defendEvery = 10 * time.Second
	// Before a virtual IP is added for the first time in a cluster, the network is probed for another host
	// that uses it. initialProbeFor is how long to probe, and initialProbeEvery is the time between probes.
	initialProbeFor   = 500 * time.Millisecond
	initialProbeEvery = 100 * time.Millisecond
	// conflictExpiry is how long an address conflict is still reported after the other host's last claim.
	conflictExpiry = 5 * time.Second
)

// announce announces the virtual IPs, probes for other hosts that use them, and handles the
// replies. It returns how long to wait before it is called again.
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
			continue // do not announce an address that is being given up, even if it is still on the interface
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

// leaseIsNewest reports whether this host's lease was granted after any unanswered claim to the address by another
// host. A claim that is newer than the lease may come from the legitimate next holder.
func (a *address) leaseIsNewest() bool { return a.claimed == 0 || a.granted > a.claimed }

// mayDefend reports whether this host may now answer another host's claim by announcing the address again.
func (m *Manager) mayDefend(a *address, now time.Duration) bool {
	return a.claimed > 0 && a.leaseIsNewest() && a.on && (a.defended == 0 || now-a.defended >= m.cfg.defend)
}

// announceAndProbe announces the address unless it is in dispute, and probes for other hosts that use it.
func (m *Manager) announceAndProbe(a *address, now time.Duration) {
	// While the previous holder may still have the address, announce despite claims. Later, mayDefend decides.
	if a.leaseIsNewest() && (a.claimed == 0 && a.conflict == nil || now < a.contested) {
		m.sendAnnouncement(a)
	}
	m.send(a, probeFrame(a.link.mac, a.Addr))
}

// sendAnnouncement announces the address if this host's lease is valid. If the process is paused after
// the check, a stale announcement may go out; the real holder then announces the address again.
func (m *Manager) sendAnnouncement(a *address) {
	if a.on && !m.leaseExpired(a) {
		m.send(a, announcement(a.link.mac, a.Addr)...)
	}
}

// send sends frames on the address's interface. A failure, such as a link that is down, is only logged.
func (m *Manager) send(a *address, frames ...[]byte) {
	for _, f := range frames {
		if err := a.socket.send(f); err != nil {
			m.log.Debug("virtual IP not announced", "vip", a.Addr, "err", err)
			return
		}
	}
}

// handleClaims processes the frames in which other hosts claim the address. A member that claims it is the previous
// or the next holder. A claim from outside the cluster is reported as a conflict, but this host keeps the address
// (RFC 5227, 2.4 c), so that a misconfigured host cannot take it from the primary. The exception is the cluster's
// first use of the address: then this host does not add it.
func (m *Manager) handleClaims(a *address, now time.Duration) {
	claimants := a.socket.claimants(a.Addr) // drain the socket even if the address is not held, to drop stale claims
	for _, mac := range claimants {
		if bytes.Equal(mac, a.link.mac) || !a.on && !a.refused || m.kernel.isOwn(mac) {
			continue // skip claims to an address that is not wanted here, and claims from this host's own interfaces
		}
		member := m.cfg.Member != nil && m.cfg.Member(mac)
		if member && a.order.want == yield {
			m.release(a)
			continue
		}
		if a.claimed == 0 || member { // a member's claim always counts, because the member may have a newer lease
			a.claimed = now
		}
		if member && !a.refused {
			continue // a member's claim is no conflict: it may be a late announcement from a paused agent
		}
		if a.conflict.String() != mac.String() {
			m.log.Warn("a host outside the cluster claims the virtual IP", "vip", a.Addr, "mac", mac.String(), "held", a.on)
		}
		a.conflict, a.conflictAt = mac, now
	}
	if a.conflict != nil && now-a.conflictAt > conflictExpiry {
		m.log.Info("no other host claims the virtual IP any more", "vip", a.Addr)
		a.conflict = nil
		a.refused = false
		a.probeUntil = 0
		m.reconcile()
	}
}
