package config

import (
	"crypto/tls"
	"sync"
	"time"
)

// certCache holds the last certificate that was loaded successfully.
type certCache struct {
	mu   sync.Mutex
	at   time.Time
	last *tls.Certificate
}

func (cc *certCache) get() *tls.Certificate {
	cc.mu.Lock()
	defer cc.mu.Unlock()
	return cc.last
}

// load returns the certificate, and rereads it if its modification time has changed. If reading
// fails, for example because the key has not been replaced yet, the previous one stays in use.
func (cc *certCache) load(at time.Time, read func() (tls.Certificate, error)) (*tls.Certificate, error) {
	cc.mu.Lock()
	defer cc.mu.Unlock()
	if cc.last != nil && at.Equal(cc.at) {
		return cc.last, nil
	}
	c, err := read()
	if err != nil {
		if cc.last != nil {
			return cc.last, nil
		}
		return nil, err
	}
	cc.last, cc.at = &c, at
	return cc.last, nil
}
