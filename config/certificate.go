package config

import (
	"crypto/tls"
	"os"
	"sync"
	"time"
)

// certCache holds the last certificate that was loaded successfully.
type certCache struct {
	certFile, keyFile string

	mu       sync.Mutex
	modified time.Time // of certFile, when last was loaded
	last     *tls.Certificate
}

// get returns the certificate, and rereads it if its modification time has changed. If reading
// fails, for example because the key has not been replaced yet, the previous one stays in use.
func (cc *certCache) get(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	info, err := os.Stat(cc.certFile)
	cc.mu.Lock()
	defer cc.mu.Unlock()
	if err != nil || cc.last != nil && info.ModTime().Equal(cc.modified) {
		return cc.last, nil // a missing file is being replaced
	}
	c, err := tls.LoadX509KeyPair(cc.certFile, cc.keyFile)
	if err == nil {
		cc.last, cc.modified = &c, info.ModTime()
	} else if cc.last == nil {
		return nil, err
	}
	return cc.last, nil
}
