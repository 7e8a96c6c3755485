package datadir

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"ha/internal/statefile"
)

func mark(t *testing.T, dir string, kind Kind, why string) {
	t.Helper()
	if _, err := MarkUnverified(dir, kind, why); err != nil {
		t.Fatal(err)
	}
}

func TestLaterReasonsKeepEarlierOnes(t *testing.T) {
	dir := t.TempDir()
	mark(t, dir, PartlyApplied, "cut")
	for i := range 10 {
		mark(t, dir, Other, fmt.Sprint(i/2))
	}
	mark(t, dir, Unrecorded, "overtaken")
	for _, step := range []struct {
		note func(dir, text string) error
		text string
		want string
	}{
		{NoteOpen, "away", "cut; 0; 1; 2; overtaken; still open: away"},
		{NoteOpen, "it lags", "cut; 0; 1; 2; overtaken; still open: it lags"},
		{NoteDifference, "a row differs", "a row differs"},
	} {
		err := step.note(dir, step.text)
		u, _ := ReadUnverified(dir)
		if err != nil || u.String() != step.want || !u.Has(PartlyApplied) || !u.Has(Unrecorded) {
			t.Errorf("after %q: %+v, %v", step.text, u, err)
		}
	}
}

func TestWithdrawKeepsOtherReasons(t *testing.T) {
	for name, tt := range map[string]struct {
		before func(dir string) error
		stays  bool
	}{
		"nothing else":   {func(string) error { return nil }, false},
		"another reason": {func(dir string) error { return Distrust(dir, "a crash") }, true},
		"a difference":   {func(dir string) error { return NoteDifference(dir, "a row") }, true},
		"an empty mark":  {func(dir string) error { return statefile.Unverified.In(dir).Write(nil) }, true},
	} {
		dir := t.TempDir()
		err := tt.before(dir)
		mark(t, dir, Skipped, "a skip")
		err = errors.Join(err, Withdraw(dir, Skipped))
		if u, marked := ReadUnverified(dir); err != nil || marked != tt.stays || u.Has(Skipped) {
			t.Errorf("%s: marked %v: %+v, %v", name, marked, u, err)
		}
	}
}

func TestTrustCoversOnlyWhatWasSeen(t *testing.T) {
	dir := t.TempDir()
	none, _ := ReadUnverified(dir)
	mark(t, dir, Other, "a crash")
	first, _ := ReadUnverified(dir)
	time.Sleep(20 * time.Millisecond) // file times are coarse
	mark(t, dir, Other, "a crash")
	for _, outdated := range []Unverified{none, first} {
		if err := Trust(dir, outdated); !errors.Is(err, ErrMarkedAgain) {
			t.Errorf("after seeing %+v: %v", outdated, err)
		}
	}
	current, _ := ReadUnverified(dir)
	if err := Trust(dir, current); err != nil || statefile.Unverified.In(dir).Marked() {
		t.Errorf("the mark stays: %v", err)
	}
}

// These sentences are those of 0.4.0.
func TestMarkOfFormat1(t *testing.T) {
	for sentence, kind := range map[string]Kind{
		"it may have skipped transactions, because someone has set gtid_slave_pos":                Skipped,
		"it may have applied only a part of a change to a nontransactional table: app.m in 0-1-7": PartlyApplied,
		"it may have applied a change without recording its GTID":                                 Unrecorded,
		"first difference: app, t: 1 row differs. Rebuild the node; it is compared again":         Other,
		`{"format":2,"reas`: Other,
	} {
		dir := t.TempDir()
		if err := statefile.Unverified.In(dir).Write([]byte(sentence)); err != nil {
			t.Fatal(err)
		}
		mark(t, dir, Truncating, "new")
		if u, _ := ReadUnverified(dir); !u.Has(kind) || u.String() != sentence+"; new" {
			t.Errorf("%s: %+v", sentence, u)
		}
	}
}
