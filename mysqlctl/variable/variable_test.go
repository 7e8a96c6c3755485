package variable_test

import (
	"slices"
	"strings"
	"testing"

	"ha/mysqlctl/mysqltest"
	"ha/mysqlctl/variable"
)

//ha:run mysql=test mariadb=ci
//ha:run mysql-8.0=long mysql-9=long mariadb-11.8=long
func TestEveryVariableHasAClass(t *testing.T) {
	var all, unknown []string
	for row := range strings.Lines(mysqltest.Start(t, 1)[0].Rows("SHOW GLOBAL VARIABLES")) {
		name := strings.ToLower(strings.Fields(row)[0])
		all = append(all, name)
		if variable.ClassOf(name) == variable.Unknown {
			unknown = append(unknown, name)
		}
	}
	if len(all) < 500 || len(unknown) > 0 {
		t.Errorf("of %d variables, these have no class: %s", len(all), strings.Join(unknown, " "))
	}
	for _, name := range []string{"default_time_zone", "transaction_isolation"} {
		if !slices.ContainsFunc(variable.SetBy(name), func(v string) bool { return slices.Contains(all, v) }) {
			t.Errorf("the server has no variable for %s", name)
		}
	}
}

func TestClassOf(t *testing.T) {
	for name, want := range map[string]variable.Class{
		"lower_case_table_names":       variable.Data,
		"sql_mode":                     variable.Application,
		"optimizer_switch":             variable.Application, // its family belongs to the host
		"innodb_buffer_pool_size":      variable.Host,
		"sync_binlog":                  variable.Managed,
		"rpl_semi_sync_master_enabled": variable.Managed,
		"innodb_bufer_pool_size":       variable.Unknown,
	} {
		if got := variable.ClassOf(name); got != want {
			t.Errorf("%s has class %d, want %d", name, got, want)
		}
	}
}

func TestListsNameKnownVariables(t *testing.T) {
	names := slices.Concat(variable.Protections, variable.Behaviours)
	for _, group := range variable.Compared {
		names = append(names, group.Names...)
	}
	for _, name := range names {
		if class := variable.ClassOf(name); class == variable.Unknown || class == variable.Managed {
			t.Errorf("%s has class %d", name, class)
		}
	}
}
