package state

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"ha/router/protocol"
	"ha/router/sqlscan"
)

// reports is what the trackers have said in one answer.
type reports struct {
	variables []variable
	// changed is true for a change of any kind, and charset for one of the connection's character set.
	changed, charset bool
	gtid             string
}

// track applies the answer to anything but a statement of the client.
func (s *Session) track(r *protocol.Reply) reports {
	found := s.applyReports(r, "")
	if r.HasStatus && r.Err == nil {
		s.noteStatus()
	}
	return found
}

// applyReports applies the status and the trackers' reports. collation is that of a SET NAMES.
func (s *Session) applyReports(r *protocol.Reply, collation string) reports {
	var changed, charset bool
	var gtid string
	if r.HasStatus {
		s.status = r.Status
	}
	var reported []variable
	var newSchema, sameSchema bool // MariaDB reports the schema after using a view or a program of another one
	err := r.EachChange(func(tracker protocol.Tracker, name, value []byte) {
		switch tracker {
		case protocol.TrackVariable:
			if string(name) == "last_gtid" {
				gtid = string(value)
			} else if !volatile[string(name)] {
				if len(value) == 0 && nullable[string(name)] {
					value = []byte(null)
				}
				reported = append(reported, variable{s.canonical(string(name)), string(value)})
			}
		case protocol.TrackGTID:
			gtid = string(value)
		case protocol.TrackSchema:
			s.schema, newSchema, sameSchema = string(value), true, s.schema == string(value)
		case protocol.TrackStateChange:
			changed = true
		case protocol.TrackCharacteristics:
			s.noteCharacteristics(value)
		case protocol.TrackTransaction:
			s.locks.tables = s.locks.tables || bytes.ContainsRune(value, 'L')
		}
	})
	if err != nil {
		s.Pin(Untracked)
	}
	for _, v := range reported {
		switch v.name {
		case "last_insert_id", "identity":
			s.leftovers.insertIDChanged = true
			continue
		case "character_set_connection":
			charset = true
		}
		s.variables.set(v.name, v.value)
	}
	for _, v := range reported { // a collation overrides the character set that was reported with it
		if isCollation(v.name) {
			s.variables.set(v.name, v.value)
		}
	}
	if charset && collation != "" { // the trackers omit the collation of SET NAMES
		s.variables.set("collation_connection", collation)
	}
	if u := &s.unconfirmed; newSchema && s.variables.get("character_set_database", "collation_database").name != "" { // USE resets them
		u.due = true
		u.computed = true
		if !slices.Contains(u.unreported, "collation_database") {
			u.unreported = append(u.unreported, "collation_database")
		}
	}
	return reports{reported, changed && !sameSchema, charset, gtid}
}

// canonical returns the one name under which a variable is noted.
func (s *Session) canonical(name string) string {
	name = strings.ToLower(name)
	return cmp.Or(s.dialect.Aliases[name], name)
}

// trackStatement is like applyReports, but ignores the timeouts of single statements. MariaDB reports such a value as the session's,
// and the true one with a later answer.
func (s *Session) trackStatement(e *sqlscan.Effects, r *protocol.Reply) reports {
	const timeout = "max_statement_time"
	s.usesTimeouts = s.usesTimeouts || e.Has(sqlscan.HasTimeout)
	if !s.usesTimeouts || slices.Contains(e.Assigns, timeout) {
		return s.applyReports(r, e.Collation)
	}
	before := s.variables.get(timeout)
	found := s.applyReports(r, e.Collation)
	if others := slices.DeleteFunc(found.variables, func(v variable) bool { return v.name == timeout }); len(others) < len(found.variables) {
		found.variables = others
		found.changed = false
		s.variables.remove(timeout)
		if before.name != "" {
			s.variables.set(timeout, before.value)
		}
	}
	return found
}
