package proxy

import (
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
)

// Clients are greeted with a connection ID of the router's own, which survives a move. The IDs lie far above those of most
// servers, and still fit a signed 32-bit integer.
const (
	firstID = 15 << 27
	idCount = 1 << 27
)

// registry holds the sessions by their ID.
type registry struct {
	mu   sync.Mutex
	byID map[uint32]*session
}

// add gives the session an ID, unless the limit is reached. The ID is random, so that one from another router, or from
// before a restart, is unlikely to name a session here.
func (r *registry) add(s *session, limit int) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.byID) >= limit {
		return false
	}
	if r.byID == nil {
		r.byID = make(map[uint32]*session)
	}
	for s.id == 0 || r.byID[s.id] != nil {
		s.id = firstID + rand.Uint32N(idCount)
	}
	r.byID[s.id] = s
	return true
}

func (r *registry) remove(s *session) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.byID, s.id)
}

func (r *registry) all() []*session {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Collect(maps.Values(r.byID))
}

// filter returns the sessions that have a server and satisfy keep.
func (r *registry) filter(keep func(*session, *backend) bool) []*session {
	return slices.DeleteFunc(r.all(), func(s *session) bool {
		b := s.backend.Load()
		return b == nil || s.ended.Load() || !keep(s, b)
	})
}
