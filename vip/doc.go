// Package vip adds virtual IP addresses to this host for the duration of a lease,
// announces them and removes them.
//
// An address's kernel lifetime is the rest of the lease, rounded down to whole seconds.
// The kernel therefore drops it unless it is renewed, even if the agent is dead or
// frozen (S4). The address is deprecated from the start, so that it is never the source
// of outgoing connections. It is a /32 or /128, so that it is never removed together
// with another address of its network.
//
// The address is removed just before the kernel would drop it, and its TCP connections
// are reset first. Otherwise their clients would wait forever.
//
// The caller decides who holds the lease and for how long: see [Manager.Hold] and [Manager.Drop]. The package needs
// only CAP_NET_ADMIN and CAP_NET_RAW. That caller is agent/endpoint. Start at vip.go.
package vip
