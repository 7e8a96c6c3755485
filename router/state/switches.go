// This file follows the boolean variables that a server's trackers may report under the wrong name. Their values come
// from the text of a plain SET, or else from an inspection.

package state

import (
	"maps"
	"slices"

	"ha/router/protocol"
	"ha/router/sqlscan"
)

// recordSwitches notes the assignments of a statement that the server has not reported.
func (s *Session) recordSwitches(e *sqlscan.Effects, r *protocol.Reply) {
	for _, assigned := range e.Switches {
		switch {
		case reports(r, assigned.Name):
		case assigned.Value != "" && r.Err == nil && e.Has(sqlscan.OnlySettings) && !e.Has(sqlscan.Conditional|sqlscan.Opaque):
			s.variables.set(assigned.Name, assigned.Value)
		default:
			s.unclean = true
		}
	}
}

// reports reports whether a reply has a new value for a variable.
func reports(r *protocol.Reply, variable string) (found bool) {
	_ = r.EachChange(func(tracker protocol.Tracker, name, _ []byte) { // track has pinned the session if this fails
		found = found || tracker == protocol.TrackVariable && string(name) == variable
	})
	return found
}

// readSwitches reads the variables from the server, and notes those that the session has changed.
func (s *Session) readSwitches(server *protocol.Conn) error {
	names := slices.Sorted(maps.Keys(s.dialect.Switches))
	if len(names) == 0 {
		return nil
	}
	var expressions []string
	for _, name := range names {
		expressions = append(expressions, "@@SESSION."+name+"+0", s.dialect.Switches[name]+"+0")
	}
	replies, err := doQuietly(server, selectBinary(expressions...))
	row, err := onlyRow(replies, 0, err)
	if err != nil {
		return err
	}
	for i, name := range names {
		value, initial := string(row[2*i]), string(row[2*i+1])
		if value != initial || s.variables.get(name).name != "" {
			s.variables.set(name, map[string]string{"0": "OFF", "1": "ON"}[value])
		}
	}
	return nil
}
