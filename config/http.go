package config

import (
	"crypto/tls"
	"net"
	"os"
)

// DefaultHTTPPort is that of the listener for balancers and monitoring.
const DefaultHTTPPort = 8802

// HTTP is what the agent answers to who is no member: balancers and monitoring. Without Listen
// and AgentCheck there is nothing.
type HTTP struct {
	Listen     string `toml:"listen"`      // host:port
	AgentCheck string `toml:"agent_check"` // host:port for HAProxy's agent-check
	// TokenFile has the credential for all but health.
	TokenFile   string `toml:"token_file"`
	Certificate string `toml:"certificate"` // PEM; with Key: HTTPS
	Key         string `toml:"key"`
}

func (h *HTTP) setDefaults() {
	if h.Listen != "" {
		h.Listen = WithPort(h.Listen, DefaultHTTPPort)
	}
	h.TokenFile, h.Certificate, h.Key = absolute(h.TokenFile), absolute(h.Certificate), absolute(h.Key)
}

func (c *Config) checkHTTP(f *faults) {
	h := c.HTTP
	if h.Listen == "" && h.AgentCheck == "" {
		if h != (HTTP{}) {
			f.add("http.listen", "missing: name the address to listen at, or remove [http]")
		}
		return
	}
	for _, a := range []struct{ key, addr string }{{"http.listen", h.Listen}, {"http.agent_check", h.AgentCheck}} {
		if a.addr == "" {
			continue
		}
		if _, port, err := net.SplitHostPort(a.addr); err != nil || port == "" {
			f.add(a.key, "%q is no host:port", a.addr)
		}
		if a.addr == c.Listen || a.addr == h.Listen && a.key != "http.listen" {
			f.add(a.key, "%s is in use by this agent already: name another port", a.addr)
		}
	}
	if h.TokenFile != "" {
		if _, err := readSecret(h.TokenFile); err != nil {
			f.add("http.token_file", "%s", err)
		}
	}
	switch {
	case (h.Certificate == "") != (h.Key == ""):
		f.add("http.certificate", "and http.key go together: set both, or none")
	case h.Certificate != "":
		if _, err := tls.LoadX509KeyPair(h.Certificate, h.Key); err != nil {
			f.add("http.certificate", "%s", err)
		}
	}
}

// Token reads the credential; empty: there is none.
func (h *HTTP) Token() (string, error) {
	if h.TokenFile == "" {
		return "", nil
	}
	return readSecret(h.TokenFile)
}

// TLS gives the certificate anew whenever its file has changed; nil: plain HTTP.
func (h *HTTP) TLS() *tls.Config {
	if h.Certificate == "" {
		return nil
	}
	certificate, key := h.Certificate, h.Key
	var held held
	return &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
		info, err := os.Stat(certificate)
		if err != nil {
			return held.get(), nil //nolint:nilerr // it is being replaced
		}
		return held.since(info.ModTime(), func() (tls.Certificate, error) { return tls.LoadX509KeyPair(certificate, key) })
	}}
}
