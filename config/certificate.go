package config

import (
	"crypto/tls"
	"sync"
	"time"
)

// held is the last certificate that could be read.
type held struct {
	mu   sync.Mutex
	at   time.Time
	last *tls.Certificate
}

func (h *held) get() *tls.Certificate {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.last
}

// since reads it where it is another one than at that time. One that cannot be read yet, as its
// key comes a moment later, leaves the last in use.
func (h *held) since(at time.Time, read func() (tls.Certificate, error)) (*tls.Certificate, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.last != nil && at.Equal(h.at) {
		return h.last, nil
	}
	c, err := read()
	if err != nil {
		if h.last != nil {
			return h.last, nil
		}
		return nil, err
	}
	h.last, h.at = &c, at
	return h.last, nil
}
