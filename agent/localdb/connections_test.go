package localdb

import (
	"testing"

	"ha/mysqlctl"
)

func TestRefusesClients(t *testing.T) {
	use := func(connected, refused int64) *mysqlctl.ConnectionUse {
		return &mysqlctl.ConnectionUse{Connected: connected, Limit: 100, Refused: refused}
	}
	for name, c := range map[string]struct {
		last, now *mysqlctl.ConnectionUse
		want      bool
	}{
		"refused long ago":   {use(10, 7), use(99, 7), false},
		"refused just now":   {use(10, 7), use(10, 8), true},
		"stays full":         {use(100, 0), use(101, 0), true},
		"restarted":          {use(10, 7), use(10, 0), false},
		"has just been read": {nil, use(100, 7), false},
	} {
		if got := refusesClients(c.last, c.now); (got != nil) != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
