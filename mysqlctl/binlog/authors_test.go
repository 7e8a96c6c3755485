package binlog

import "testing"

func TestConnectionInDomainGTID(t *testing.T) {
	const id, eight = "\x07\x01\x00\x00", "\x10\x10\x10\x10\x10\x10\x10\x10"
	for name, tc := range map[string]struct {
		flags byte
		rest  string
		want  uint32
	}{
		"padding":           {0, "\x00\x00\x00\x00\x00\x00", 0},
		"group commit only": {flagGroupCommit, eight, 0},
		"plain":             {0, "\x10" + id, 263},
		"group commit":      {flagGroupCommit, eight + "\x10" + id, 263},
		"XA":                {64, "\x01\x00\x00\x00\x02\x01abc\x10" + id, 263},
		"engines and ALTER": {0, "\x15\x01" + eight + id, 263},
	} {
		raw := append(make([]byte, headerSize+domainGTIDSize), tc.rest...)
		for want := tc.want; len(raw) > 0; raw, want = raw[:len(raw)-1], 0 {
			if got := (domainStart{flags: tc.flags}).connection(raw); got != want {
				t.Errorf("%s, %d bytes: got %d, want %d", name, len(raw), got, want)
			}
		}
	}
}
