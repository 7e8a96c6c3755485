// This file encodes the fake's transactions as binary log events. It shares no code with the product's reader.

package nodetest

import (
	"encoding/binary"
	"encoding/hex"
	"hash/crc32"
	"strconv"
	"strings"

	"github.com/go-mysql-org/go-mysql/replication"
)

const (
	binlogName = "binlog.000001"
	// slotSize is the room of each transaction in the file, so that a position tells how many precede it.
	slotSize = 1024

	checksumSize = 4
	// postHeaderLengths lists the size of the fixed part of each type of event.
	postHeaderLengths = "\x00\x0d\x00\x08\x00\x00\x00\x00\x04\x00\x04\x00\x00\x00\x62\x00\x04\x1a\x08\x00\x00\x00\x08\x08\x08\x02" +
		"\x00\x00\x00\x0a\x0a\x0a\x2a\x2a\x00\x12\x34\x00\x0a\x28\x00"
)

// Nontransactional marks the content of a transaction that is logged like a change to a MyISAM table.
const Nontransactional = "MyISAM"

// positionAfter returns the position in the file that follows n transactions.
func positionAfter(n int) uint32 { return uint32(n+1) * slotSize }

// transactionsBefore is the reverse of positionAfter.
func transactionsBefore(position uint64) int { return max(int(position/slotSize)-1, 0) }

func encodeEvent(kind replication.EventType, end uint32, body []byte) []byte {
	return encodeEventOf(1, kind, end, body)
}

func encodeEventOf(serverID uint32, kind replication.EventType, end uint32, body []byte) []byte {
	e := binary.LittleEndian.AppendUint32(nil, 0)
	e = append(e, byte(kind))
	e = binary.LittleEndian.AppendUint32(e, serverID)
	e = binary.LittleEndian.AppendUint32(e, uint32(replication.EventHeaderSize+len(body)+checksumSize))
	e = binary.LittleEndian.AppendUint32(e, end)
	e = binary.LittleEndian.AppendUint16(e, 0)
	e = append(e, body...)
	return binary.LittleEndian.AppendUint32(e, crc32.ChecksumIEEE(e))
}

// headEvents returns the events with which a dump begins.
func (s *State) headEvents() [][]byte {
	const binlogVersion, versionSize, firstEvent = 4, 50, 4
	format := binary.LittleEndian.AppendUint16(nil, binlogVersion)
	format = append(format, (s.Version + strings.Repeat("\x00", versionSize))[:versionSize]...)
	format = binary.LittleEndian.AppendUint32(format, 0)
	format = append(format, byte(replication.EventHeaderSize))
	format = append(format, postHeaderLengths...)
	before := encodeEvent(replication.PREVIOUS_GTIDS_EVENT, positionAfter(0), s.purged.Binary())
	if s.group.MariaDB {
		format = append(format, make([]byte, mariaDBEventTypes-len(postHeaderLengths))...)
		before = gtidListEvent(s.purged)
	}
	format = append(format, byte(replication.BINLOG_CHECKSUM_ALG_CRC32))
	return [][]byte{
		encodeEvent(replication.ROTATE_EVENT, 0, append(binary.LittleEndian.AppendUint64(nil, firstEvent), binlogName...)),
		encodeEvent(replication.FORMAT_DESCRIPTION_EVENT, 0, format),
		before,
	}
}

func heartbeatEvent(sent int) []byte {
	return encodeEvent(replication.HEARTBEAT_EVENT, positionAfter(sent), []byte(binlogName))
}

// queryAt is where the text of a Query event begins: after its fixed part and an empty schema name.
const queryAt = 13 + 1

func queryEvent(end uint32, text string) []byte {
	return encodeEvent(replication.QUERY_EVENT, end, append(make([]byte, queryAt), text...))
}

// queryOf returns the text of an event from queryEvent, or "" for another type of event.
func queryOf(event []byte) string {
	if replication.EventType(event[4]) != replication.QUERY_EVENT {
		return ""
	}
	return string(event[replication.EventHeaderSize+queryAt : len(event)-checksumSize])
}

// events encodes the transaction with this index in the binary log.
func (t loggedTxn) events(index int) [][]byte {
	inside, end := positionAfter(index)+1, positionAfter(index+1)
	commit := encodeEvent(replication.XID_EVENT, end, make([]byte, 8))
	if strings.Contains(t.body, Nontransactional) {
		commit = queryEvent(end, "COMMIT")
	}
	if t.inDomain() {
		return [][]byte{t.domainGTIDEvent(inside), queryEvent(inside, t.body), commit}
	}
	rest := [][]byte{queryEvent(inside, "BEGIN"), queryEvent(inside, t.body), commit}
	length := len(t.gtidEvent(inside, 0)) + len(rest[0]) + len(rest[1]) + len(rest[2])
	return append([][]byte{t.gtidEvent(inside, length)}, rest...)
}

func (t loggedTxn) gtidEvent(end uint32, length int) []byte {
	const logicalClock, twoByteInteger, serverVersion = 2, 0xfc, 80400
	uuid, digits, _ := strings.Cut(t.key, ":")
	sid, _ := hex.DecodeString(strings.ReplaceAll(uuid, "-", ""))
	number, _ := strconv.ParseUint(digits, 10, 64)
	body := append([]byte{0}, sid...)
	body = binary.LittleEndian.AppendUint64(body, number)
	body = append(body, logicalClock)
	body = append(body, make([]byte, 16)...) // last_committed and sequence_number
	body = append(body, binary.LittleEndian.AppendUint64(nil, uint64(t.at.UnixMicro()))[:7]...)
	body = binary.LittleEndian.AppendUint16(append(body, twoByteInteger), uint16(length))
	body = binary.LittleEndian.AppendUint32(body, serverVersion)
	return encodeEvent(replication.GTID_EVENT, end, body)
}
