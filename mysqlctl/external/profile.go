// This file checks an external account's privileges, and compares the settings of two servers before a cutover.

package external

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"ha/mysqlctl/datadir"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/option"
	"ha/mysqlctl/variable"
)

// ComparePrivileges are the global privileges that an account needs to compare data between servers.
// Without them, the server hides some objects or refuses to lock rows.
var ComparePrivileges = []string{"SELECT", "SHOW VIEW", "TRIGGER", "EVENT", "LOCK TABLES"}

// MissingPrivileges returns the static privileges in wanted that the session does not hold on all schemas. It takes
// active roles and partial revokes into account.
func (s *Server) MissingPrivileges(ctx context.Context, wanted ...string) ([]string, error) {
	grants, err := s.Querier().Text(ctx, "SHOW GRANTS")
	if err != nil {
		return nil, err
	}
	var granted, revoked []string
	for _, v := range grants {
		verb, rest, _ := strings.Cut(v[0], " ")
		list, object, _ := strings.Cut(rest, " ON ")
		names := strings.Split(list, ", ")
		if list == "ALL PRIVILEGES" {
			names = wanted
		}
		switch {
		case verb == "REVOKE":
			revoked = append(revoked, names...)
		case strings.HasPrefix(object, "*.* "):
			granted = append(granted, names...)
		}
	}
	return slices.DeleteFunc(slices.Clone(wanted), func(p string) bool {
		return slices.Contains(granted, p) && !slices.Contains(revoked, p)
	}), nil
}

// Profile holds the variables and authentication plugins that clients rely on but that are not replicated.
type Profile struct {
	Variables map[string]string
	// Logins maps each active authentication plugin to an account that uses it, or to "".
	Logins map[string]string
}

// Profile reads the profile of the external server.
func (s *Server) Profile(ctx context.Context) (Profile, error) {
	return ReadProfile(ctx, s.flavor, s.read)
}

// ReadProfile reads the profile of any server.
func ReadProfile(ctx context.Context, fl flavor.Flavor, q flavor.Querier) (Profile, error) {
	p := Profile{Variables: make(map[string]string), Logins: make(map[string]string)}
	names := slices.Concat(variable.Protections, variable.Behaviours, []string{"event_scheduler", "lower_case_table_names"})
	variables, err := q.Pairs(ctx, "SHOW GLOBAL VARIABLES WHERE Variable_name IN ('"+strings.Join(names, "', '")+"')")
	if err != nil {
		return p, err
	}
	p.Variables = variables
	rows, err := q.Text(ctx, "SELECT PLUGIN_NAME FROM information_schema.PLUGINS WHERE PLUGIN_TYPE = 'AUTHENTICATION' AND PLUGIN_STATUS = 'ACTIVE'")
	if err != nil {
		return p, err
	}
	for _, v := range rows {
		p.Logins[v[0]] = ""
	}
	users, err := fl.PluginUsers(ctx, q)
	if err != nil && !flavor.Is(err, flavor.TableDenied) { // an account with few privileges cannot check this
		return p, err
	}
	for plugin, account := range users {
		if _, active := p.Logins[plugin]; active {
			p.Logins[plugin] = account
		}
	}
	return p, nil
}

// Set records a variable in the profile, so that the profile shows the value that the server will have as the primary.
func (p Profile) Set(name, value string) {
	if now := p.Variables[name]; now == "ON" || now == "OFF" {
		value = map[bool]string{true: "ON", false: "OFF"}[datadir.SameValue(value, "ON")]
	}
	p.Variables[name] = value
}

// Compare lists what would change for clients if the writes moved from the server of p to the server of next. lost
// holds the features that clients would lose, keyed by variable or plugin. changed holds the other differences, and
// the losses that the caller accepts by naming them in discard. event_scheduler is compared only if enabledEvents.
func (p Profile) Compare(next Profile, enabledEvents bool, discard []string) (lost map[string]string, changed []string) {
	lost = make(map[string]string)
	differs := func(name string) bool {
		now, known := p.Variables[name]
		return known && strings.ReplaceAll(now, "utf8mb3", "utf8") != strings.ReplaceAll(next.Variables[name], "utf8mb3", "utf8")
	}
	change := func(name string) string {
		return fmt.Sprintf("%s from %q to %q", name, p.Variables[name], next.Variables[name])
	}
	for _, name := range variable.Protections {
		if value := p.Variables[name]; (value == "ON" || value == "FORCE") && differs(name) {
			lost[name] = change(name)
		}
	}
	if differs("lower_case_table_names") {
		lost["lower_case_table_names"] = change("lower_case_table_names")
	}
	if enabledEvents && (p.Variables["event_scheduler"] == "ON") != (next.Variables["event_scheduler"] == "ON") {
		lost["event_scheduler"] = change("event_scheduler")
	}
	for plugin, account := range p.Logins {
		if _, active := next.Logins[plugin]; account != "" && !active {
			lost[plugin] = fmt.Sprintf("authentication plugin %s (used by the account %s) from active to inactive", plugin, account)
		}
	}
	for _, name := range variable.Behaviours {
		if differs(name) {
			changed = append(changed, change(name))
		}
	}
	for _, name := range discard {
		if what, is := lost[option.Name(name)]; is {
			changed = append(changed, what)
			delete(lost, option.Name(name))
		}
	}
	return lost, changed
}

// Variables returns all global variables, as SHOW VARIABLES prints them.
func (s *Server) Variables(ctx context.Context) (map[string]string, error) {
	return s.Querier().Pairs(ctx, "SHOW GLOBAL VARIABLES")
}
