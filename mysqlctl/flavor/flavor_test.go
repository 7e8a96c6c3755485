package flavor

import (
	"testing"
)

func TestQuote(t *testing.T) {
	for in, want := range map[string]string{`a`: `'a'`, `it's`: `'it''s'`, `a\b`: `'a\\b'`, "two\nlines": `'two\nlines'`, "": "''"} {
		if got := Quote(in); got != want {
			t.Errorf("%q: %s, want %s", in, got, want)
		}
	}
}

func TestClassifyNumber(t *testing.T) {
	for n, want := range map[int]Class{0: NoError, 1062: OtherError, 13121: RelayLogDamaged, 2026: TLSFailed} {
		if got := ClassifyNumber(n); got != want {
			t.Errorf("%d: class %d, want %d", n, got, want)
		}
	}
}
