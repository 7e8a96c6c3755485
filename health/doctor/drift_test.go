package doctor

import (
	"fmt"
	"strings"
	"testing"
)

func TestDrift(t *testing.T) {
	for _, c := range []struct {
		name, primary, replica string
		events                 bool
		want                   string
	}{
		{"sql_mode", "ANSI", "ANSI", true, ""},
		{"max_connections", "1", "2", true, ""},
		{"sql_mode", "", "A,B", false, "n1, run `ha config set mysql.options.sql_mode='\"\"'`; to use those of n2, run `ha config set mysql.options.sql_mode=A,B`"},
		{"time_zone", "+01:00", "SYSTEM", false, "mysql.options.default_time_zone=+01:00`"},
		{"tx_isolation", "a", "b", false, "`ha config set mysql.options.transaction_isolation=a`"},
		{"tls_version", "a", "b", false, "set tls_version=a in every host's my.cnf"},
		{Scheduler, "ON", "OFF", true, "`ha config set mysql.options.event_scheduler=ON`"},
		{Scheduler, "OFF", "ON", true, "the primary n1 does not"},
		{Scheduler, "ON", "OFF", false, ""},
		{Scheduler, "OFF", "DISABLED", true, ""},
		{Scheduler, "", "ON", true, ""}, // an agent of an earlier release
	} {
		got := Drift("n1", "n2", map[string]map[string]string{"n1": {c.name: c.primary}, "n2": {c.name: c.replica}}, func() bool { return c.events })
		if (len(got) == 0) != (c.want == "") || !strings.Contains(fmt.Sprint(got), c.want) {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
