package protocol

import (
	"github.com/go-mysql-org/go-mysql/mysql"
)

// okPacket is an OK packet of a server that tracks sessions. Its slices refer to the packet.
type okPacket struct {
	affectedRows, insertID uint64
	status, warnings       uint16
	statusAt, trackedAt    int // offsets in the packet
	untrackedSize          int // length of the packet without the trackers' reports
	tracked                []byte
}

func parseOK(packet []byte) (ok okPacket, err error) {
	d := decoder{rest: packet}
	d.bytes(1)
	ok.affectedRows, ok.insertID = d.number(), d.number()
	ok.statusAt = len(packet) - len(d.rest)
	ok.status, ok.warnings = uint16(d.fixed(2)), uint16(d.fixed(2))
	ok.untrackedSize = len(packet) - len(d.rest)
	if d.more() && len(d.counted()) > 0 { // the message
		ok.untrackedSize = len(packet) - len(d.rest)
	}
	if ok.status&mysql.SERVER_SESSION_STATE_CHANGED != 0 && d.more() {
		ok.trackedAt = len(packet) - len(d.rest)
		ok.tracked = d.counted()
	}
	return ok, d.err
}

func parseEOF(packet []byte) (okPacket, error) {
	d := decoder{rest: packet}
	d.bytes(1)
	ok := okPacket{warnings: uint16(d.fixed(2)), status: uint16(d.fixed(2)), statusAt: 3, untrackedSize: len(packet)}
	return ok, d.err
}

// writeOK buffers an OK or EOF packet with only the reports that the client expects. It may modify the packet.
func (c *Conn) writeOK(packet []byte, ok okPacket, hideGTIDs bool) {
	var kept []byte
	if c.Capabilities&mysql.CLIENT_SESSION_TRACK != 0 {
		if c.AllReports {
			c.WritePacket(packet)
			return
		}
		kept = usualReports(ok.tracked, hideGTIDs)
	}
	switch len(kept) {
	case 0:
		le.PutUint16(packet[ok.statusAt:], ok.status&^mysql.SERVER_SESSION_STATE_CHANGED)
		packet = packet[:ok.untrackedSize]
	case len(ok.tracked):
	default:
		packet = appendCounted(packet[:ok.trackedAt], kept)
	}
	c.WritePacket(packet)
}

// usualReports removes, in place, the kinds of reports that only the router has turned on. Some drivers misread them.
func usualReports(tracked []byte, hideGTIDs bool) []byte {
	kept := tracked[:0]
	for d := (decoder{rest: tracked}); d.more(); {
		report := d.rest
		tracker := Tracker(d.fixed(1))
		d.counted()
		if tracker != TrackStateChange && tracker != TrackCharacteristics && tracker != TrackTransaction && (tracker != TrackGTID || !hideGTIDs) {
			kept = append(kept, report[:len(report)-len(d.rest)]...)
		}
	}
	return kept
}

// SendOK passes a server's OK packet on to a client.
func (c *Conn) SendOK(packet []byte) error {
	ok, err := parseOK(packet)
	if err != nil {
		return err
	}
	c.writeOK(packet, ok, false)
	return c.Flush()
}

// OKPacket returns an OK packet that reports nothing but a status.
func OKPacket(status uint16) []byte {
	return []byte{mysql.OK_HEADER, 0, 0, byte(status), byte(status >> 8), 0, 0}
}

// Tracker identifies one of the server's session state trackers.
type Tracker byte

// The trackers, as numbered in the protocol.
const (
	TrackVariable Tracker = iota
	TrackSchema
	TrackStateChange
	TrackGTID
	TrackCharacteristics
	TrackTransaction
)

// EachChange calls f for each report of the trackers. Only [TrackVariable] has a name.
func (r *Reply) EachChange(f func(tracker Tracker, name, value []byte)) error {
	all := decoder{rest: r.tracked}
	for all.more() {
		tracker := Tracker(all.fixed(1))
		d := decoder{rest: all.counted()}
		switch tracker {
		case TrackVariable:
			for d.more() {
				f(tracker, d.counted(), d.counted())
			}
		case TrackSchema, TrackCharacteristics, TrackTransaction:
			f(tracker, nil, d.counted())
		case TrackGTID:
			d.number() // the encoding, of which there is one
			f(tracker, nil, d.counted())
		case TrackStateChange:
			f(tracker, nil, nil)
		}
		if d.err != nil {
			return d.err
		}
	}
	return all.err
}
