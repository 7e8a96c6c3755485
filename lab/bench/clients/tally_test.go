package main

import (
	"io"
	"testing"
	"time"
)

func at(ms int64) time.Time { return time.UnixMilli(ms) }

func sampleClient() client {
	return client{
		path: viaRouter,
		active: []*session{{attempts: []attempt{
			{1, at(0), at(5), nil, 0, true},
			{2, at(98), at(110), io.EOF, 0, true},
			{3, at(200), at(205), io.EOF, 0, false},
			{4, at(300), at(305), nil, 1, true},
		}}},
		idle: &session{attempts: []attempt{{5, at(500), at(505), io.EOF, 0, false}}},
	}
}

func TestOnlyUnknownCommitsMayFail(t *testing.T) {
	e := event{struck: at(100), recovered: at(400), end: at(600)}
	got := count(sampleClient(), []event{e})
	if got.errors != 2 || got.deadlocks != 1 || got.idleLost != 1 || len(got.faults) != 3 {
		t.Errorf("switchover: %+v", got)
	}
	if got.pauses[0] != 207*time.Millisecond || got.gaps[0] != 300*time.Millisecond {
		t.Errorf("pause %s and gap %s, want 207ms and 300ms", got.pauses[0], got.gaps[0])
	}
	e.crash = true
	if got := count(sampleClient(), []event{e}); len(got.atCommit) != 1 || len(got.faults) != 2 {
		t.Errorf("crash: %+v", got)
	}
	for e.unknown = range 2 {
		if err := checkCommits(clients{sampleClient()}, []event{e}); (err == nil) != (e.unknown == 1) {
			t.Errorf("one commit failed and %d stayed unknown: %v", e.unknown, err)
		}
	}
}

func TestCountRows(t *testing.T) {
	got := countRows(clients{sampleClient()}, map[int64]int{2: 1, 4: 2})
	if want := (rowCounts{acknowledged: 2, lost: 1, doubled: 1, unacknowledged: 1}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
