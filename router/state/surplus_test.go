package state

import (
	"testing"

	"github.com/go-mysql-org/go-mysql/mysql"
)

func TestHasSurplus(t *testing.T) {
	const (
		head  = "\x17\x01\x00\x00\x00\x00\x01\x00\x00\x00"
		types = string(rune(mysql.MYSQL_TYPE_LONG)) + "\x00\xfd\x00"
		seven = "\x07\x00\x00\x00"
	)
	for name, c := range map[string]struct {
		command string
		want    bool
	}{
		"two values":               {head + "\x00\x01" + types + seven + "\x02ab", false},
		"a NULL":                   {head + "\x01\x01" + types + "\x02ab", false},
		"the types of before":      {head + "\x00\x00" + seven + "\x02ab", false},
		"the type of an attribute": {head + "\x00\x01" + types + "\xfd\x00" + seven + "\x02ab", true},
		"a cut value":              {head + "\x00\x01" + types + seven + "\xfe", true},
	} {
		if got := (&Statement{parameters: 2}).HasSurplus([]byte(c.command)); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
