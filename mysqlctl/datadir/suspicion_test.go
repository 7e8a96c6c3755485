package datadir

import (
	"errors"
	"testing"
	"time"
)

func TestSuspicion(t *testing.T) {
	dir := t.TempDir()
	suspect := func(why string, at int64) Suspicion {
		if err := Suspect(dir, why, time.Unix(at, 0)); err != nil {
			t.Fatal(err)
		}
		s, _ := ReadSuspicion(dir)
		return s
	}
	first := suspect("one", 1)
	second := suspect("two", 2)
	if second.Why != "one" {
		t.Errorf("the reason is %q, and not the first", second.Why)
	}
	for _, outdated := range []Suspicion{{}, first} { // a comparison does not cover a later reason
		if err := ForgetSuspicion(dir, outdated); !errors.Is(err, ErrMarkedAgain) {
			t.Errorf("after reading %+v: %v", outdated, err)
		}
	}
	if err := ForgetSuspicion(dir, second); err != nil {
		t.Fatal(err)
	}
	if s, found := ReadSuspicion(dir); found {
		t.Errorf("%q is left", s.Why)
	}
}
