package stored

import (
	"strings"
	"testing"

	"ha/internal/catalog"
	"ha/mysqlctl/flavor"
)

func TestMissed(t *testing.T) {
	type reading struct {
		created, dropped int64
		names, running   string
	}
	for name, c := range map[string]struct {
		readings []reading
		want     bool // for the last one
	}{
		"created":              {[]reading{{2, 0, "a b", ""}}, false},
		"dropped if it exists": {[]reading{{1, 1, "a", ""}}, false},
		"seen, then dropped":   {[]reading{{1, 0, "a", "7"}, {1, 1, "", ""}}, false},
		"failed, then a drop":  {[]reading{{1, 0, "", ""}, {1, 1, "", ""}}, false},
		"came and went":        {[]reading{{2, 1, "a", ""}}, true},
		"replaced":             {[]reading{{2, 0, "a", ""}}, true},
		"slow, then dropped":   {[]reading{{1, 0, "", "7"}, {1, 1, "", ""}}, true},
	} {
		l, missed := list{creates: "create", drops: "drop", found: definitions{}}, false
		for _, r := range c.readings {
			found, counts := definitions{}, map[string]int64{"create": r.created, "drop": r.dropped}
			for name := range strings.FieldsSeq(r.names) {
				found[flavor.Stored{Show: name}] = catalog.Definition{}
			}
			missed = l.replace(found, activity{counts: counts, running: strings.Fields(r.running)}, counts)
		}
		if missed != c.want {
			t.Errorf("%s: missed is %t", name, missed)
		}
	}
}
