package api

import "net/netip"

// Connected lists the clients connected to mysqld through a virtual IP, as ports by address. The
// node that takes over the virtual IP from a lost host uses it to notify those clients.
type Connected struct {
	VIP     netip.Addr              `json:"vip"`
	Port    uint16                  `json:"port"`
	Clients map[netip.Addr][]uint16 `json:"clients"`
}
