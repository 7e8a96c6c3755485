package agent

import (
	"net/netip"

	"ha/vip"
)

// hangUp ends the connections to a dead mysqld, which stay open until its process has ended.
func (a *Agent) hangUp() {
	c := mysqldOf(&a.cfg, 0, "")
	at, err := netip.ParseAddr(c.Host)
	if err != nil && c.Host != "*" || c.Port == 0 { // it may not be alone on that port
		return
	}
	ended, err := vip.EndServer(at.Unmap(), uint16(c.Port)) //nolint:gosec // it is one
	a.log.Debug("connections to the dead mysqld ended", "connections", ended, "err", err)
}
