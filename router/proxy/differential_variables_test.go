// This file draws the differential test's assignments from the variables that the server lists.

package proxy_test

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// listedVariable is a session variable with values to try. The server may refuse some.
type listedVariable struct {
	name   string
	values []string
	// changes is true if the first value changes the variable, and false if none does.
	changes bool
	// restricted is true if setting it takes a privilege.
	restricted bool
}

type listedVariables []listedVariable

var (
	// boundVariable matches those that may tie a session to its server.
	boundVariable = regexp.MustCompile(`^(sql_log_bin|timestamp|insert_id|gtid_next|gtid_seq_no|server_id|profiling|system_versioning_asof|optimizer_trace|` +
		`pseudo_.*|rand_seed.|original_commit_timestamp|.*_server_version|resultset_metadata|sql_auto_is_null|last_gtid)$`)
	// identityVariable matches those with which twins would disturb each other. A session that sets one runs nothing else.
	identityVariable = regexp.MustCompile(`^(gtid_seq_no|server_id|pseudo_thread_id)$`)
	// uniqueVariable matches those that differ between sessions until they are set.
	uniqueVariable = regexp.MustCompile(`^(timestamp|server_id|pseudo_thread_id|rand_seed.)$`)
	// uncomparedVariable matches the router's trackers, and the values of earlier statements, which have their own commands.
	uncomparedVariable = regexp.MustCompile(`^(session_track_.*|last_gtid|last_insert_id|identity)$`)
	// skippedVariable matches those that MariaDB keeps for a replication channel, and read-only ones whose prepared SET crashes MySQL 8.4.2.
	skippedVariable = regexp.MustCompile(`^(max_relay_log_size|sql_slave_skip_counter|statement_id|warning_count|error_count)$`)
	// nextTransaction matches the assignments that are the same as SET TRANSACTION.
	nextTransaction = regexp.MustCompile(`@@(tx|transaction)_(isolation|read_only) =`)
	// limitVariable matches those whose low values make results depend on timing or on memory use.
	limitVariable = regexp.MustCompile(`timeout|^max_.*_time$|mem_|memory|_space_usage`)
)

// chosenValues replaces the values that are derived from a variable's default. The servers have different defaults for
// sql_mode and time_zone, and the router does not pass assignments to trackers on, not even wrong ones.
var chosenValues = map[string][]string{
	"sql_mode":                       {"'ANSI,NO_BACKSLASH_ESCAPES'", "''", "'TRADITIONAL'", "CONCAT(@@sql_mode, ',ANSI_QUOTES')", "2"},
	"time_zone":                      {"'+01:30'", "'-08:00'", "SYSTEM", "CONCAT('+0', 2, ':00')"},
	"completion_type":                {"1", "NO_CHAIN", "DEFAULT"},
	"optimizer_switch":               {"'index_merge=off'", "'semijoin=off,mrr=on'", "'default'", "DEFAULT"},
	"optimizer_trace":                {"'enabled=on'", "'enabled=off'", "DEFAULT"},
	"system_versioning_asof":         {"'2020-01-02 03:04:05'", "DEFAULT"},
	"character_set_collations":       {"'utf8mb4=utf8mb4_bin'", "''", "DEFAULT"},
	"session_track_system_variables": {"'time_zone'", "''", "'*'", "DEFAULT"},
	"session_track_schema":           {"OFF", "1", "DEFAULT"},
	"session_track_state_change":     {"OFF", "1", "DEFAULT"},
	"session_track_transaction_info": {"OFF", "STATE", "DEFAULT"},
	"session_track_gtids":            {"OFF", "OWN_GTID", "DEFAULT"},
}

func valuesToTry(name, value string) []string {
	number, err := strconv.ParseFloat(value, 64)
	self := "@@SESSION." + name
	switch {
	case chosenValues[name] != nil:
		return slices.Clone(chosenValues[name])
	case uniqueVariable.MatchString(name) || uncomparedVariable.MatchString(name):
		return []string{"4242", "4241 + 1"}
	case value == "ON" || value == "OFF":
		return []string{"OFF", "ON", "0", "1", "'OFF'", "TRUE", "1 - 1", "2", "DEFAULT", "(CONCAT(" + self + ") IN ('0', 'OFF'))"}
	case err == nil && limitVariable.MatchString(name):
		return []string{"1073741824", "1024 * 1024 * 512", self, "DEFAULT"}
	case err == nil:
		return []string{fmt.Sprintf("%.0f", min(2*number, 1<<30)), "4242", "1", "0", "2.5", self + " DIV 2", "DEFAULT"}
	}
	// Enumerations, sets, locales and character sets take numbers.
	return []string{"1", "2", "0", "8", "MyISAM", "'12'", "''", "NULL", "'" + value + "'", self, "DEFAULT"}
}

func listSessionVariables(t *testing.T, servers pair) (all listedVariables) {
	c, err := logIn(t, servers.address(0), twinAccount(1), password, oldProtocol)
	must(t, err)
	defer c.Close()
	plain := connect(t, servers.address(0), oldProtocol)
	defer plain.Close()
	for line := range strings.Lines(servers[0].Rows("SHOW SESSION VARIABLES")) {
		name, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
		read := "SELECT @@SESSION." + name + " LIMIT 1"
		before := run(c, read)
		if global := strings.HasPrefix(before, "ERROR "); global || skippedVariable.MatchString(name) {
			continue
		}
		values := valuesToTry(name, value)
		i := slices.IndexFunc(values, func(v string) bool { return run(c, "SET "+name+" = "+v) == "" && run(c, read) != before })
		if i > 0 {
			values[0], values[i] = values[i], values[0]
		}
		run(c, "SET "+name+" = DEFAULT")
		restricted := strings.HasPrefix(run(plain, "SET "+name+" = "+values[0]), "ERROR 1227") || name == "innodb_tmpdir" // it needs FILE
		run(plain, "SET "+name+" = DEFAULT")
		all = append(all, listedVariable{name, values, i >= 0, restricted})
	}
	if len(all) < 100 {
		t.Fatalf("the server lists only %d session variables", len(all))
	}
	return all
}

// query reads all variables that twins must agree on.
func (vs listedVariables) query() string {
	columns := []string{"DATABASE()", "CURRENT_ROLE()"}
	for _, v := range vs {
		if uniqueVariable.MatchString(v.name) {
			columns = append(columns, "@@SESSION."+v.name+" = 4242")
		} else if !uncomparedVariable.MatchString(v.name) {
			columns = append(columns, "@@SESSION."+v.name)
		}
	}
	return "SELECT " + strings.Join(columns, ", ") + " LIMIT 1"
}

var constantValue = regexp.MustCompile(`^([\w.]+|'[^']*')$`)

// assignment returns a script that lacks the word SET.
func (v listedVariable) assignment(value string) twinScript {
	s := twinScript{commands: v.name + " = " + value}
	switch {
	case boundVariable.MatchString(v.name):
		s.mobility = mayBeClosed
	case !constantValue.MatchString(value) || value == "DEFAULT":
		s.mobility = movedAtSwitchover
	}
	return s
}

// everyVariable returns the scripts of sessions that together change every variable.
func (g *generator) everyVariable() (sessions [][]twinScript) {
	var movable []twinScript
	for _, i := range g.Perm(len(g.variables)) {
		v := g.variables[i]
		if s := v.assignment(v.values[0]).within("SET SESSION %s", alwaysMoved); s.mobility == alwaysMoved && v.changes {
			movable = append(movable, s)
		} else {
			sessions = append(sessions, []twinScript{s})
		}
	}
	return slices.AppendSeq(sessions, slices.Chunk(movable, 4))
}

// commonVariable matches those that applications set most often.
var commonVariable = regexp.MustCompile(`^(sql_|character_set_|collation_|autocommit|time_zone|t.*_isolation)|_checks$`)

func (g *generator) assignment() twinScript {
	for common := g.IntN(3) == 0; ; {
		if v := drawFrom(g, g.variables); !identityVariable.MatchString(v.name) && (!common || commonVariable.MatchString(v.name)) {
			return v.assignment(g.oneOf(v.values[0], drawFrom(g, v.values)))
		}
	}
}

// set returns a SET with up to three assignments.
func (g *generator) set() (s twinScript) {
	var parts []string
	for range max(1, g.IntN(4)) {
		a := g.assignment()
		parts = append(parts, g.oneOf("", "", "SESSION ", "LOCAL ", "@@", "@@session.")+a.commands)
		s.mobility = max(s.mobility, a.mobility)
	}
	if s.commands = "SET " + strings.Join(parts, ", "); nextTransaction.MatchString(s.commands) {
		s.mobility = mayBeClosed
	}
	return s
}

// disguisedSet returns a SET in one of the forms in which a client can send it.
func (g *generator) disguisedSet() twinScript {
	switch s := g.set(); g.IntN(8) {
	case 0:
		return s.within(g.oneOf("/*!40101 %s */", "/*!99999 %s */", "/*M!100100 %s */", "%s /*!80000 , sql_notes = 0 */"), movedAtSwitchover).unseen()
	case 1:
		return s.within(g.oneOf("%s, time_zone = 'nowhere'", "%s, @a = (SELECT 1 UNION SELECT 2)", "%s, @a = #", "%s; SELECT nothing; USE b"), movedAtSwitchover)
	case 2:
		return s.within(":binary %s", movedAtSwitchover).unseen()
	case 3:
		s.commands = strings.ReplaceAll(s.commands, "'", "''")
		return s.within("PREPARE q FROM '%s' | EXECUTE q | DEALLOCATE PREPARE q", movedAtSwitchover).unseen()
	case 4:
		if g.mariaDB {
			return drawFrom(g, []twinScript{s.within("BEGIN NOT ATOMIC %s; END", mayBeClosed),
				g.assignment().within("SET STATEMENT %s FOR "+g.oneOf("SELECT v FROM d.fixed", s.commands), mayBeClosed)})
		}
		return s.within("/* SET @a = 1; */ %s -- , sql_notes = 0", alwaysMoved)
	default:
		return s
	}
}
