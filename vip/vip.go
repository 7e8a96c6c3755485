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

	"ha/coded"
	"ha/internal/platform"
	"ha/internal/wait"
)

const (
	// dropWait is how long [Manager.Drop] waits for the removal. That usually takes
	// 0.1 ms, and a busy kernel must not delay a fence.
	dropWait = 5 * time.Millisecond
	// minLifetime is the kernel's minimum address lifetime, and its unit.
	minLifetime = time.Second
	// yieldTimeout is how long [Manager.Yield] waits for a successor.
	yieldTimeout = time.Second
)

// Config configures a [Manager].
type Config struct {
	Addresses []Address
	// Member reports whether a link-layer address belongs to a cluster member; nil
	// means never. Only a member may still answer for an address that has not expired.
	Member func(mac net.HardwareAddr) bool
	// First, if set, reports that no other member can have held the addresses. A host that
	// answers for one then keeps it. Otherwise the addresses are taken at once.
	First func() bool
	// Changed, if set, is called after an address is added or removed, and when a
	// conflict begins or ends. It must not block.
	Changed func(Status)
	// Boottime is the clock that leases are measured by; nil: CLOCK_BOOTTIME.
	Boottime func() time.Duration
	Log      *slog.Logger // nil: nothing is logged

	defend time.Duration // overrides defendEvery in tests
}

// Status is the state of one address on this host.
type Status struct {
	Addr      netip.Addr
	Role      Role
	Interface string // the link used
	Held      bool   // the address is on this host
	// Code and Problem describe the current problem, if any.
	Code, Problem string
}

// want is the desired state of a role's addresses.
type want int

const (
	unknown want = iota // leave what an earlier run of the agent put there
	hold
	yield // drop as soon as another member announces the address
	drop
)

// order is the latest instruction for a role's addresses.
type order struct {
	want  want
	until time.Duration // end of the lease, on the boottime clock
	fresh bool          // a lease came since the last pass
}

// Manager holds the addresses of one host. Hold, Drop and Status may be called from
// any goroutine; all other work happens in [Manager.Run].
type Manager struct {
	cfg       Config
	log       *slog.Logger
	kernel    *kernel
	addresses []*address // touched by Open and Run only
	wake      chan struct{}

	mu       sync.Mutex
	orders   map[Role]order
	waiters  []chan struct{} // closed after the next pass has applied the orders
	statuses []Status
	macs     []net.HardwareAddr // distinct MACs of the links; never modified in place

	connected map[netip.Addr]connected
}

// Open finds the interfaces and opens their sockets, without changing anything. It
// detects early whatever would prevent holding the addresses, and returns a [coded.Error].
func Open(cfg Config) (*Manager, error) {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	if cfg.Boottime == nil {
		cfg.Boottime = platform.Boottime
	}
	cfg.defend = cmp.Or(cfg.defend, defendEvery)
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
				return problem(coded.CodeVIPInUse, "choose another address, or remove this one (`ip address del`): ha adds it on the right host",
					"%s is on this host already and is not managed by ha: it would remain when this host must not serve", c.Addr)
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

// MACs returns the link-layer addresses that this host's addresses are announced with.
func (m *Manager) MACs() []net.HardwareAddr {
	m.mu.Lock()
	defer m.mu.Unlock()
	return append([]net.HardwareAddr(nil), m.macs...)
}

// Hold gives this host the role until a time on the boottime clock. The time is absolute
// because the process may be paused during the call. Hold returns at once; the addresses
// are added or renewed a moment later.
func (m *Manager) Hold(role Role, until time.Duration) {
	m.mu.Lock()
	m.orders[role] = order{hold, until, true}
	m.mu.Unlock()
	m.wakeUp()
}

// Drop takes the role from this host. It waits at most a few milliseconds for the removal:
// the caller has more urgent work, and the addresses expire anyway.
func (m *Manager) Drop(role Role) {
	done := make(chan struct{})
	m.mu.Lock()
	m.orders[role] = order{want: drop}
	m.waiters = append(m.waiters, done)
	m.mu.Unlock()
	m.wakeUp()
	t := time.NewTimer(dropWait)
	defer t.Stop()
	select {
	case <-done:
	case <-t.C:
	}
}

// Yield gives up the role when another member may be about to take it. The addresses stay,
// unannounced, until that member announces them, for at most a second and never past the
// lease. Clients are refused meanwhile; without the address their SYN would be lost and
// resent only after a second. Yield returns at once.
func (m *Manager) Yield(role Role) {
	m.mu.Lock()
	if o := m.orders[role]; o.want == hold {
		m.orders[role] = order{want: yield, until: min(o.until, m.cfg.Boottime()+yieldTimeout)}
	}
	m.mu.Unlock()
	m.wakeUp()
}

func (m *Manager) wakeUp() {
	wait.Signal(m.wake)
}

// Status returns the state of each address, in configuration order.
func (m *Manager) Status() []Status {
	m.mu.Lock()
	defer m.mu.Unlock()
	return append([]Status(nil), m.statuses...)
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

// applyOrders applies the latest orders. It runs before the slower steps of a pass.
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
		if a.order = orders[a.Role]; a.order.fresh {
			a.granted = m.cfg.Boottime()
		}
		switch {
		case a.order.want == drop:
			a.conflict, a.refused, a.probeUntil, a.claimed = nil, false, 0, 0
			m.release(a)
		case (a.order.want == hold || a.order.want == yield) && m.leaseExpired(a):
			m.release(a)
		case a.order.want == hold && before != hold:
			m.begin(a)
		case a.order.want == hold && a.order.fresh && !a.refused:
			m.addOrRenew(a)
		case m.expiring(a) && a.order.want == hold && a.order.until-m.cfg.Boottime() >= minLifetime && !a.refused:
			m.addOrRenew(a) // the fraction lost by rounding down now allows another whole second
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
