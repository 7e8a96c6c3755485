package vip

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"ha/internal/coded"
	"ha/internal/polltest"
	"ha/internal/wait"
)

const lease = 5 * time.Second

// An address gets the lease as its lifetime, is never a source address, is announced,
// and is removed as soon as the role is dropped.
func TestHoldAndDrop(t *testing.T) {
	t.Parallel()
	h := twoHosts(t)
	m := h.open(t, Config{})
	for _, vip := range []netip.Addr{vip4, vip6} {
		h.mislead(t, vip)
	}
	m.Hold(Primary, boottime()+lease-10*time.Millisecond)
	for _, vip := range []netip.Addr{vip4, vip6} {
		polltest.Eventually(t, time.Second, "put on", func() bool { return len(find(t, h.here, vip)) == 1 })
		e := find(t, h.here, vip)[0]
		if ones, bits := e.Mask.Size(); e.ValidLft < 3 || e.ValidLft > 4 || e.PreferedLft != 0 || ones != bits {
			t.Errorf("%s is on for %d s, preferred for %d s", e.IPNet, e.ValidLft, e.PreferedLft)
		}
		took := polltest.Eventually(t, time.Second, "the peer knows", func() bool { return h.cachedMAC(t, vip) == h.mac(t) })
		t.Logf("%s: the peer knew after %s", vip, took)
	}
	applied(t, m) // the status is published after the announcement
	for _, s := range m.Status() {
		if !s.Held || s.Interface != cable || s.Problem != "" {
			t.Errorf("%+v", s)
		}
	}
	m.Drop(Primary)
	for _, vip := range []netip.Addr{vip4, vip6} {
		polltest.Eventually(t, time.Second, "taken off", func() bool { return len(find(t, h.here, vip)) == 0 })
	}
}

// Drop returns after dropWait even if the addresses are not removed by then.
func TestDropWaitsBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &Manager{wake: make(chan struct{}, 1), orders: map[Role]order{}} // Run is not called
		began := time.Now()
		m.Drop(Primary)
		if took := time.Since(began); took != dropWait {
			t.Errorf("Drop took %s", took)
		}
	})
}

// Each grant renews the address, except in the lease's last second. Without grants it expires.
func TestRenewedAndOver(t *testing.T) {
	t.Parallel()
	h := twoHosts(t)
	m := h.open(t, Config{})
	stop := renew(t, m, Primary, 2*time.Second)
	polltest.Eventually(t, time.Second, "put on", func() bool { return len(find(t, h.here, vip4)) == 1 && len(find(t, h.here, vip6)) == 1 })
	for began := time.Now(); time.Since(began) < 3*time.Second; { // longer than a lease
		if len(find(t, h.here, vip4)) != 1 || len(find(t, h.here, vip6)) != 1 {
			t.Fatal("gone under a lease")
		}
	}
	stop()
	m.Hold(Primary, boottime()+900*time.Millisecond) // a grant that came late
	polltest.Eventually(t, 900*time.Millisecond+handover, "gone with the lease", func() bool {
		return len(find(t, h.here, vip4)) == 0 && len(find(t, h.here, vip6)) == 0
	})
}

// A lease that arrives expired, as after a pause, adds and announces nothing.
func TestLeaseArrivesExpired(t *testing.T) {
	t.Parallel()
	h := twoHosts(t)
	m := h.open(t, Config{})
	h.mislead(t, vip4)
	m.Hold(Primary, boottime()-time.Millisecond)
	applied(t, m)
	if len(find(t, h.here, vip4)) != 0 || m.Status()[0].Held || h.cachedMAC(t, vip4) != oldMAC.String() {
		t.Errorf("%+v, the peer believes %s", m.Status(), h.cachedMAC(t, vip4))
	}
}

// Manual changes are undone, and an address left by an earlier run is removed if this
// host lacks the role.
func TestReconcile(t *testing.T) {
	t.Parallel()
	h := twoHosts(t)
	l, err := h.here.LinkByName(cable)
	must(t, err)
	must(t, h.here.AddrReplace(l, entry(vip4, 60))) // of an earlier run
	m := h.open(t, Config{})
	if s := m.Status(); !s[0].Held || s[1].Held {
		t.Errorf("what an earlier run left is not seen: %+v", s)
	}
	wait.Signal(m.wake)
	if len(find(t, h.here, vip4)) != 1 {
		t.Error("taken off before it was known whether this host has the role")
	}
	m.Drop(Primary)
	polltest.Eventually(t, time.Second, "left over, taken off", func() bool { return len(find(t, h.here, vip4)) == 0 })

	must(t, h.here.AddrReplace(l, entry(vip4, 60))) // while the role is elsewhere
	polltest.Eventually(t, 3*time.Second, "taken off", func() bool { return len(find(t, h.here, vip4)) == 0 })

	m.Hold(Primary, boottime()+time.Minute)
	polltest.Eventually(t, time.Second, "put on", func() bool { return len(find(t, h.here, vip6)) == 1 })
	for _, vip := range []netip.Addr{vip4, vip6} {
		must(t, h.here.AddrDel(l, entry(vip, 0)))
	}
	polltest.Eventually(t, 3*time.Second, "put back", func() bool {
		return len(find(t, h.here, vip4)) == 1 && len(find(t, h.here, vip6)) == 1
	})
	add(t, h.here, cable, "10.9.0.100/24") // for ever: it would outlive the lease
	polltest.Eventually(t, 3*time.Second, "the one by hand taken off", func() bool {
		e := find(t, h.here, vip4)
		return len(e) == 1 && isManaged(e[0], vip4)
	})

	h.mislead(t, vip4)
	mac := net.HardwareAddr{2, 0, 0, 0, 0, 0x42}
	must(t, h.here.LinkSetHardwareAddr(l, mac))
	polltest.Eventually(t, 3*time.Second, "other agents are notified", func() bool { // gossip asks from its own goroutine
		macs := m.MACs()
		return len(macs) == 1 && macs[0].String() == mac.String()
	})
	polltest.Eventually(t, 3*time.Second, "the peer knows the new link-layer address", func() bool { return h.cachedMAC(t, vip4) == mac.String() })
}

// A recreated link has a new index and no addresses.
func TestLinkRecreated(t *testing.T) {
	t.Parallel()
	h := twoHosts(t)
	m := h.open(t, Config{Addresses: []Address{{Addr: vip4, Interface: cable, Role: Primary}}})
	renew(t, m, Primary, lease)
	polltest.Eventually(t, time.Second, "put on", func() bool { return len(find(t, h.here, vip4)) == 1 })
	l, err := h.here.LinkByName(cable)
	must(t, err)
	must(t, h.here.LinkDel(l))
	polltest.Eventually(t, 3*time.Second, "said", func() bool { return m.Status()[0].Code == coded.CodeVIPInterface && !m.Status()[0].Held })
	must(t, h.here.LinkAdd(&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: cable}, PeerName: "peer1"}))
	polltest.Eventually(t, 3*time.Second, "put back", func() bool {
		return len(find(t, h.here, vip4)) == 1 && m.Status()[0].Held && m.Status()[0].Problem == ""
	})
}

// The addresses of the two roles are independent.
func TestRoles(t *testing.T) {
	t.Parallel()
	h := twoHosts(t)
	var mu sync.Mutex
	moved := ""
	m := h.open(t, Config{
		Addresses: []Address{{Addr: vip4, Role: Primary}, {Addr: vip6, Role: Reader}},
		Changed: func(s Status) {
			mu.Lock()
			defer mu.Unlock()
			moved += map[bool]string{true: "+", false: "-"}[s.Held] + string(s.Role) + " "
		},
	})
	has := func(a, b int) func() bool {
		return func() bool { return len(find(t, h.here, vip4)) == a && len(find(t, h.here, vip6)) == b }
	}
	m.Hold(Reader, boottime()+lease)
	polltest.Eventually(t, time.Second, "reader", has(0, 1))
	m.Hold(Primary, boottime()+lease)
	polltest.Eventually(t, time.Second, "both", has(1, 1))
	m.Drop(Reader)
	polltest.Eventually(t, time.Second, "primary", has(1, 0))
	m.Drop(Primary)
	polltest.Eventually(t, time.Second, "none", has(0, 0))
	polltest.Eventually(t, time.Second, "notified", func() bool {
		mu.Lock()
		defer mu.Unlock()
		return moved == "+reader +primary -reader -primary "
	})
}

// The address of an agent that is killed or frozen goes by itself (S4).
func TestAgentKilled(t *testing.T) {
	for name, sig := range map[string]syscall.Signal{"killed": syscall.SIGKILL, "frozen": syscall.SIGSTOP} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := twoHosts(t)
			const lease = 3 * time.Second
			cmd := exec.Command(os.Args[0], "-test.run=^TestHolder$")
			cmd.Env = append(os.Environ(), "VIP_TEST_HOLDER="+lease.String())
			must(t, cmd.Start()) // from this thread: in its namespace
			t.Cleanup(func() {
				_ = cmd.Process.Kill()
				_ = cmd.Wait()
			})
			both := func(n int) func() bool {
				return func() bool { return len(find(t, h.here, vip4)) == n && len(find(t, h.here, vip6)) == n }
			}
			polltest.Eventually(t, 10*time.Second, "put on", both(1))
			must(t, cmd.Process.Signal(sig))
			took := polltest.Eventually(t, lease+handover, "gone with the lease", both(0))
			t.Logf("gone %s after the signal", took.Round(time.Millisecond))
			if took < time.Second {
				t.Errorf("gone after %s: an agent may be away for less than its lease", took)
			}
		})
	}
}

// TestHolder is the helper process that TestAgentKilled kills.
//
//ha:run none=manual
func TestHolder(t *testing.T) {
	lease, err := time.ParseDuration(os.Getenv("VIP_TEST_HOLDER"))
	if err != nil {
		t.Skip("for TestAgentKilled only")
	}
	m, err := Open(Config{Addresses: []Address{{Addr: vip4, Role: Primary}, {Addr: vip6, Role: Primary}}})
	must(t, err)
	renew(t, m, Primary, lease)
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	_ = m.Run(ctx)
}

// A non-member that has the address is reported. A successor takes the address anyway,
// unless no member can have held it before.
func TestDuplicate(t *testing.T) {
	for name, c := range map[string]struct{ member, first bool }{"outsider": {}, "member": {member: true}, "first": {first: true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := twoHosts(t)
			add(t, h.there, cable, "10.9.0.100/24")
			add(t, h.there, cable, "fd00:9::100/64")
			m := h.open(t, Config{Member: func(net.HardwareAddr) bool { return c.member }, First: func() bool { return c.first }})
			all := func(ok func(Status) bool) func() bool {
				return func() bool { s := m.Status(); return ok(s[0]) && ok(s[1]) }
			}
			claims, err := m.Probe(t.Context(), 0)
			if err != nil || len(claims) != 2 || claims[0].Addr != vip4 || claims[1].Addr != vip6 {
				t.Errorf("asked who has them: %v, %v", claims, err)
			}
			renew(t, m, Primary, 2*time.Second)
			code := coded.CodeVIPDuplicate
			if c.member {
				code = ""
			}
			polltest.Eventually(t, 3*time.Second, "seen", all(func(s Status) bool { return s.Held != c.first && s.Code == code }))
			for began := time.Now(); time.Since(began) < 5*time.Second; time.Sleep(5 * time.Millisecond) { // longer than an earlier holder may have it
				if !all(func(s Status) bool { return s.Held != c.first && s.Code == code })() {
					t.Fatalf("%+v", m.Status())
				}
				if got := len(find(t, h.here, vip4)) == 1; got == c.first {
					t.Fatalf("on this host: %v", got)
				}
			}
			for _, vip := range []netip.Addr{vip4, vip6} {
				must(t, h.there.AddrDel(nil, &find(t, h.there, vip)[0]))
			}
			polltest.Eventually(t, 10*time.Second, "all is well", all(func(s Status) bool { return s.Held && s.Code == "" }))
			if claims, err := m.Probe(t.Context(), time.Minute); err != nil || len(claims) != 0 {
				t.Errorf("asked who has them: %v, %v", claims, err)
			}
		})
	}
}

// What the previous holder announced before this host got its lease does not delay this host's announcement.
func TestEarlierClaimsAreIgnored(t *testing.T) {
	t.Parallel()
	h := twoHosts(t)
	m := h.open(t, Config{Member: func(net.HardwareAddr) bool { return true }})
	applied(t, m)
	addresses := []netip.Addr{vip4, vip6}
	for _, vip := range addresses {
		h.mislead(t, vip)
		previous := h.listen(t, vip)
		for range 100 {
			must(t, previous.send(announcement(oldMAC, vip)[0]))
		}
	}
	m.Hold(Primary, boottime()+lease) // never renewed
	for _, vip := range addresses {
		polltest.Eventually(t, time.Second, "announced", func() bool { return h.cachedMAC(t, vip) == h.mac(t) })
	}
}

// An address that is added only with a later lease is announced then, and not at the next routine announcement.
func TestAnnouncedAfterLapse(t *testing.T) {
	t.Parallel()
	h := twoHosts(t)
	var ahead atomic.Int64
	now := func() time.Duration { return boottime() + time.Duration(ahead.Load()) }
	m := h.open(t, Config{Boottime: now})
	pass := func(d time.Duration) {
		applied(t, m)
		ahead.Add(int64(d))
		applied(t, m)
		applied(t, m) // Run announces after it has applied the orders
	}
	for range 4 { // until the address is no longer contested
		m.Hold(Primary, now()+lease)
		pass(lease / 2)
	}
	pass(lease)
	h.mislead(t, vip4)
	m.Hold(Primary, now()+lease)
	polltest.Eventually(t, time.Second, "announced", func() bool { return h.cachedMAC(t, vip4) == h.mac(t) })
}

// After Yield the addresses stay, unannounced, until a member claims them or a second passes.
func TestYield(t *testing.T) {
	t.Parallel()
	h := twoHosts(t)
	m := h.open(t, Config{Member: func(mac net.HardwareAddr) bool { return mac.String() == oldMAC.String() }})
	held := func() bool { return len(find(t, h.here, vip4)) == 1 && len(find(t, h.here, vip6)) == 1 }
	gone := func() bool { return len(find(t, h.here, vip4)) == 0 && len(find(t, h.here, vip6)) == 0 }
	hold := func() {
		m.Hold(Primary, boottime()+lease)
		polltest.Eventually(t, time.Second, "put on", held)
	}
	m.Yield(Primary) // no effect when the role is not held
	if !gone() {
		t.Fatal("put on")
	}

	hold()
	yielded := boottime()
	m.Yield(Primary)
	applied(t, m)
	outsider := net.HardwareAddr{2, 0, 0, 0, 0, 0x98}
	for _, vip := range []netip.Addr{vip4, vip6} {
		s := h.listen(t, vip)
		must(t, s.send(announcement(outsider, vip)[0]))
		for began := time.Now(); time.Since(began) < 300*time.Millisecond; {
			if !held() && boottime()-yielded < yieldTimeout {
				t.Fatal("gone before anybody else has it")
			}
			if said := s.claimants(vip); len(said) > 0 {
				t.Fatalf("%s is announced", vip)
			}
		}
	}
	polltest.Eventually(t, yieldTimeout, "gone where no successor comes", gone)

	hold()
	m.Yield(Primary)
	m.Hold(Primary, boottime()+lease) // it is primary again
	for began := time.Now(); time.Since(began) < yieldTimeout+200*time.Millisecond; {
		if !held() {
			t.Fatal("gone, and this host has the role")
		}
	}

	m.Yield(Primary)
	var took time.Duration
	for _, vip := range []netip.Addr{vip4, vip6} {
		must(t, h.listen(t, vip).send(announcement(oldMAC, vip)[0]))
		took = polltest.Eventually(t, 500*time.Millisecond, "gone when a member has it", func() bool { return len(find(t, h.here, vip)) == 0 })
	}
	t.Logf("gone %s after the successor spoke", took)

	hold()
	m.Yield(Primary)
	m.Drop(Primary) // as when the lease expires
	polltest.Eventually(t, yieldTimeout*3/4, "gone", gone)
}

// The address is defended against a paused member's stale announcement.
func TestClaimIsAnswered(t *testing.T) {
	t.Parallel()
	h := twoHosts(t)
	m := h.open(t, Config{Member: func(mac net.HardwareAddr) bool { return mac.String() == oldMAC.String() }})
	renew(t, m, Primary, 2*time.Second)
	for _, vip := range []netip.Addr{vip4, vip6} {
		s, lastSeen := h.listen(t, vip), time.Now()
		polltest.Eventually(t, 8*time.Second, "calm", func() bool {
			if len(s.claimants(vip)) > 0 {
				lastSeen = time.Now()
			}
			return time.Since(lastSeen) > 2*announceContested
		})
		must(t, s.send(announcement(oldMAC, vip)[0]))
		took := polltest.Eventually(t, 2*reconcileEvery, "announced", func() bool {
			said := s.claimants(vip)
			return len(said) > 0 && said[0].String() == h.mac(t)
		})
		t.Logf("%s: contradicted after %s", vip, took)
		if s := m.Status()[0]; !s.Held || s.Code != "" {
			t.Errorf("%+v", s)
		}
	}
	own, err := net.ParseMAC(h.mac(t))
	must(t, err)
	if !m.kernel.isOwn(own) || m.kernel.isOwn(oldMAC) {
		t.Error("does not know its own links")
	}
}

// A forged or mistyped claim does not remove the address. The holder defends it, at a
// limited rate and only with a lease newer than the claim.
func TestForgedClaim(t *testing.T) {
	t.Parallel()
	h := twoHosts(t)
	const rarely = 3 * time.Second
	m := h.open(t, Config{defend: rarely, Member: func(mac net.HardwareAddr) bool { return mac.String() == oldMAC.String() }})
	stop := renew(t, m, Primary, 2*time.Second)
	forger := net.HardwareAddr{2, 0, 0, 0, 0, 0x98}
	ears := map[netip.Addr]*socket{}
	for _, vip := range []netip.Addr{vip4, vip6} {
		ears[vip] = h.listen(t, vip)
	}
	held := func() {
		t.Helper()
		if len(find(t, h.here, vip4)) != 1 || len(find(t, h.here, vip6)) != 1 {
			t.Fatal("a claim took the address off its holder")
		}
	}
	calm := time.Now()
	polltest.Eventually(t, 10*time.Second, "calm", func() bool {
		for vip, s := range ears {
			if len(s.claimants(vip)) > 0 {
				calm = time.Now()
			}
		}
		return time.Since(calm) > 2*announceContested
	})
	// Repeated claims for 2 s get a single response.
	answers := map[netip.Addr]int{}
	for range 20 {
		for vip, s := range ears {
			must(t, s.send(announcement(forger, vip)[0]))
		}
		time.Sleep(100 * time.Millisecond)
		held()
		for vip, s := range ears {
			if len(s.claimants(vip)) > 0 {
				answers[vip]++
			}
		}
	}
	if answers[vip4] != 1 || answers[vip6] != 1 {
		t.Errorf("contradicted %v times in 2 s, want once each", answers)
	}
	for _, s := range m.Status() {
		if !s.Held || s.Code != coded.CodeVIPDuplicate {
			t.Errorf("%+v", s)
		}
	}
	polltest.Eventually(t, 2*rarely, "once more, and the network knows", func() bool {
		held()
		return h.cachedMAC(t, vip4) == h.mac(t) || len(ears[vip4].claimants(vip4)) > 0
	})

	// Without new leases, a member that claims the address may be in the next epoch.
	stop()
	m.Hold(Primary, boottime()+30*time.Second)
	applied(t, m)
	time.Sleep(rarely)
	for vip, s := range ears {
		s.claimants(vip)
		must(t, s.send(announcement(oldMAC, vip)[0]))
	}
	time.Sleep(2 * reconcileEvery)
	for vip, s := range ears {
		if len(s.claimants(vip)) > 0 {
			t.Errorf("%s: contradicted what may be a newer epoch", vip)
		}
	}
	m.Hold(Primary, boottime()+30*time.Second) // a new lease: the claimant is not the holder
	for vip, s := range ears {
		polltest.Eventually(t, 2*reconcileEvery, "contradicted", func() bool { return len(s.claimants(vip)) > 0 })
	}
}

func TestOpenRefuses(t *testing.T) {
	t.Parallel()
	h := twoHosts(t)
	lo, err := h.here.LinkByName("lo")
	must(t, err)
	must(t, h.here.LinkSetUp(lo))
	routed := &net.IPNet{IP: net.IPv4(192, 0, 2, 0).To4(), Mask: net.CIDRMask(24, 32)}
	l, err := h.here.LinkByName(cable)
	must(t, err)
	must(t, h.here.RouteAdd(&netlink.Route{LinkIndex: l.Attrs().Index, Dst: routed, Scope: netlink.SCOPE_LINK}))
	far := &net.IPNet{IP: net.IPv4(198, 51, 100, 0).To4(), Mask: net.CIDRMask(24, 32)}
	must(t, h.here.RouteAdd(&netlink.Route{Dst: far, Gw: net.IPv4(10, 9, 0, 2)}))
	for _, c := range []struct{ addr, dev, want string }{
		{"10.9.0.100", "", cable},
		{"fd00:9::100", "", cable},
		{"10.9.0.100", cable, cable},
		{"192.0.2.7", "", cable},                          // by its route
		{"172.16.0.1", cable, cable},                      // a named interface is trusted
		{"198.51.100.1", "", coded.CodeVIPInterface},      // behind a gateway
		{"172.16.0.1", "", coded.CodeVIPInterface},        // nowhere
		{"10.9.0.100", "eth9", coded.CodeVIPInterface},    // no such link
		{"10.9.0.100", "lo", coded.CodeVIPInterface},      // no Ethernet
		{"10.9.0.1", cable, coded.CodeVIPInUse},           // the host's own
		{"fd00:9::1", "", coded.CodeVIPInUse},             //
		{"2001:db8::100", "eth9", coded.CodeVIPInterface}, //
	} {
		m, err := Open(Config{Addresses: []Address{{Addr: netip.MustParseAddr(c.addr), Interface: c.dev, Role: Primary}}})
		got := ""
		if e, ok := errors.AsType[*coded.Error](err); ok {
			got = e.Code
			t.Log(err)
		} else if err == nil {
			got = m.Status()[0].Interface
			m.Close()
		}
		if got != c.want {
			t.Errorf("%s on %q: %s (%v), want %s", c.addr, c.dev, got, err, c.want)
		}
	}
}

// An IPv6 address is refused where IPv6 is switched off.
func TestOpenWithoutIPv6(t *testing.T) {
	twoHosts(t)
	sysctl := "/proc/sys/net/ipv6/conf/" + cable + "/disable_ipv6"
	for _, off := range []bool{true, false} {
		must(t, os.WriteFile(sysctl, []byte(map[bool]string{true: "1", false: "0"}[off]), 0))
		for _, addr := range []netip.Addr{vip4, vip6} {
			m, err := Open(Config{Addresses: []Address{{Addr: addr, Interface: cable, Role: Primary}}})
			var e *coded.Error
			if refused := errors.As(err, &e) && e.Code == coded.CodeVIPInterface && e.Hint != ""; refused != (off && addr.Is6()) || err != nil && !refused {
				t.Errorf("IPv6 off: %v, %s: %v", off, addr, err)
			}
			if err == nil {
				m.Close()
			}
		}
	}
}

// A missing capability is detected at startup, not at the first failover.
func TestOpenWithoutCapabilities(t *testing.T) {
	for _, lacking := range []uint{unix.CAP_NET_ADMIN, unix.CAP_NET_RAW} {
		t.Run("", func(t *testing.T) {
			twoHosts(t)
			hdr := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
			var data [2]unix.CapUserData
			must(t, unix.Capget(&hdr, &data[0]))
			data[0].Effective &^= 1 << lacking // of this thread, which ends with the test
			must(t, unix.Capset(&hdr, &data[0]))
			_, err := Open(Config{Addresses: []Address{{Addr: vip4, Role: Primary}}})
			var e *coded.Error
			if !errors.As(err, &e) || e.Code != coded.CodeVIPCapability {
				t.Errorf("%v", err)
			}
		})
	}
}
