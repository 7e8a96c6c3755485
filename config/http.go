package config

import (
	"crypto/tls"
	"net"
)

// DefaultHTTPPort is the default port for load balancers and monitoring.
const DefaultHTTPPort = 8802

// HTTP configures the listeners for load balancers and monitoring. Both are off by default.
type HTTP struct {
	Listen     string `toml:"listen"`      // host:port
	AgentCheck string `toml:"agent_check"` // host:port for HAProxy's agent-check
	// TokenFile is the file with the access token that all HTTP requests except health checks must present.
	TokenFile   string `toml:"token_file"`
	Certificate string `toml:"certificate"` // PEM file; setting it together with Key enables HTTPS
	Key         string `toml:"key"`
}

func (h *HTTP) setDefaults() {
	h.Listen = WithPort(h.Listen, DefaultHTTPPort)
	h.TokenFile, h.Certificate, h.Key = absolute(h.TokenFile), absolute(h.Certificate), absolute(h.Key)
}

func (c *Config) checkHTTP(f *problems) {
	h := c.HTTP
	for _, a := range []struct{ key, addr string }{{"http.listen", h.Listen}, {"http.agent_check", h.AgentCheck}} {
		if a.addr == "" {
			continue
		}
		if _, port, err := net.SplitHostPort(a.addr); err != nil || port == "" {
			f.add(a.key, "%q is not of the form host:port", a.addr)
		}
		if a.addr == c.Listen || a.addr == h.Listen && a.key != "http.listen" {
			f.add(a.key, "%s is already used by this agent: choose another port", a.addr)
		}
	}
	if _, err := h.Token(); err != nil {
		f.add("http.token_file", "%s", err)
	}
	switch {
	case (h.Certificate == "") != (h.Key == ""):
		f.add("http.certificate", "and http.key must be used together: set both or neither")
	case h.Certificate != "":
		if _, err := tls.LoadX509KeyPair(h.Certificate, h.Key); err != nil {
			f.add("http.certificate", "%s", err)
		}
	}
}

// Token returns the HTTP access token from TokenFile, or "" if no such file is configured.
func (h *HTTP) Token() (string, error) {
	if h.TokenFile == "" {
		return "", nil
	}
	return readSecret(h.TokenFile)
}

// TLS returns a configuration that reloads the certificate when its file changes, or nil for plain HTTP.
func (h *HTTP) TLS() *tls.Config {
	if h.Certificate == "" {
		return nil
	}
	cache := &certCache{certFile: h.Certificate, keyFile: h.Key}
	return &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: cache.get}
}
