// Package hostnames remembers the IP addresses of host names and refreshes them in the background, so that no
// connection between agents, servers and routers waits for DNS. An address is replaced, but never expires.
//
// Start at book.go. dial.go connects, local.go finds the addresses to listen on, and refresh.go has the background work.
// Whether the right node answers at an address is checked in internal/wire and agent/certs.
package hostnames

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"ha/internal/wait"
)

const (
	// minAge is the age from which the use of a name starts a lookup in the background.
	minAge = 500 * time.Millisecond
	// maxAge is the age from which the use of a name waits for that lookup, for at most maxWait. The names
	// that [Book.Run] refreshes are that old only when the process has just started.
	maxAge  = time.Minute
	maxWait = 300 * time.Millisecond
	// lookupTimeout allows for a dead first name server and several search domains.
	lookupTimeout = 30 * time.Second
)

// Resolver resolves host names, as [net.Resolver] does.
type Resolver interface {
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
}

// Book holds the addresses of host names. It is safe for concurrent use. A nil Book asks DNS every time.
type Book struct {
	resolver Resolver
	file     string
	log      *slog.Logger
	changed  chan struct{} // signals that the file may be out of date

	mu    sync.Mutex
	names map[string]*entry
}

type entry struct {
	answer    []netip.Addr // the last answer of DNS
	suggested netip.Addr   // see [Book.Suggest]
	reached   netip.Addr   // of the last connection
	rejected  []netip.Addr // see [Book.Reject]; the latest is last

	lookup       chan struct{} // closed when the running lookup ends; nil if there is none
	began, ended time.Time     // of the last lookups that did so
	err          error         // of the last lookup that has ended
}

// New returns a book with the addresses that [Book.Run] has saved in file. file may be empty, and resolver may be nil.
func New(resolver Resolver, file string, log *slog.Logger) *Book {
	if resolver == nil {
		resolver = net.DefaultResolver
	}
	b := &Book{resolver: resolver, file: file, log: log, changed: make(chan struct{}, 1), names: map[string]*entry{}}
	b.load()
	return b
}

// IsName reports whether host is a name, and not an IP address or a wildcard.
func IsName(host string) bool {
	_, err := netip.ParseAddr(host)
	return err != nil && host != "" && host != "*"
}

// Empty reports whether no name is in use.
func (b *Book) Empty() bool {
	if b == nil {
		return true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.names) == 0
}

// Known returns the addresses of a name from memory, the best one first.
func (b *Book) Known(name string) []netip.Addr {
	if b == nil {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if e := b.names[name]; e != nil {
		return e.addresses()
	}
	return nil
}

// Lookup is like [Book.Known], but waits for DNS if no address is known. host may be an IP address.
func (b *Book) Lookup(ctx context.Context, host string) ([]netip.Addr, error) {
	if ip, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{ip}, nil
	}
	if b == nil {
		return resolve(ctx, net.DefaultResolver, host)
	}
	b.mu.Lock()
	e := b.refresh(host)
	lookup, ready := e.lookup, e.ready()
	b.mu.Unlock()
	for !ready {
		select {
		case <-ctx.Done():
			return nil, &net.DNSError{Err: "DNS does not answer", Name: host, IsTimeout: true, UnwrapErr: ctx.Err()}
		case <-lookup:
		case <-time.After(maxWait / 3):
		}
		b.mu.Lock()
		ready = e.lookup != lookup || e.ready()
		b.mu.Unlock()
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if known := e.addresses(); len(known) > 0 {
		return known, nil
	}
	return nil, e.err
}

// Suggest adds an address that another agent has reported for a name. It is used only while DNS gives no answer, and
// after the addresses from DNS, because that agent may be in another network.
func (b *Book) Suggest(name string, ip netip.Addr) {
	if b == nil || !IsName(name) {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.entry(name).suggested = ip.Unmap()
}

// Reject records that a connection to addr (host:port) has led to another host at peer, as after a stale DNS record.
// That address is tried last until DNS gives another answer. Reject reports whether an address is left that was not rejected.
func (b *Book) Reject(addr string, peer net.Addr) bool {
	at, err := netip.ParseAddrPort(peer.String())
	if b == nil || err != nil || !IsName(Host(addr)) {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	e, ip := b.entry(Host(addr)), at.Addr().Unmap()
	e.rejected = append(slices.DeleteFunc(e.rejected, func(a netip.Addr) bool { return a == ip }), ip)
	return slices.ContainsFunc(e.addresses(), func(a netip.Addr) bool { return !slices.Contains(e.rejected, a) })
}

// entry returns the entry of a name, which it creates if necessary. The caller holds b.mu.
func (b *Book) entry(name string) *entry {
	if b.names[name] == nil {
		b.names[name] = &entry{began: time.Now().Add(-refreshInterval)} // due, but not to be forgotten yet
	}
	return b.names[name]
}

// refresh starts a lookup, unless one is running or a recent one makes it unnecessary. The caller holds b.mu.
func (b *Book) refresh(name string) *entry {
	e := b.entry(name)
	if e.lookup == nil && (time.Since(e.ended) >= minAge || len(e.addresses()) == 0) {
		e.lookup, e.began = make(chan struct{}), time.Now()
		go b.update(name, e)
	}
	return e
}

func (b *Book) update(name string, e *entry) {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	answer, err := resolve(ctx, b.resolver, name)
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case len(e.answer) == 0:
	case err != nil && e.err == nil:
		b.log.Warn("a name no longer resolves: its known addresses stay in use", "name", name, "addresses", e.answer, "err", err)
	case err == nil && (e.err != nil || !slices.Equal(answer, e.answer)):
		b.log.Info("a name has resolved", "name", name, "addresses", answer, "before", e.answer)
	}
	if err == nil && !slices.Equal(answer, e.answer) {
		e.answer, e.rejected = answer, nil
	}
	close(e.lookup)
	e.lookup = nil
	e.ended = time.Now()
	e.err = err
	wait.Signal(b.changed)
}

// resolve returns at least one address, or an error. The order is stable, with IPv4 first, as listeners prefer it.
func resolve(ctx context.Context, r Resolver, name string) (addrs []netip.Addr, err error) {
	found, err := r.LookupNetIP(ctx, "ip", name)
	for _, ip := range found {
		addrs = append(addrs, ip.Unmap())
	}
	slices.SortFunc(addrs, netip.Addr.Compare)
	return slices.Compact(addrs), err
}

// unanswered reports whether DNS fails or is slow for this name.
func (e *entry) unanswered() bool {
	return e.err != nil || e.lookup != nil && time.Since(e.began) >= maxWait
}

// ready reports whether there is no reason to wait for a lookup.
func (e *entry) ready() bool {
	return e.lookup == nil || len(e.addresses()) > 0 && (time.Since(e.ended) < maxAge || e.unanswered())
}

func (e *entry) addresses() []netip.Addr {
	all := slices.Clone(e.answer)
	if e.suggested.IsValid() && e.unanswered() && !slices.Contains(all, e.suggested) {
		all = append(all, e.suggested)
	}
	if i := slices.Index(all, e.reached); i > 0 {
		all[0], all[i] = all[i], all[0]
	}
	slices.SortStableFunc(all, func(x, y netip.Addr) int { return slices.Index(e.rejected, x) - slices.Index(e.rejected, y) })
	return all
}
