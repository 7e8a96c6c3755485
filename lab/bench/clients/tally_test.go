package main

import (
	"io"
	"testing"
	"time"
)

func at(ms int64) time.Time { return time.UnixMilli(ms) }

func sampleClient() client {
	return client{
		active: []*session{{attempts: []attempt{
			{1, at(0), at(5), nil},
			{2, at(98), at(110), io.EOF},
			{3, at(200), at(205), io.EOF},
			{4, at(300), at(305), nil},
		}}},
		idle: &session{attempts: []attempt{{5, at(500), at(505), io.EOF}}},
	}
}

func TestOnlyACrashExcusesErrors(t *testing.T) {
	e := event{struck: at(100), recovered: at(400), end: at(600)}
	got := count(sampleClient(), []event{e})
	if got.errors != 2 || got.inFlight != 0 || got.idleLost != 1 || len(got.faults) != 3 {
		t.Errorf("switchover: %+v", got)
	}
	if got.pauses[0] != 207*time.Millisecond || got.gaps[0] != 300*time.Millisecond {
		t.Errorf("pause %s and gap %s, want 207ms and 300ms", got.pauses[0], got.gaps[0])
	}
	e.closed = at(108)
	if got := count(sampleClient(), []event{e}); got.inFlight != 1 || len(got.faults) != 2 {
		t.Errorf("crash: %+v", got)
	}
}

func TestCountRows(t *testing.T) {
	got := countRows(clients{sampleClient()}, map[int64]int{2: 1, 4: 2})
	if want := (rowCounts{acknowledged: 2, lost: 1, doubled: 1, unacknowledged: 1}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
