package config

import (
	"net/netip"

	"ha/vip"
)

// VIP is one virtual IP.
type VIP struct {
	Address string `toml:"address"`
	// Interface is the network interface for Address. The default is chosen by subnet or, failing that, by route.
	Interface string `toml:"interface"`
	// Role selects the node that holds the IP: "primary" (the default), or "reader" for one healthy replica.
	Role string `toml:"role"`
}

func (c *Config) checkVIPs(f *problems) {
	if c.Witness && len(c.VIPs) > 0 {
		f.add("vip", "a witness has no mysqld to point a virtual IP at: remove the [[vip]] tables")
		return
	}
	own := map[string]string{hostOf(c.Listen): "listen", hostOf(c.Advertise): "advertise", c.MySQL.Host: "mysql.host"}
	for _, a := range c.Join {
		own[hostOf(a)] = "join"
	}
	seen := make(map[string]bool)
	for _, v := range c.VIPs {
		a, err := vip.ParseAddr(v.Address)
		if err != nil {
			f.add("vip.address", "%s", err)
			continue
		}
		if key, ok := ownAddress(own, a); ok {
			f.add("vip.address", "%s is a host's own address (%s): a virtual IP moves between hosts, so choose an unused address", a, key)
		}
		if seen[a.String()] {
			f.add("vip.address", "%s appears twice: remove one", a)
		}
		seen[a.String()] = true
		if v.Role != string(vip.Primary) && v.Role != string(vip.Reader) {
			f.add("vip.role", "%q is unknown: use primary or reader", v.Role)
		}
	}
}

// ownAddress reports whether a is one of the host addresses in own, and returns the configuration key that sets it.
func ownAddress(own map[string]string, a netip.Addr) (string, bool) {
	for host, key := range own {
		if b, err := netip.ParseAddr(host); err == nil && b.Unmap() == a {
			return key, true
		}
	}
	return "", false
}

// VIPAddresses returns the virtual IPs of a validated configuration.
func (c *Config) VIPAddresses() []vip.Address {
	var out []vip.Address
	for _, v := range c.VIPs {
		if a, err := vip.ParseAddr(v.Address); err == nil {
			out = append(out, vip.Address{Addr: a, Interface: v.Interface, Role: vip.Role(v.Role)})
		}
	}
	return out
}
