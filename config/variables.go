package config

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"ha/mysqlctl"
)

// Variables are mysqld's system variables with the values that they get.
type Variables map[string]any

// UnmarshalTOML takes those of components by their whole name: TOML reads a.b as a table.
func (v *Variables) UnmarshalTOML(value any) error {
	all, ok := value.(map[string]any)
	if !ok {
		return fmt.Errorf("variables are a table: name = value")
	}
	*v = make(Variables)
	for name, value := range all {
		table, ok := value.(map[string]any)
		if !ok {
			(*v)[name] = value
		}
		for part, value := range table {
			(*v)[name+"."+part] = value
		}
	}
	return nil
}

// List gives them as mysqld wants them, in their order, once they were checked.
func (v Variables) List() []mysqlctl.Variable {
	var out []mysqlctl.Variable
	for name, value := range v {
		out = append(out, mysqlctl.Variable{Name: mysqlctl.VariableName(name), Value: value})
	}
	slices.SortFunc(out, func(a, b mysqlctl.Variable) int { return cmp.Compare(a.Name, b.Name) })
	return out
}

// followersOwn may be changed on a server that never acknowledges and never is the primary.
var followersOwn = []string{"sync_binlog", "innodb_flush_log_at_trx_commit", "sync_relay_log"}

func (c *Config) checkVariables(f *faults) {
	if c.Witness {
		if len(c.MySQL.PrimaryVariables)+len(c.MySQL.ReplicaVariables) > 0 {
			f.add("mysql.primary_variables", "a witness has no mysqld: remove them, and replica_variables")
		}
		return
	}
	c.checkVariablesOf(f, "mysql.primary_variables", c.MySQL.PrimaryVariables)
	c.checkVariablesOf(f, "mysql.replica_variables", c.MySQL.ReplicaVariables)
}

func (c *Config) checkVariablesOf(f *faults, key string, vs Variables) {
	seen := make(map[string]bool)
	for _, written := range slices.Sorted(maps.Keys(vs)) {
		name := mysqlctl.VariableName(written)
		if name == "" {
			f.add(key, "%q is not the name of a system variable: use letters, digits and underscores", written)
			continue
		}
		if seen[name] {
			f.add(key, "%s is there twice: remove one", name)
		}
		seen[name] = true
		switch value := vs[written].(type) {
		case string, int64, float64, bool:
		default:
			f.add(key, "%s has the value %v: use a string, a number, true or false", name, value)
		}
		why := mysqlctl.KeptVariable(name)
		switch follows := slices.Contains(followersOwn, name); {
		case why == "" || follows && c.Role == RoleFollower:
		case follows:
			f.add(key, "%s is set by ha (%s): remove it. Only a server with role = %q may have another value", name, why, RoleFollower)
		case ownOptions[name] != "" && strings.HasPrefix(ownOptions[name], "mysql."):
			f.add(key, "%s is set by ha (%s): use %s", name, why, ownOptions[name])
		default:
			f.add(key, "%s is set by ha (%s): remove it", name, why)
		}
	}
}
