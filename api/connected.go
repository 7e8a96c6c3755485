package api

import "net/netip"

// Connected is who is connected to mysqld through a virtual IP: ports by address. Whoever takes that over
// from a host that is lost tells them.
type Connected struct {
	VIP     netip.Addr              `json:"vip"`
	Port    uint16                  `json:"port"`
	Clients map[netip.Addr][]uint16 `json:"clients"`
}
