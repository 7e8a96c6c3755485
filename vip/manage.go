// This file adds, renews and removes one virtual IP within its lease.

package vip

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net"
	"time"

	"golang.org/x/sys/unix"

	"ha/internal/coded"
)

const (
	// reconcileEvery is how often the host's addresses are checked.
	reconcileEvery = time.Second
	// handover is how long a virtual IP can stay on its previous host after that host's lease has ended,
	// because the kernel counts lifetimes in whole seconds and removes addresses late (S4 in docs/design/safety.md).
	handover = 1500 * time.Millisecond
	// removeEarly is how long before its expiry the agent removes a virtual IP. If the kernel removed the address
	// first, the agent could no longer reset the connections to it.
	removeEarly = 200 * time.Millisecond
	// resetTimeout limits the time spent on resetting connections, after which the virtual IP is removed
	// anyway. It is enough for over 10,000 connections, and must be less than removeEarly.
	resetTimeout = 180 * time.Millisecond
)

// address is the state of one virtual IP on this host.
type address struct {
	Address
	link      link
	socket    *socket
	order     order
	published Status

	on         bool
	expires    time.Duration // when the kernel drops the address; 0 if unknown
	since      time.Duration // when this host became the holder of the address
	contested  time.Duration // until this time, the previous holder may still have the address too
	announceAt time.Duration // when the next announcement and probe are due
	failed     error         // why the address could not be added

	granted  time.Duration // when this host last got a lease for the address
	claimed  time.Duration // when another host claimed the address, if this host has not answered yet; otherwise 0
	defended time.Duration // when this host last answered a claim with an announcement; 0 if never

	conflict   net.HardwareAddr // the MAC address of a host outside the cluster that claims the address
	conflictAt time.Duration    // when the host outside the cluster last claimed the address
	refused    bool             // the address was not added, because another host uses it or the initial probe is still running
	probeUntil time.Duration    // when the initial probe ends; 0 if none is running
}

// attach finds the network interface for the address, and opens a packet socket on that interface.
func (a *address) attach(k *kernel) error {
	l, err := k.linkFor(a.Address)
	if err != nil {
		return err
	}
	s, err := openSocket(l.index, a.Addr)
	if errors.Is(err, unix.EPERM) {
		return problem(coded.CodeVIPCapability, capabilityHint, "this process lacks the permission to send raw network packets (CAP_NET_RAW): %w", err)
	}
	if err != nil {
		return problem(coded.CodeVIPInterface, "", "%s on %s: %w", a.Addr, l.name, err)
	}
	if a.socket != nil {
		a.socket.close()
	}
	a.link, a.socket = l, s
	return nil
}

func (a *address) status() Status {
	s := Status{Addr: a.Addr, Role: a.Role, Interface: a.link.name, Held: a.on}
	switch {
	case a.conflict != nil && a.refused:
		s.Code, s.Problem = coded.CodeVIPDuplicate, fmt.Sprintf("the host %s has the address %s and is not a member of the cluster, "+
			"so the virtual IP was not added on this host", a.conflict, a.Addr)
	case a.conflict != nil:
		s.Code, s.Problem = coded.CodeVIPDuplicate, fmt.Sprintf("the host %s also uses the address %s and is not a member of the cluster", a.conflict, a.Addr)
	case a.failed != nil:
		s.Code, s.Problem = cmp.Or(coded.CodeOf(a.failed), coded.CodeVIPFailed), fmt.Sprintf("%s on %s: %s", a.Addr, a.link.name, a.failed)
	}
	return s
}

func (m *Manager) leaseExpired(a *address) bool { return m.cfg.Boottime() >= a.order.until }

// begin adds a virtual IP that has just been assigned to this host. If the cluster has never used the address,
// begin instead starts probing whether another host uses it.
func (m *Manager) begin(a *address) {
	// Claims are dated when they are read. Those of the previous holder would seem newer than this host's lease, and
	// delay the announcement until its renewal.
	a.socket.discard()
	if !a.on && m.cfg.First != nil && m.cfg.First() {
		a.refused, a.announceAt = true, 0
		a.probeUntil = m.cfg.Boottime() + initialProbeFor
		return
	}
	m.addOrRenew(a)
	m.markAcquired(a)
}

// markAcquired records that this host has just become the holder of the address.
func (m *Manager) markAcquired(a *address) {
	now := m.cfg.Boottime()
	a.since = now
	a.announceAt = now
	a.contested = a.order.until + handover
}

// addOrRenew adds the address or renews its lifetime.
func (m *Manager) addOrRenew(a *address) {
	now := m.cfg.Boottime()
	left := a.order.until - now
	if left < minLifetime {
		return // less than a second of the lease is left, which is too short for a kernel lifetime
	}
	err := m.kernel.put(a.link, a.Addr, int(left/time.Second))
	if errors.Is(err, unix.ENODEV) { // the network interface was deleted and created again
		if err = a.attach(m.kernel); err == nil {
			a.announceAt = 0 // announce at once, because the new interface may have another MAC address
			err = m.kernel.put(a.link, a.Addr, int(left/time.Second))
		}
	}
	if err != nil && (a.failed == nil || a.failed.Error() != err.Error()) {
		m.log.Error("cannot add the virtual IP", "vip", a.Addr, "interface", a.link.name, "err", err)
	}
	a.failed = err
	if err != nil {
		return
	}
	a.expires = now + left.Truncate(minLifetime)
	if !a.on {
		a.on, a.announceAt = true, 0 // another host may have had it meanwhile
		m.log.Info("virtual IP added", "vip", a.Addr, "interface", a.link.name, "left", left.Round(time.Millisecond))
	}
	// The process may have been paused past the end of the lease.
	if m.leaseExpired(a) {
		m.release(a)
	}
}

// expiring reports whether the kernel is about to drop the address.
func (m *Manager) expiring(a *address) bool {
	return a.on && a.expires > 0 && m.cfg.Boottime() >= a.expires-removeEarly
}

// release resets the connections to a virtual IP and removes the address. If the removal fails, Run retries it.
func (m *Manager) release(a *address) {
	if !a.on {
		return
	}
	ended, err := resetConnections(a.Addr, m.cfg.reset)
	if err != nil { // for example, the kernel lacks SOCK_DESTROY
		m.log.Debug("cannot reset the connections to the virtual IP", "vip", a.Addr, "err", err)
	}
	e := *entry(a.Addr, 0)
	e.LinkIndex = a.link.index
	if err := m.kernel.remove(e); err != nil {
		m.log.Error("cannot remove the virtual IP: the kernel will remove it when its lifetime ends", "vip", a.Addr, "interface", a.link.name, "err", err)
		return
	}
	a.on, a.expires = false, 0
	m.log.Info("virtual IP removed", "vip", a.Addr, "interface", a.link.name, "connections", ended)
}

// reconcile adds and removes virtual IPs until this host has exactly those that it should have. This undoes
// changes made outside of ha.
func (m *Manager) reconcile() {
	list, err := m.kernel.addresses()
	if err != nil {
		m.log.Warn("cannot check the virtual IPs", "err", err)
		return
	}
	for _, a := range m.addresses {
		if mac := m.kernel.mac(a.link); !bytes.Equal(mac, a.link.mac) { // the MAC address has changed, for example because a bonded interface failed over
			a.link.mac, a.announceAt = mac, 0
			if a.order.want == hold {
				m.sendAnnouncement(a)
			}
		}
		was := a.on
		a.on = false
		for _, e := range list {
			switch {
			case !isAddr(e, a.Addr):
			case e.LinkIndex == a.link.index && isManaged(e, a.Addr):
				a.on = true
			case a.order.want == unknown:
			default: // the address was not added by ha, and would stay after the lease ends
				m.log.Warn("virtual IP was added outside of ha: removing it", "vip", a.Addr, "as", e.IPNet)
				if err := m.kernel.remove(e); err != nil {
					m.log.Error("cannot remove the virtual IP", "vip", a.Addr, "err", err)
				}
			}
		}
		switch {
		case a.on && (a.order.want == drop || a.refused):
			m.release(a) // an earlier run of the agent left the address behind
		case !a.on && a.order.want == hold && !a.refused && !m.leaseExpired(a):
			if was {
				m.log.Warn("virtual IP disappeared: adding it again", "vip", a.Addr)
			}
			m.addOrRenew(a)
		}
	}
}
