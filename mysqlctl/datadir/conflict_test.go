package datadir

import (
	"errors"
	"testing"
	"time"
)

func TestFirstConflictIsKept(t *testing.T) {
	dir := t.TempDir()
	if note, found := ReadConflict(dir); found {
		t.Fatalf("a new directory has the conflict %q", note.Text)
	}
	for _, number := range []int{1062, 1032} {
		if err := NoteConflict(dir, number, time.Unix(0, 0)); err != nil {
			t.Fatal(err)
		}
	}
	if note, _ := ReadConflict(dir); note.Text != "error 1062 at 1970-01-01T00:00:00Z" {
		t.Errorf("the conflict is %q", note.Text)
	}
}

func TestComparisonDoesNotCoverALaterConflict(t *testing.T) {
	dir := t.TempDir()
	note := func(at int64) Conflict {
		if err := NoteConflict(dir, 1062, time.Unix(at, 0)); err != nil {
			t.Fatal(err)
		}
		conflict, _ := ReadConflict(dir)
		return conflict
	}
	first, second := note(1), note(2)
	for _, outdated := range []Conflict{{}, first} {
		if err := ForgetConflict(dir, outdated); !errors.Is(err, ErrMarkedAgain) {
			t.Errorf("after reading %+v: %v", outdated, err)
		}
	}
	if err := ForgetConflict(dir, second); err != nil {
		t.Fatal(err)
	}
	if conflict, found := ReadConflict(dir); found {
		t.Errorf("%q is left", conflict.Text)
	}
}
