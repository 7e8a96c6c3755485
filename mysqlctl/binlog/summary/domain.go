// This file unpacks MariaDB's compressed events.

package summary

import (
	"bufio"
	"compress/zlib"

	"github.com/go-mysql-org/go-mysql/replication"
)

// This file reads what only MariaDB writes: compressed events, and the types of compressed columns.

const (
	typeCompressedBlob    = 140
	typeCompressedVarchar = 141
)

// compressedKinds maps the types of the events that log_bin_compress writes to their plain types.
var compressedKinds = map[replication.EventType]replication.EventType{
	replication.MARIADB_QUERY_COMPRESSED_EVENT:          replication.QUERY_EVENT,
	replication.MARIADB_WRITE_ROWS_COMPRESSED_EVENT_V1:  replication.WRITE_ROWS_EVENTv1,
	replication.MARIADB_UPDATE_ROWS_COMPRESSED_EVENT_V1: replication.UPDATE_ROWS_EVENTv1,
	replication.MARIADB_DELETE_ROWS_COMPRESSED_EVENT_V1: replication.DELETE_ROWS_EVENTv1,
}

// content calls read with the rest of the event, which holds the statement or the rows. If the event is
// compressed, that part is a byte with the size of a big-endian length, the length, and a zlib stream.
func (b *body) content(read func(*body)) {
	if !b.compressed {
		read(b)
		return
	}
	var plain body
	for range b.number(1) & 7 {
		plain.unread = plain.unread<<8 | b.number(1)
	}
	z, err := zlib.NewReader(b)
	if err != nil {
		b.bad = true
		return
	}
	plain.in = bufio.NewReader(z)
	read(&plain)
	b.bad = b.bad || !plain.ok()
}
