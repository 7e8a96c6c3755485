package wire

import (
	"sync"
	"time"
)

// LogThrottle limits each kind of log message to one per minute, because a peer can cause any number of them.
type LogThrottle struct {
	mu   sync.Mutex
	last map[string]time.Time
}

const throttleKinds = 1024 // limits the memory that unauthenticated hosts can consume

// Allow reports whether a message of this kind may be logged now.
func (t *LogThrottle) Allow(kind string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if time.Since(t.last[kind]) < time.Minute {
		return false
	}
	if t.last == nil || len(t.last) >= throttleKinds {
		t.last = map[string]time.Time{}
	}
	t.last[kind] = time.Now()
	return true
}
