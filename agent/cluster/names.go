package cluster

import (
	"context"
	"strings"

	"ha/internal/hostnames"
)

// refreshNames keeps the IP addresses of all members known, from DNS and from gossip.
func (cn *Conn) refreshNames(ctx context.Context) {
	cn.Names.Run(ctx, func() []string {
		c := cn.Config
		hosts := append(strings.Split(c.MySQL.BindAddress, ","), c.Listen, c.Advertise)
		for _, m := range cn.CachedState().Members {
			hosts = append(hosts, m.Address, m.MySQLHost)
			if at, ok := cn.Gossip().Locate(m.Address); ok {
				cn.Names.Suggest(hostnames.Host(m.Address), at.Addr())
			}
		}
		return hosts
	})
}
