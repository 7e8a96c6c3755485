package doctor

import (
	"errors"
	"io"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"ha/internal/coded"
)

// ports reports other programs that use the agent's or mysqld's port. It tests the port of a stopped
// agent or mysqld by binding it briefly, which is more reliable than reading the socket tables.
func (h *Host) ports() (out []finding) {
	check := func(network, addr, whose string) {
		var l io.Closer
		var err error
		if network == "UDP" {
			l, err = net.ListenPacket("udp", addr)
		} else {
			l, err = net.Listen("tcp", addr)
		}
		switch {
		case err == nil:
			_ = l.Close()
		case errors.Is(err, unix.EADDRINUSE):
			_, port, _ := net.SplitHostPort(addr)
			out = append(out, finding{code: coded.CodePort, text: whose + " port, " + addr + " (" + network + "), is taken by another program",
				do: "stop that program (ss -lntup 'sport = :" + port + "' shows which), or choose another port"})
		case errors.Is(err, unix.EADDRNOTAVAIL):
			out = append(out, finding{code: coded.CodeAddress, text: whose + " address, " + addr + ", does not belong to this host"})
		}
	}
	if !h.Agent {
		check("TCP", h.Config.Listen, "the agent's")
		if len(out) == 0 || out[0].code != coded.CodeAddress { // report a wrong address only once
			check("UDP", h.Config.Listen, "the agent's")
		}
	}
	if h.Config.Witness {
		return out
	}
	if pid, _ := h.mysqld(); pid == 0 && h.mayRead("ibdata1") {
		check("TCP", net.JoinHostPort(strings.TrimPrefix(h.Mysqld.Host, "*"), strconv.Itoa(h.Mysqld.Port)), "mysqld's")
	}
	return out
}

// address reports a mysql.host that CLONE cannot use.
func (h *Host) address() []finding {
	host := h.Config.MySQL.Host
	if a, err := netip.ParseAddr(host); err != nil || !a.Is6() || a.Is4In6() {
		return nil
	}
	return []finding{{
		code: coded.CodeIPv6Donor,
		text: "mysql.host is an IPv6 address, " + host + ", which MySQL's CLONE does not accept: no other node can be cloned from this one",
	}}
}

// mayRead reports whether this process may read a file in the data directory, which it needs to see mysqld's lock.
func (h *Host) mayRead(name string) bool {
	f, err := os.Open(filepath.Join(h.Config.MySQL.DataDir, name))
	if err == nil {
		_ = f.Close()
	}
	return !errors.Is(err, fs.ErrPermission)
}
