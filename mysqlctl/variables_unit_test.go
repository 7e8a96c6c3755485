package mysqlctl

import (
	"testing"

	"ha/mysqlctl/variable"
)

func TestVariableName(t *testing.T) {
	for name, want := range map[string]string{
		"max_connections": "max_connections", "Max-Connections": "max_connections", "validate_password.policy": "validate_password.policy",
		"": "", "1a": "", "a b": "", "a = 1, super_read_only": "", "a.b.c": "", "a'": "", "global.x;": "", "@@x": "", "GLOBAL.read_only": "",
	} {
		if got := VariableName(name); got != want {
			t.Errorf("%q: %q, want %q", name, got, want)
		}
	}
}

// Users may not set a variable that one of ha's guarantees depends on.

func TestAsNumber(t *testing.T) {
	for text, want := range map[string]string{
		"500": "500", "-1": "-1", "0.5": "0.5", "128M": "134217728", " 1g ": "1073741824", "8E": "", "x": "", "1.5G": "", "": "", "1 OR 1": "", "0x10": "",
		"2MB": "2097152", "1Gi": "1073741824",
	} {
		if got, _ := asNumber(text); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}

func TestCheckUnit(t *testing.T) {
	for _, c := range []struct {
		name, value, current string
		refused              bool
	}{
		{"max_execution_time", "500ms", "0", true},
		{"wait_timeout", "5m", "28800", true},
		{"innodb_buffer_pool_size", "8e9", "134217728", true},
		{"wait_timeout", "300", "28800", false},
		{"sort_buffer_size", "2m", "262144", false},
		{"sort_buffer_size", "2MiB", "262144", false},
		{"long_query_time", "1e-3", "10.000000", false},
		{"report_host", "1east", "", false},
	} {
		if err := checkUnit(c.name, c.value, c.current); (err != nil) != c.refused {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestReservedReason(t *testing.T) {
	names := []string{"read_only", "super_read_only", "rpl_semi_sync_source_timeout", "rpl_semi_sync_slave_enabled", "gtid_mode", "log_bin", "server_id", "sync_relay_log"}
	for _, c := range checks {
		names = append(names, c.name)
		if c.old != "" {
			names = append(names, c.old)
		}
	}
	for _, name := range names {
		if variable.ReservedReason(name) == "" {
			t.Errorf("%s may be set", name)
		}
	}
	for _, name := range []string{"event_scheduler", "max_connections", "innodb_buffer_pool_size", "long_query_time"} {
		if why := variable.ReservedReason(name); why != "" {
			t.Errorf("%s may not be set: %s", name, why)
		}
	}
}
