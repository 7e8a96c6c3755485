package vip

import (
	"bytes"
	"cmp"
	"context"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"ha/internal/coded"
	"ha/internal/platform"
	"ha/internal/wait"
)

const (
	// dropWait is how long [Manager.Drop] waits for a virtual IP to be removed, which usually takes 0.1 ms.
	// The wait is short so that a busy kernel cannot delay fencing the server.
	dropWait = 5 * time.Millisecond
	// minLifetime is the shortest lifetime that the kernel accepts for an address. Lifetimes are multiples of it.
	minLifetime = time.Second
	// yieldTimeout is how long [Manager.Yield] keeps a virtual IP while waiting for another member to announce it.
	yieldTimeout = time.Second
)

// Config configures a [Manager].
type Config struct {
	Addresses []Address
	// Member reports whether a MAC address belongs to a cluster member. If Member is nil, none does. Another
	// host that answers for a virtual IP counts as a conflict unless it is a member.
	Member func(mac net.HardwareAddr) bool
	// First, if set, reports whether no other member can have held the virtual IPs yet. In that case the network
	// is probed first, and an address that another host uses is not added. Otherwise addresses are added at once.
	First func() bool
	// Changed, if set, is called after an address is added or removed, and when a
	// conflict begins or ends. It must not block.
	Changed func(Status)
	// Boottime is the clock by which leases are measured. If it is nil, CLOCK_BOOTTIME is used.
	Boottime func() time.Duration
	Log      *slog.Logger // if nil, nothing is logged

	defend time.Duration // overrides defendEvery in tests
	reset  time.Duration // overrides resetTimeout in tests
}

// Status is the state of one address on this host.
type Status struct {
	Addr      netip.Addr
	Role      Role
	Interface string // the name of the network interface
	Held      bool   // the address is on this host
	// Code and Problem describe the current problem, if any.
	Code, Problem string
}

// want is what this host should do with the virtual IPs of a role: hold them, yield them or drop them.
type want int

const (
	unknown want = iota // no decision yet: leave any address that an earlier run of the agent added
	hold
	yield // keep the address only until another member announces it
	drop
)

// order records the latest call of Hold, Yield or Drop for a role.
type order struct {
	want  want
	until time.Duration // end of the lease, on the boottime clock
	fresh bool          // Hold was called since Run last applied the orders
}

// Manager manages the virtual IPs of one host. Hold, Drop and Status may be called from
// any goroutine; all other work happens in [Manager.Run].
type Manager struct {
	cfg       Config
	log       *slog.Logger
	kernel    *kernel
	addresses []*address // accessed only by Open and Run, so it needs no lock
	wake      chan struct{}

	mu       sync.Mutex
	orders   map[Role]order
	waiters  []chan struct{} // channels on which Drop waits; Run closes them after it has applied the orders
	statuses []Status
	macs     []net.HardwareAddr // distinct MACs of the links; never modified in place

	connected map[netip.Addr]connected
}

// Open finds the network interfaces and opens their sockets, without changing any address. If it finds a
// problem that would keep this host from holding a virtual IP, it returns a [coded.Error].
func Open(cfg Config) (*Manager, error) {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	if cfg.Boottime == nil {
		cfg.Boottime = platform.Boottime
	}
	cfg.defend = cmp.Or(cfg.defend, defendEvery)
	cfg.reset = cmp.Or(cfg.reset, resetTimeout)
	k, err := openKernel()
	if err != nil {
		return nil, err
	}
	m := &Manager{cfg: cfg, log: cfg.Log, kernel: k, wake: make(chan struct{}, 1), orders: make(map[Role]order), connected: make(map[netip.Addr]connected)}
	if err := m.open(); err != nil {
		m.Close()
		return nil, err
	}
	m.publish()
	return m, nil
}

func (m *Manager) open() error {
	if err := m.kernel.checkPermission(); err != nil {
		return err
	}
	list, err := m.kernel.addresses()
	if err != nil {
		return err
	}
	for _, c := range m.cfg.Addresses {
		a := &address{Address: c}
		if err := a.attach(m.kernel); err != nil {
			return err
		}
		m.addresses = append(m.addresses, a)
		for _, e := range list {
			switch {
			case !isAddr(e, c.Addr):
			case isManaged(e, c.Addr):
				a.on = e.LinkIndex == a.link.index
			default:
				return problem(coded.CodeVIPInUse,
					"choose another address, or remove the existing address with `ip address del`: ha adds the virtual IP to the right host itself",
					"%s is on this host already and is not managed by ha, so it would stay here after a failover", c.Addr)
			}
		}
	}
	return nil
}

// Close closes the sockets. Run must have returned. Addresses stay until their
// lifetime ends, so that a restarted agent can take them over.
func (m *Manager) Close() {
	for _, a := range m.addresses {
		a.socket.close()
	}
	m.kernel.close()
}

// MACs returns the MAC addresses of the interfaces on which this host announces its virtual IPs.
func (m *Manager) MACs() []net.HardwareAddr {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.macs)
}

// Hold makes this host hold the virtual IPs of a role until a time on the boottime clock. The time is
// absolute because the process may be paused during the call. Hold returns at once; the addresses
// are added or renewed a moment later.
func (m *Manager) Hold(role Role, until time.Duration) {
	m.mu.Lock()
	m.orders[role] = order{hold, until, true}
	m.mu.Unlock()
	wait.Signal(m.wake)
}

// Drop removes the virtual IPs of a role from this host. It waits at most a few milliseconds for the
// removal, because the caller has more urgent work and the addresses expire anyway.
func (m *Manager) Drop(role Role) {
	done := make(chan struct{})
	m.mu.Lock()
	m.orders[role] = order{want: drop}
	m.waiters = append(m.waiters, done)
	m.mu.Unlock()
	wait.Signal(m.wake)
	select {
	case <-done:
	case <-time.After(dropWait):
	}
}

// Yield gives up the virtual IPs of a role, without blocking. They stay on this host until another member announces
// them, but at most for a second and never past the lease. Meanwhile a connecting client is refused at once. If no
// host had the address, the client's SYN would be lost and it would wait a second before retrying.
func (m *Manager) Yield(role Role) {
	m.mu.Lock()
	if o := m.orders[role]; o.want == hold {
		m.orders[role] = order{want: yield, until: min(o.until, m.cfg.Boottime()+yieldTimeout)}
	}
	m.mu.Unlock()
	wait.Signal(m.wake)
}

// Status returns the state of each address, in configuration order.
func (m *Manager) Status() []Status {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.statuses)
}

// Run maintains the addresses until ctx ends, and then leaves them in place: see [Manager.Close].
func (m *Manager) Run(ctx context.Context) error {
	timer := time.NewTimer(0)
	defer timer.Stop()
	var reconciled time.Duration
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-m.wake:
		case <-timer.C:
		}
		m.applyOrders()
		if now := m.cfg.Boottime(); reconciled == 0 || now-reconciled >= reconcileEvery {
			reconciled = now
			m.reconcile()
		}
		next := m.announce()
		m.publish()
		timer.Reset(min(next, reconcileEvery))
	}
}

// applyOrders adds, renews or removes virtual IPs according to the latest calls of Hold, Yield and Drop.
func (m *Manager) applyOrders() {
	m.mu.Lock()
	orders := make(map[Role]order)
	for role, o := range m.orders {
		orders[role] = o
		o.fresh = false
		m.orders[role] = o
	}
	waiters := m.waiters
	m.waiters = nil
	m.mu.Unlock()
	for _, a := range m.addresses {
		before := a.order.want
		a.order = orders[a.Role]
		if a.order.fresh {
			a.granted = m.cfg.Boottime()
		}
		switch {
		case a.order.want == drop:
			a.conflict = nil
			a.refused = false
			a.probeUntil = 0
			a.claimed = 0
			m.release(a)
		case (a.order.want == hold || a.order.want == yield) && m.leaseExpired(a):
			m.release(a)
		case a.order.want == hold && before != hold:
			m.begin(a)
		case a.order.want == hold && a.order.fresh && !a.refused:
			m.addOrRenew(a)
		case m.expiring(a) && a.order.want == hold && a.order.until-m.cfg.Boottime() >= minLifetime && !a.refused:
			m.addOrRenew(a) // the lifetime was rounded down, and the lease now has room for another whole second
		case m.expiring(a) && a.order.want != unknown:
			m.release(a)
		}
	}
	for _, w := range waiters {
		close(w)
	}
}

// publish updates the status and calls Changed for each change.
func (m *Manager) publish() {
	var statuses, changed []Status
	var macs []net.HardwareAddr
	for _, a := range m.addresses {
		if !slices.ContainsFunc(macs, func(mac net.HardwareAddr) bool { return bytes.Equal(mac, a.link.mac) }) {
			macs = append(macs, a.link.mac)
		}
		s := a.status()
		statuses = append(statuses, s)
		if a.published != s {
			if a.published.Addr.IsValid() {
				changed = append(changed, s)
			}
			a.published = s
		}
	}
	m.mu.Lock()
	m.statuses, m.macs = statuses, macs
	m.mu.Unlock()
	for _, s := range changed {
		if m.cfg.Changed != nil {
			m.cfg.Changed(s)
		}
	}
}
