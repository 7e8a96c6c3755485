package summary

import (
	"slices"
	"strings"
)

// Flow describes how one logged statement moves rows between tables. It does not see into views, triggers and functions.
type Flow struct {
	Changes []Change
	// Reads names the tables whose rows decide the result.
	Reads []Change
	// Engine is the one that CREATE TABLE or ALTER TABLE names, in upper case.
	Engine string
	// Empties is true for TRUNCATE, and for a DELETE without conditions.
	Empties bool
}

// flow describes a statement with the given changes, of which there is at least one.
func (q query) flow(changes []Change) Flow {
	f, all, first := Flow{Changes: changes}, q.tokens(), changes[0]
	s := statement{rest: all}
	if !first.IsDML() && (!s.seek(objects...) || !s.next().is("TABLE")) {
		f.Empties = first.Kind == Truncate
		return f
	}
	for !first.IsDML() && s.seek("ENGINE") {
		s.next()
		assigned := s.accept("=")
		name := strings.ToUpper(strings.Trim(s.peek().name(), `'"`))
		if assigned || slices.Contains([]string{"INNODB", "MYISAM", "ARIA", "CSV", "ARCHIVE", "ROCKSDB", "MEMORY", "HEAP"}, name) { // or else it is a column
			f.Engine = name
		}
	}
	f.Empties = first.Kind == Truncate ||
		first.Kind == Delete && len(changes) == 1 && !slices.ContainsFunc(all, func(t token) bool { return t.is("WHERE", "LIMIT", "PARTITION", "JOIN", ",") })
	if first.IsDML() && len(changes) > 1 {
		f.Reads = slices.Clone(changes)
	}
	for i, t := range all {
		if t.is("FROM", "JOIN") || first.IsDML() && t.is("TABLE") {
			from := statement{schema: q.schema, rest: all[i+1:]}
			from.joined(Other)
			f.Reads = append(f.Reads, from.changes...)
		}
	}
	return f
}
