// This file has the name servers of a lab whose hosts advertise names.

package lab

import (
	"bytes"
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"

	"ha/lab/hosts"
)

// Domain follows a host's name in DNS.
const Domain = ".lab.test"

// resolvFile replaces /etc/resolv.conf on a host.
const resolvFile = "/run/resolv.conf"

// nameServers are two, as is usual: a resolver waits for each in turn.
var nameServers = []string{network + "53", network + "54"}

func resolvConf() string { return "nameserver " + strings.Join(nameServers, "\nnameserver ") + "\n" }

// DNS answers queries for the IPv4 addresses of the hosts. It has no reverse records.
type DNS struct {
	// Silent makes the servers ignore all queries.
	Silent atomic.Bool

	records  sync.Map // from a name to a netip.Addr
	machines []*hosts.Endpoint
	sockets  []net.PacketConn
}

// Set changes the address of a host in DNS.
func (d *DNS) Set(host, addr string) { d.records.Store(host+Domain, netip.MustParseAddr(addr)) }

func (d *DNS) start(n *hosts.Network) error {
	for _, addr := range nameServers {
		machine, err := n.Connect("ns"+strings.TrimPrefix(addr, network), addr)
		if err != nil {
			return err
		}
		d.machines = append(d.machines, machine)
		var socket net.PacketConn
		if err := machine.Do(func() (err error) { socket, err = net.ListenPacket("udp", addr+":53"); return err }); err != nil {
			return err
		}
		d.sockets = append(d.sockets, socket)
		go d.serve(socket)
	}
	return nil
}

func (d *DNS) serve(socket net.PacketConn) {
	for query := make([]byte, 1500); ; {
		_, from, err := socket.ReadFrom(query)
		if err != nil {
			return
		}
		if !d.Silent.Load() {
			_, _ = socket.WriteTo(d.answer(query), from)
		}
	}
}

// answer returns the response to a query with one question (RFC 1035, section 4.1).
func (d *DNS) answer(query []byte) []byte {
	const header, typeA, noSuchName = 12, 1, 3
	var labels []string
	end := header
	for ; query[end] != 0; end += 1 + int(query[end]) {
		labels = append(labels, string(query[end+1:][:query[end]]))
	}
	reply := bytes.Clone(query[:end+5])
	copy(reply[2:], []byte{0x85, 0x80, 0, 1, 0, 0, 0, 0, 0, 0}) // authoritative, with the question only
	addr, known := d.records.Load(strings.Join(labels, "."))
	if !known {
		reply[3] |= noSuchName
	} else if query[end+2] == typeA {
		reply[7] = 1
		reply = append(reply, 0xc0, header, 0, typeA, 0, 1, 0, 0, 0, 1, 0, 4)
		reply = append(reply, addr.(netip.Addr).AsSlice()...)
	}
	return reply
}

func (d *DNS) stop() {
	for _, socket := range d.sockets {
		socket.Close()
	}
	for _, machine := range d.machines {
		machine.Close()
	}
}
