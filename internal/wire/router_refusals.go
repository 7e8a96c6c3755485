package wire

import (
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	// refusalMemory is how long a refused router is remembered. One that still runs tries again every second.
	refusalMemory = 5 * time.Second
	maxRefusals   = 100 // limits the memory that unauthenticated hosts can consume
)

// refusals remembers the hosts whose routers have a wrong credential.
type refusals struct {
	mu   sync.Mutex
	last map[string]time.Time
}

func (r *refusals) add(host string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last == nil || len(r.last) >= maxRefusals {
		r.last = map[string]time.Time{}
	}
	r.last[host] = time.Now()
}

// RefusedRouters returns the sorted hosts from which a router has just tried to connect with a wrong credential.
func (s *Server) RefusedRouters() []string {
	r := &s.refused
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.last, func(_ string, at time.Time) bool { return time.Since(at) > refusalMemory })
	return slices.Sorted(maps.Keys(r.last))
}
