package api

import "net/netip"

// Connected lists the address and ports of each client that is connected to mysqld through a virtual IP. If that host
// is lost, the node that takes over the virtual IP uses the list to notify those clients.
type Connected struct {
	VIP     netip.Addr              `json:"vip"`
	Port    uint16                  `json:"port"`
	Clients map[netip.Addr][]uint16 `json:"clients"`
}
