package selinux

import "testing"

func TestAsData(t *testing.T) {
	for label, want := range map[string]string{
		"system_u:object_r:var_lib_t:s0":              "system_u:object_r:mysqld_db_t:s0",
		"system_u:object_r:mysqld_db_t:s0":            "",
		"system_u:object_r:container_file_t:s0:c1,c2": "",
		"system_u:object_r:mysqld_log_t:s0":           "",
		"unlabeled":                                   "",
	} {
		if got, differs := asData(label); differs != (want != "") || differs && got != want {
			t.Errorf("%s: got %s, %t", label, got, differs)
		}
	}
}
