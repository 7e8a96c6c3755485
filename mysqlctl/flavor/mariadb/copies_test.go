package mariadb

import (
	"testing"

	"ha/mysqlctl/gtid"
)

func TestRewind(t *testing.T) {
	for name, c := range map[string]struct{ now, position, want string }{
		"nothing since":         {"0-1-5,0-2-9", "0-2-9", "0-1-5,0-2-9"},
		"the same server":       {"0-1-5,0-2-20", "0-2-9", "0-1-5,0-2-9"},
		"a new domain":          {"0-1-5,3-2-4", "0-1-5", "0-1-5"},
		"a former server again": {"0-2-9,0-1-12", "0-2-9", ""},
	} {
		got, err := rewind(gtid.MustParse(c.now), gtid.MustParse(c.position))
		if got.String() != c.want || (err != nil) != (c.want == "") {
			t.Errorf("%s: %s, %v", name, got, err)
		}
	}
}
