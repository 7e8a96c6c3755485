package vip

import (
	"bytes"
	"time"
)

const (
	// announceOften is how often it is announced while an earlier holder may still
	// answer; announceAtOnce is for the first moments, as frames get lost.
	announceOften  = 250 * time.Millisecond
	announceAtOnce = 50 * time.Millisecond
	// announceRarely mends what a network forgot.
	announceRarely = 30 * time.Second
	// listenOften is how often a successor is listened for.
	listenOften = 5 * time.Millisecond
	// askOften is how often a stranger is asked whether it is there still.
	askOften = time.Second
	// defendEvery is the shortest time between two announcements that contradict
	// somebody (RFC 5227, DEFEND_INTERVAL): two who both did so at once would never end.
	defendEvery = 10 * time.Second
	// askFirst is how long it is asked whether anybody has an address that no member
	// can have had, before it is taken; askAtOnce is how often.
	askFirst  = 500 * time.Millisecond
	askAtOnce = 100 * time.Millisecond
	// strangerFor is how long a stranger is remembered that does not answer.
	strangerFor = 5 * time.Second
)

// announce says where the addresses are, asks whether anybody else has them, and
// looks at the answers. It gives when to be called next.
func (m *Manager) announce() (next time.Duration) {
	next = lookEvery
	for _, a := range m.addresses {
		now := m.cfg.Boottime()
		m.listen(a, now)
		if a.asking > 0 && now >= a.asking && a.stranger == nil { // nobody has it
			a.asking, a.refused = 0, false
			m.putOn(a)
			m.starts(a)
		}
		if left := a.expires - endEarly - now; a.on && left > 0 {
			next = min(next, left)
		}
		if a.order.want == yield && a.on {
			next = min(next, listenOften)
		}
		if a.order.want != hold || !a.on && !a.refused {
			continue // whatever is there yet, it is not for us to claim it
		}
		if m.mayDefend(a, now) {
			m.log.Info("virtual IP was claimed by somebody else: saying where it is", "vip", a.Addr)
			a.claimed, a.defended = 0, now
			m.say(a)
		}
		if now >= a.speakAt {
			m.speak(a, now)
			if a.on {
				m.wakeClients(a, now)
			}
			a.speakAt = now + a.pause(now)
		}
		next = min(next, a.speakAt-now)
	}
	return max(next, time.Millisecond)
}

// pause is the time between two announcements, or questions.
func (a *address) pause(now time.Duration) time.Duration {
	switch {
	case a.asking > 0:
		return askAtOnce
	case now-a.since < 2*announceAtOnce:
		return announceAtOnce
	case now < a.contested:
		return announceOften
	case a.stranger != nil:
		return askOften
	}
	return announceRarely
}

// leads says that no claim was heard since the last lease came. Who has a lease that is
// younger than another one's claim is the present holder; who waits for one may have a
// successor, and it is that one's claim.
func (a *address) leads() bool { return a.claimed == 0 || a.granted > a.claimed }

// mayDefend says that a claim is to be contradicted now.
func (m *Manager) mayDefend(a *address, now time.Duration) bool {
	return a.claimed > 0 && a.leads() && a.on && (a.defended == 0 || now-a.defended >= m.cfg.defend)
}

// speak announces the address, where that is due, and asks who else has it.
func (m *Manager) speak(a *address, now time.Duration) {
	// While somebody contradicts us it is not for this to answer: see mayDefend.
	if a.leads() && (a.claimed == 0 && a.stranger == nil || now < a.contested) {
		m.say(a)
	}
	m.send(a, question(a.link.mac, a.Addr))
}

// say sends what was not true a moment ago only if this process was stopped in
// between: the holder hears that and speaks again.
func (m *Manager) say(a *address) {
	if a.on && !m.over(a) {
		m.send(a, announcement(a.link.mac, a.Addr)...)
	}
}

// send sends frames. A link that is down is no news.
func (m *Manager) send(a *address, frames ...[]byte) {
	for _, f := range frames {
		if err := a.socket.send(f); err != nil {
			m.log.Debug("virtual IP not announced", "vip", a.Addr, "err", err)
			return
		}
	}
}

// listen looks at who else claims the address. A member may have it still, or may have
// it now. A stranger may not: it is said, and contradicted (RFC 5227, 2.4 c), for a
// claim that is forged or mistyped must not take the address off a primary. Only an
// address that no member can have had before is left to who answers for it.
func (m *Manager) listen(a *address, now time.Duration) {
	heard := a.socket.claimants(a.Addr) // also where it is not held, so that no old ones lie there
	for _, mac := range heard {
		if bytes.Equal(mac, a.link.mac) || !a.on && !a.refused || m.kernel.isOwn(mac) {
			continue // two links to one network answer for each other
		}
		member := m.cfg.Member != nil && m.cfg.Member(mac)
		if member && a.order.want == yield {
			m.takeOff(a)
			continue
		}
		if a.claimed == 0 || member { // a member's may be a newer holder's
			a.claimed = now
		}
		if member && !a.refused {
			continue // it was stopped and announced what it no longer has, say
		}
		if a.stranger.String() != mac.String() {
			m.log.Warn("a host that is no member claims the virtual IP", "vip", a.Addr, "mac", mac.String(), "held", a.on)
		}
		a.stranger, a.strangerAt = mac, now
	}
	if a.stranger != nil && now-a.strangerAt > strangerFor {
		m.log.Info("nobody else has the virtual IP any more", "vip", a.Addr)
		a.stranger, a.refused, a.asking = nil, false, 0
		m.reconcile()
	}
}
