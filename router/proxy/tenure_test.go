package proxy

import (
	"testing"
	"time"
)

func TestPositionIsTheHighestGTID(t *testing.T) {
	for want, reported := range map[string][]string{"": {""}, "u:10": {"u:9", "u:10", "u:8", ""}, "0-7-21": {"0-7-21", "0-7-20"}} {
		var primary tenure
		for _, gtid := range reported {
			primary.noteAnswer(gtid)
		}
		if got := primary.position().gtid; got != want {
			t.Errorf("%v: got %q, want %q", reported, got, want)
		}
	}
}

func TestOutlived(t *testing.T) {
	var primary tenure
	primary.answeredAt.Store(int64(time.Minute))
	for lostAt, want := range map[time.Duration]bool{time.Second: true, time.Minute - time.Second: false, time.Hour: false} {
		if got := primary.outlived(lostAt); got != want {
			t.Errorf("a connection that was lost at %s: got %v", lostAt, got)
		}
	}
}
