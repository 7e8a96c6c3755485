package config

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"ha/mysqlctl"
	"ha/mysqlctl/variable"
)

// Variables maps MySQL system variables to their values.
type Variables map[string]any

// UnmarshalTOML reads a table of variables. It rejoins dotted names such as validate_password.length,
// which TOML would otherwise treat as nested tables.
func (v *Variables) UnmarshalTOML(value any) error {
	all, ok := value.(map[string]any)
	if !ok {
		return fmt.Errorf("variables must be a table: name = value")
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

// List returns the variables under their canonical names, sorted by name. They must have passed validation.
func (v Variables) List() []mysqlctl.Variable {
	var out []mysqlctl.Variable
	for name, value := range v {
		out = append(out, mysqlctl.Variable{Name: mysqlctl.VariableName(name), Value: value})
	}
	slices.SortFunc(out, func(a, b mysqlctl.Variable) int { return cmp.Compare(a.Name, b.Name) })
	return out
}

// followerVariables may be changed only on a follower, which never acknowledges and is never promoted.
var followerVariables = []string{"sync_binlog", "innodb_flush_log_at_trx_commit", "sync_relay_log"}

func (c *Config) checkVariables(f *problems) {
	if c.Witness {
		if len(c.MySQL.PrimaryVariables)+len(c.MySQL.ReplicaVariables) > 0 {
			f.add("mysql.primary_variables", "a witness has no mysqld: remove primary_variables and replica_variables")
		}
		return
	}
	c.checkVariablesOf(f, "mysql.primary_variables", c.MySQL.PrimaryVariables)
	c.checkVariablesOf(f, "mysql.replica_variables", c.MySQL.ReplicaVariables)
}

func (c *Config) checkVariablesOf(f *problems, key string, vs Variables) {
	seen := make(map[string]bool)
	for _, written := range slices.Sorted(maps.Keys(vs)) {
		name := mysqlctl.VariableName(written)
		if name == "" {
			f.add(key, "%q is not the name of a system variable: use letters, digits and underscores", written)
			continue
		}
		if seen[name] {
			f.add(key, "%s appears twice: remove one", name)
		}
		seen[name] = true
		switch value := vs[written].(type) {
		case string, int64, float64, bool:
		default:
			f.add(key, "%s has the value %v: use a string, a number, true or false", name, value)
		}
		why := variable.ReservedReason(name)
		switch follows := slices.Contains(followerVariables, name); {
		case why == "" || follows && c.Role == RoleFollower:
		case follows:
			f.add(key, "%s is set by ha (%s): remove it. Only a server with role = %q may have another value", name, why, RoleFollower)
		case strings.HasPrefix(managedOptions[name], "mysql."):
			f.add(key, "%s is set by ha (%s): use %s", name, why, managedOptions[name])
		default:
			f.add(key, "%s is set by ha (%s): remove it", name, why)
		}
	}
}
