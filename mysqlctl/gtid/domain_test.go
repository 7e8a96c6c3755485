package gtid

import "testing"

func TestDomainText(t *testing.T) {
	for in, want := range map[string]string{
		"0-1-100":               "0-1-100",
		"0-2-150, 1-7-3,0-9-20": "0-9-20,0-2-150,1-7-3",
		"0-2-120..150,0-2-7":    "0-2-7,0-2-120..150",
		"0-4294967295-1..1":     "0-4294967295-1",
	} {
		set := MustParse(in)
		if set.String() != want || !MustParse(want).Equal(set) {
			t.Errorf("%s is written as %s, want %s", in, set, want)
		}
	}
	for _, bad := range []string{"0-1-0", "0-4294967296-1", "0-1-5..3", "0-1-", "0-1-2-3"} {
		if set, err := Parse(bad); err == nil {
			t.Errorf("%s parsed as %s", bad, set)
		}
	}
}

func TestBeyond(t *testing.T) {
	for _, c := range []struct {
		name, s, t, want string
		count            uint64
	}{
		{"a replica that is behind", "0-1-100", "0-1-90", "0-1-91..100", 10},
		{"the first transaction of a successor", "0-1-100,0-2-101", "0-1-100", "0-2-101..101", 1},
		{"behind across a failover", "0-1-100,0-2-110", "0-1-90", "0-1-91..100,0-2-91..110", 20},
		{"an errant transaction", "0-1-100,0-2-101", "0-1-150", "0-2-101..101", 1},
		{"an errant transaction that later ones have passed", "0-2-2,0-1-9", "0-1-9", "0-2-2..2", 1},
		{"two domains", "0-1-10,5-1-10", "0-1-8", "0-1-9..10,5-1-10", 12},
		{"nothing", "0-1-10", "0-1-10,0-2-11", "", 0},
	} {
		got := MustParse(c.s).Beyond(MustParse(c.t))
		if got.String() != c.want || got.Count() != c.count {
			t.Errorf("%s: got %s with %d transactions, want %s with %d", c.name, got, got.Count(), c.want, c.count)
		}
	}
}

func TestAhead(t *testing.T) {
	const uuid = "3e11fa47-71ca-11e1-9e33-c80aa9429562"
	for _, tt := range []struct{ name, log, replica, want string }{
		{"equal", "0-1-100", "0-1-100", ""},
		{"behind by two primaries", "0-1-100,0-2-150", "0-1-90", "0-1-100,0-2-150"},
		{"a forgotten GTID", "0-1-100,0-2-150", "0-1-99,0-2-150", ""},
		{"a higher number of its own", "0-1-100", "0-1-99,0-3-200", "0-1-100"},
		{"another domain", "0-1-100,1-1-5", "0-1-100", "1-1-5"},
		{"MySQL", uuid + ":1-9", uuid + ":1-3:9", uuid + ":4-8"},
	} {
		if got := MustParse(tt.log).Ahead(MustParse(tt.replica)).String(); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}
