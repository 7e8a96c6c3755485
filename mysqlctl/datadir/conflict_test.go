package datadir

import (
	"testing"
	"time"
)

func TestFirstConflictIsKept(t *testing.T) {
	dir := t.TempDir()
	if note, found := ReadConflict(dir); found {
		t.Fatalf("a new directory has the conflict %q", note)
	}
	for _, number := range []int{1062, 1032} {
		if err := NoteConflict(dir, number, time.Unix(0, 0)); err != nil {
			t.Fatal(err)
		}
	}
	if note, _ := ReadConflict(dir); note != "error 1062 at 1970-01-01T00:00:00Z" {
		t.Errorf("the conflict is %q", note)
	}
}
