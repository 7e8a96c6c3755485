package scheduler

import (
	"errors"
	"testing"
)

// The turn to take a backup is one node's until it gives it back, or is silent for too long.
func TestTurn(t *testing.T) {
	var b backupsText
	must := func(next backupsText, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		text, err := next.text()
		if err != nil {
			t.Fatal(err)
		}
		b = readBackups(text)
	}
	refused := func(_ backupsText, err error) {
		t.Helper()
		if !errors.Is(err, errNotMyTurn) {
			t.Fatalf("%+v: %v", b.Turn, err)
		}
	}
	must(b.claim("a", turn{}))
	refused(b.claim("b", turn{}))
	refused(b.beat("b"))
	refused(b.end("b"))
	seen := *b.Turn
	must(b.beat("a"))
	refused(b.claim("b", seen)) // it was not silent
	must(b.claim("b", *b.Turn))
	refused(b.beat("a"))
	refused(b.end("a"))
	must(b.claim("b", turn{})) // its agent was started anew
	must(b.end("b"))
	must(b.claim("a", turn{}))
	if b = readBackups("what another release wrote"); b.Turn != nil {
		t.Errorf("%+v", b)
	}
}
