package binlog

import (
	"testing"

	"github.com/go-mysql-org/go-mysql/replication"
)

func TestSourcePosition(t *testing.T) {
	b := Builder{Checksums: true}
	event := func(kind replication.EventType, end uint32) []byte { return b.event(0, kind, end, 0, make([]byte, 77)) }
	for _, tt := range []struct {
		name  string
		from  uint64
		event []byte
		want  SourcePosition
	}{
		{"a commit", 500, event(replication.XID_EVENT, 900), SourcePosition{"a", 900}},
		{"an event without a position", 500, event(replication.QUERY_EVENT, 0), SourcePosition{"a", 600}},
		{"beyond 4 GB", 1<<32 - 50, event(replication.XID_EVENT, 50), SourcePosition{"a", 1<<32 + 50}},
		{"the format of a file that has begun", 3 << 30, event(replication.FORMAT_DESCRIPTION_EVENT, 256), SourcePosition{"a", 3 << 30}},
		{"a step back is no overflow", 500, b.Heartbeat("a", 400), SourcePosition{"a", 400}},
		{"an event that is not in the file", 500, event(replication.MARIADB_GTID_LIST_EVENT, 0), SourcePosition{"a", 500}},
		{"the next file", 500, b.Rotate("b"), SourcePosition{"b", 4}},
		{"the next file without checksums", 500, Builder{}.Rotate("binlog.2"), SourcePosition{"binlog.2", 4}},
	} {
		got := SourcePosition{"a", tt.from}
		if got.Advance(tt.event); got != tt.want {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
	}
}
