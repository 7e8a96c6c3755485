package config

import (
	"net"
	"os"
	"slices"
	"strings"
)

// setListenDefaults completes Listen and Advertise. An agent that joins other hosts needs neither, so
// that all hosts can share one configuration.
func (c *Config) setListenDefaults() {
	if c.Listen == "" && c.Advertise == "" && slices.ContainsFunc(c.Join, func(a string) bool { return !loopback(a) }) {
		c.Listen = "0.0.0.0"
	}
	setDefault(&c.Listen, "127.0.0.1")
	c.Listen = WithPort(c.Listen, DefaultPort)
	if host, port, err := net.SplitHostPort(c.Listen); err == nil && c.Advertise == "" && unspecified(host) {
		hostname, _ := os.Hostname() // Validate rejects an empty host
		c.Advertise = net.JoinHostPort(c.ownHost(hostname), port)
		if c.MySQL.Host == "" && !c.Witness {
			// The name may not resolve yet, or may resolve to a loopback address on this host.
			setDefault(&c.MySQL.BindAddress, "*")
		}
	}
	setDefault(&c.Advertise, c.Listen)
	c.Advertise = WithPort(c.Advertise, DefaultPort)
}

// ownHost returns this host as it is written in Join, or else hostname. It makes no DNS query, so the
// result does not depend on which names resolve yet.
func (c *Config) ownHost(hostname string) string {
	var similar []string
	for _, addr := range c.Join {
		host := hostOf(addr)
		if strings.EqualFold(host, hostname) || !loopback(host) && isLocalIP(net.ParseIP(host)) {
			return host
		}
		if label, _, _ := strings.Cut(host, "."); net.ParseIP(host) == nil && strings.EqualFold(label, c.Name) {
			similar = append(similar, host)
		}
	}
	if len(similar) == 1 {
		return similar[0]
	}
	return hostname
}

func isLocalIP(ip net.IP) bool {
	if ip == nil {
		return false
	}
	addrs, _ := net.InterfaceAddrs()
	return slices.ContainsFunc(addrs, func(a net.Addr) bool {
		n, ok := a.(*net.IPNet)
		return ok && n.IP.Equal(ip)
	})
}
