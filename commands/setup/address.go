package setup

import (
	"context"
	"net"
	"strconv"
	"strings"

	"ha/config"
	"ha/internal/coded"
)

// ownAddress returns the address from which this host reaches the agents, or else its only address.
func ownAddress(ctx context.Context, agents []string) (string, error) {
	for _, agent := range agents {
		if conn, err := (&net.Dialer{Timeout: askTimeout}).DialContext(ctx, "udp", agent); err == nil { // sends nothing
			_ = conn.Close()
			own, _, err := net.SplitHostPort(conn.LocalAddr().String())
			return own, err
		}
	}
	interfaces, err := net.Interfaces()
	if err != nil {
		return "", err
	}
	var all []net.IP
	for _, i := range interfaces {
		addrs, _ := i.Addrs() // none if the interface has just disappeared
		for _, a := range addrs {
			if n, ok := a.(*net.IPNet); ok && i.Flags&net.FlagRunning != 0 {
				all = append(all, n.IP)
			}
		}
	}
	return onlyAddress(all)
}

// onlyAddress does not choose between several addresses, because one may be public or virtual.
func onlyAddress(all []net.IP) (string, error) {
	var usable []string
	for _, ip := range all {
		if ip.To4() != nil && ip.IsGlobalUnicast() {
			usable = append(usable, ip.String())
		}
	}
	if len(usable) != 1 {
		return "", coded.Usage("this host has %d IPv4 addresses %v", len(usable), usable).
			WithHint("Add --listen with the address or name at which the other hosts reach it.")
	}
	return usable[0], nil
}

// short omits the default port of an agent's address.
func short(addr string) string { return strings.TrimSuffix(addr, ":"+strconv.Itoa(config.DefaultPort)) }
