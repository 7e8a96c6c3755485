package hostnames

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"net"
	"net/netip"
	"os"
	"sync"
	"time"

	"ha/internal/statefile"
	"ha/internal/wait"
)

// File is the name of the file in which an agent or a router saves its book.
var File = statefile.Hosts.Name

const (
	refreshInterval = 5 * time.Second
	// forgetAfter is how long a name is kept that is no longer used.
	forgetAfter = time.Hour
)

// Run refreshes the hosts (host or host:port) that wanted returns, and saves the book, until ctx ends. It calls
// wanted about once a second, so that a new member's address is known before it is needed.
func (b *Book) Run(ctx context.Context, wanted func() []string) {
	var saving sync.WaitGroup
	defer saving.Wait()
	if b.file != "" {
		saving.Go(func() { b.keepSaved(ctx) })
	}
	for {
		b.refreshAll(wanted())
		if wait.Idle(ctx, time.Second) != nil {
			return
		}
	}
}

// Host returns addr without its port, if it has one.
func Host(addr string) string {
	if host, _, err := net.SplitHostPort(addr); err == nil {
		return host
	}
	return addr
}

func (b *Book) refreshAll(hosts []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, addr := range hosts {
		if name := Host(addr); IsName(name) && time.Since(b.entry(name).began) >= refreshInterval {
			b.refresh(name)
		}
	}
	maps.DeleteFunc(b.names, func(_ string, e *entry) bool { return time.Since(e.began) > forgetAfter })
}

func (b *Book) load() {
	saved, _, err := statefile.ReadJSON[map[string][]netip.Addr](statefile.Hosts.At(b.file))
	if err != nil {
		b.log.Warn("ignoring the saved addresses of host names", "err", err)
	}
	for name, addrs := range saved {
		b.entry(name).answer = addrs
	}
}

// keepSaved writes the file when its content changes. No lookup waits for that, because the disk may hang.
func (b *Book) keepSaved(ctx context.Context) {
	written, _ := os.ReadFile(b.file)
	for failing := false; ; {
		select {
		case <-ctx.Done():
			return
		case <-b.changed:
		}
		text, err := json.Marshal(b.all())
		if err == nil && !bytes.Equal(text, written) {
			err = statefile.Hosts.At(b.file).Write(text)
		}
		if err == nil {
			written = text
		} else if !failing {
			b.log.Warn("cannot save the addresses of host names, so the next start needs DNS", "file", b.file, "err", err)
		}
		failing = err != nil
	}
}

func (b *Book) all() map[string][]netip.Addr {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := map[string][]netip.Addr{}
	for name, e := range b.names {
		if known := e.addresses(); len(known) > 0 {
			all[name] = known
		}
	}
	return all
}
