package applied

import (
	"testing"

	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

func TestStreamResumesAtTheStartOfALog(t *testing.T) {
	const source = "aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa"
	upTo := func(last string) gtid.Set { return gtid.MustParse(source + ":1-" + last) }
	server, ctx := newServer(t, "", "", "", 1), t.Context()
	var checker *Checker
	restart := func(executed, purged, want gtid.Set) *Stream {
		t.Helper()
		if checker != nil {
			must(t, checker.Save(ctx))
		}
		checker = New(server, server.dir)
		stream, have, err := checker.ResumeStream(ctx, executed, purged)
		must(t, err)
		if !have.Equal(want) {
			t.Fatalf("the stream begins after %s, want %s", have, want)
		}
		return stream
	}
	begins := func(number uint64) binlog.Event {
		return binlog.Event{Begins: &binlog.TxHeader{UUID: source, Number: number}}
	}

	stream := restart(upTo("2"), gtid.Set{}, upTo("2"))
	for _, e := range []binlog.Event{begins(3), {Ends: true}, {Format: true}, begins(4), {Ends: true, Emptied: true}} {
		must(t, stream.Examine(ctx, e))
	}
	stream = restart(upTo("9"), gtid.Set{}, upTo("3"))
	for _, e := range []binlog.Event{begins(4), {Ends: true, Emptied: true}} {
		must(t, stream.Examine(ctx, e))
	}
	if len(server.doubts) != 1 {
		t.Errorf("one skip has caused the doubts %q", server.doubts)
	}
	restart(upTo("9"), upTo("5"), upTo("5"))
	must(t, checker.PassStream(ctx, upTo("9"))) // as a primary
	restart(upTo("12"), upTo("5"), upTo("12"))
}
