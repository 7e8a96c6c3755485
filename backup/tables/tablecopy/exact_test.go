package tablecopy

import "testing"

func TestLocate(t *testing.T) {
	const body = " (\n  `e` enum('a,)','b''',x'ff') DEFAULT 'b''' COMMENT 'c',\n  `f` float(9,2) DEFAULT -1.5e-3,\n" +
		"  `n` char(1) COMMENT 'DEFAULT',\n  `x` char(1) DEFAULT (concat('a')),\n  `c` char(1) DEFAULT `n`\n) DEFAULT CHARSET=latin1"
	for _, c := range []struct {
		name, kind, members, literal string
		count                        int
	}{
		{"e", "enum", "'a,)','b''',x'ff'", "'b'''", 3},
		{"f", "float", "", "", 0},
		{"n", "char", "", "", 0},
		{"x", "char", "", "", 0},
		{"c", "char", "", "", 0},
	} {
		p, err := locate(body, column{name: c.name, kind: c.kind})
		members, literal := body[p.members.Start:p.members.End], body[p.literal.Start:p.literal.End]
		if err != nil || members != c.members || literal != c.literal || p.memberCount != c.count {
			t.Errorf("%s: %d members %q, default %q, %v", c.name, p.memberCount, members, literal, err)
		}
	}
}
