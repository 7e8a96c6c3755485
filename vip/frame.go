package vip

import (
	"encoding/binary"
	"net"
	"net/netip"
)

// These constants describe ARP frames (RFC 826, RFC 5227) and IPv6 neighbour discovery frames (RFC 4861,
// RFC 4862). The frames are so small that they are built by hand, without a library.
const (
	etherARP  = 0x0806
	etherIPv6 = 0x86dd
	etherLen  = 14 // the length of the Ethernet header

	arpRequest, arpReply = 1, 2
	arpSenderIP          = etherLen + 14 // the offset of the sender's IP address in an ARP frame

	ipv6Len       = 40           // the length of the IPv6 header
	hopLimit      = etherLen + 7 // the offset of the IPv6 hop limit in a frame
	fromLink      = 255          // the hop limit of a packet that no router forwarded (RFC 4861, 7.1.2)
	nextICMPv6    = 58
	solicitation  = 135
	advertisement = 136
	naType        = etherLen + ipv6Len     // the offset of the ICMPv6 type in a neighbour advertisement
	naTarget      = etherLen + ipv6Len + 8 // the offset of the target address in a neighbour advertisement
	override      = 0x20                   // the flag that tells receivers to replace their cached MAC address
	targetLink    = 2                      // the type of the option that carries the target's MAC address
)

var (
	broadcastMAC = net.HardwareAddr{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}
	zeroMAC      = net.HardwareAddr{0, 0, 0, 0, 0, 0}
	allNodes     = netip.MustParseAddr("ff02::1")
)

// announcement returns the frames that announce addr at mac. It includes both forms of
// gratuitous ARP, because some receivers accept only one.
func announcement(mac net.HardwareAddr, addr netip.Addr) [][]byte {
	if addr.Is4() {
		return [][]byte{
			arp(arpRequest, mac, addr, zeroMAC, addr),
			arp(arpReply, mac, addr, broadcastMAC, addr),
		}
	}
	option := append([]byte{targetLink, 1}, mac...)
	return [][]byte{icmp6(mac, addr, allNodes, advertisement, override, addr, option)}
}

// probeFrame returns a frame that asks who has addr, without claiming it.
func probeFrame(mac net.HardwareAddr, addr netip.Addr) []byte {
	if addr.Is4() {
		return arp(arpRequest, mac, netip.IPv4Unspecified(), zeroMAC, addr)
	}
	group := allNodes.As16() // the solicited-node multicast address
	a := addr.As16()
	group[11], group[12] = 1, 0xff
	copy(group[13:], a[13:])
	return icmp6(mac, netip.IPv6Unspecified(), netip.AddrFrom16(group), solicitation, 0, addr, nil)
}

// claimant returns the MAC address that a frame gives as the owner of addr, or false if the frame does not claim addr.
func claimant(frame []byte, addr netip.Addr) (net.HardwareAddr, bool) {
	if addr.Is4() {
		if len(frame) < etherLen+28 || [4]byte(frame[arpSenderIP:]) != addr.As4() {
			return nil, false
		}
		return net.HardwareAddr(frame[etherLen+8 : etherLen+14]), true
	}
	option := naTarget + 16
	if len(frame) < option || frame[hopLimit] != fromLink || frame[naType] != advertisement || [16]byte(frame[naTarget:]) != addr.As16() {
		return nil, false
	}
	if len(frame) >= option+8 && frame[option] == targetLink {
		return net.HardwareAddr(frame[option+2 : option+8]), true
	}
	return net.HardwareAddr(frame[6:12]), true
}

func ether(to, from net.HardwareAddr, kind uint16) []byte {
	b := append(append(make([]byte, 0, 128), to...), from...)
	return binary.BigEndian.AppendUint16(b, kind)
}

// arp builds a broadcast ARP frame.
func arp(op uint16, from net.HardwareAddr, sender netip.Addr, to net.HardwareAddr, target netip.Addr) []byte {
	b := ether(broadcastMAC, from, etherARP)
	b = append(b, 0, 1, 8, 0, 6, 4) // Ethernet, IPv4, lengths of their addresses
	b = binary.BigEndian.AppendUint16(b, op)
	b = append(append(b, from...), sender.AsSlice()...)
	return append(append(b, to...), target.AsSlice()...)
}

// icmp6 builds a multicast neighbour discovery frame.
func icmp6(mac net.HardwareAddr, from, to netip.Addr, kind, flags byte, target netip.Addr, option []byte) []byte {
	group := to.As16()
	b := ether(net.HardwareAddr{0x33, 0x33, group[12], group[13], group[14], group[15]}, mac, etherIPv6)
	body := append([]byte{kind, 0, 0, 0, flags, 0, 0, 0}, target.AsSlice()...)
	body = append(body, option...)
	b = append(b, 0x60, 0, 0, 0)
	b = binary.BigEndian.AppendUint16(b, uint16(len(body)))
	b = append(b, nextICMPv6, fromLink)
	b = append(append(b, from.AsSlice()...), to.AsSlice()...)
	binary.BigEndian.PutUint16(body[2:], checksum(from, to, nextICMPv6, body))
	return append(b, body...)
}

// checksum computes the ICMPv6 or TCP checksum over the pseudo header and body.
func checksum(from, to netip.Addr, protocol byte, body []byte) uint16 {
	pseudo := append(from.AsSlice(), to.AsSlice()...)
	pseudo = binary.BigEndian.AppendUint32(pseudo, uint32(len(body)))
	pseudo = append(pseudo, 0, 0, 0, protocol)
	sum := uint32(0)
	for _, part := range [][]byte{pseudo, body} { // both parts have an even length, so no padding is needed
		for i := 0; i+1 < len(part); i += 2 {
			sum += uint32(binary.BigEndian.Uint16(part[i:]))
		}
	}
	for sum > 0xffff {
		sum = sum>>16 + sum&0xffff
	}
	return ^uint16(sum)
}
