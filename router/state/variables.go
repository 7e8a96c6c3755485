package state

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"ha/router/sqlscan"
)

// trackerSettings are the values that the trackers need.
var trackerSettings = map[string]string{
	"session_track_system_variables": "*", "session_track_schema": "ON", "session_track_state_change": "ON",
	"session_track_transaction_info": "CHARACTERISTICS",
}

const enableTrackers = "SET session_track_system_variables='*',session_track_schema=ON,session_track_state_change=ON," +
	"session_track_transaction_info=CHARACTERISTICS"

// keepTrackers returns sql with each assignment to a tracker replaced by one that changes nothing, and updates e. Drivers
// make such assignments to get reports, all of which they get anyway.
func keepTrackers(sql []byte, e *sqlscan.Effects) []byte {
	for _, at := range slices.Backward(e.Trackers) {
		replacement := "session_track_schema=ON"
		if sql[at.Start] == '@' {
			replacement = "@@SESSION." + replacement
		}
		sql = slices.Concat(sql[:at.Start], []byte(replacement), sql[at.End:])
	}
	e.Trackers = nil
	if e.Text != "" {
		e.Text = string(sql)
	}
	return sql
}

// gtidTracker makes MySQL report the GTID of each commit. A session notes the value that its client has chosen, and the
// server has OWN_GTID in place of OFF.
const (
	gtidTracker = "session_track_gtids"
	trackGTIDs  = "SET session_track_gtids=IF(@@session_track_gtids='OFF','OWN_GTID',@@session_track_gtids)"
)

// volatile holds the read-only variables that the trackers report.
var volatile = map[string]bool{"statement_id": true, "in_transaction": true}

// serverBound holds the variables that tie a session to its server, unless they have the given value. For most, the
// reported value does not show whether the setting is still in effect.
var serverBound = map[string]string{
	"sql_log_bin": "ON", "gtid_next": "AUTOMATIC", "profiling": "OFF", "pseudo_replica_mode": "OFF", "pseudo_slave_mode": "OFF",
	"timestamp": "", "insert_id": "", "rand_seed1": "", "rand_seed2": "", "pseudo_thread_id": "", "gtid_seq_no": "", "server_id": "",
	"original_commit_timestamp": "", "resultset_metadata": "FULL", "system_versioning_asof": "DEFAULT",
	"original_server_version": "", "immediate_server_version": "",
}

// restricted holds the movable variables that a session of MariaDB may set to DEFAULT without the privilege to assign the
// resulting value.
var restricted = map[string]bool{
	"binlog_format": true, "binlog_row_image": true, "binlog_annotate_row_events": true,
	"binlog_direct_non_transactional_updates": true, "gtid_domain_id": true, "innodb_tmpdir": true,
}

// nullable holds the variables whose empty value in a report means NULL, until the server is asked.
var nullable = map[string]bool{
	"character_set_results": true, "innodb_tmpdir": true, "innodb_ft_user_stopword_table": true,
	"default_tmp_storage_engine": true, "enforce_storage_engine": true,
}

// null is the value of a variable that is NULL.
const null = "\x00"

type variable struct{ name, value string }

var (
	number    = regexp.MustCompile(`^-?\d+(\.\d+)?$`)
	holdsName = regexp.MustCompile(`_engine$|^default_master_connection$`)
	plainText = regexp.MustCompile(`^[\w ,=:+*/.-]*$`)
)

func (v variable) assignment() string {
	target := "@@SESSION." + v.name + "="
	switch {
	case v.value == null:
		return target + "NULL"
	case number.MatchString(v.value) && !holdsName.MatchString(v.name):
		return target + v.value
	case plainText.MatchString(v.value):
		return target + "'" + v.value + "'"
	}
	return fmt.Sprintf("%s_utf8mb4 X'%x'", target, v.value)
}

// condition returns an expression that is true if the server's variable has this value. NULL counts as empty.
func (v variable) condition() string {
	value := strings.TrimPrefix(v.value, null)
	return fmt.Sprintf("IFNULL(%s,X'') IN (X'%x',X'%x')", asBinary("@@SESSION."+v.name), value, asNumber(value))
}

// asNumber returns a boolean value as a SELECT may show it, and any other value unchanged.
func asNumber(value string) string {
	switch value {
	case "ON":
		return "1"
	case "OFF":
		return "0"
	}
	return value
}

func onOff(on bool) string {
	if on {
		return "ON"
	}
	return "OFF"
}

// variables holds the system variables of a session in the order in which they were last set, because some change others.
type variables struct {
	list []variable
	mode sqlscan.Mode
	// hideGTIDs is true if only the router wants the reports of GTIDs.
	hideGTIDs bool
}

func isCollation(name string) bool { return strings.HasPrefix(name, "collation_") }

// counterpart returns the collation variable that belongs to a character set variable, and the reverse.
func counterpart(name string) string {
	if scope, ok := strings.CutPrefix(name, "collation_"); ok {
		return "character_set_" + scope
	}
	return strings.Replace(name, "character_set_", "collation_", 1)
}

func (vs *variables) set(name, value string) {
	vs.remove(name, counterpart(name))
	if value == "" || asNumber(value) != asNumber(trackerSettings[name]) && asNumber(value) != asNumber(serverBound[name]) {
		vs.list = append(vs.list, variable{name, value})
	}
	switch name {
	case gtidTracker:
		vs.hideGTIDs = value == "OFF"
	case "sql_mode":
		vs.mode.ANSIQuotes = strings.Contains(value, "ANSI_QUOTES")
		vs.mode.NoBackslashEscapes = strings.Contains(value, "NO_BACKSLASH_ESCAPES")
	case "character_set_client":
		vs.mode.DoubleByte = slices.Contains([]string{"big5", "cp932", "gb18030", "gbk", "sjis"}, value)
	}
}

func (vs *variables) remove(names ...string) {
	vs.list = slices.DeleteFunc(vs.list, func(v variable) bool { return slices.Contains(names, v.name) })
}

// get returns the first of the named variables that is set, or the zero value.
func (vs *variables) get(names ...string) variable {
	for _, v := range vs.list {
		if slices.Contains(names, v.name) {
			return v
		}
	}
	return variable{}
}

func (vs *variables) obstacle() Reason {
	for _, v := range vs.list {
		if _, ok := trackerSettings[v.name]; ok {
			return Untracked
		}
		if _, ok := serverBound[v.name]; ok || v.name == "optimizer_trace" && strings.Contains(v.value, "enabled=on") {
			return ServerBound
		}
	}
	return ""
}
