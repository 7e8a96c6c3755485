package tablecopy

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"ha/internal/sqllex"
)

// This file handles column defaults that use one of MariaDB's sequences. A copy lacks them, because it could not
// be created once the sequence is dropped, and would otherwise draw numbers from the live sequence.

// sequenceDefault is the default of a column.
type sequenceDefault struct{ column, expression string }

// sequence is the definition and state of a sequence.
type sequence struct {
	Name
	options       string // CREATE SEQUENCE after the name
	next, round   string // the first value that had not been handed out, and the number of its cycle
	schemaOptions string
}

// sequencesIn returns the sequences that an expression uses. The server always prints their schemas.
func sequencesIn(expression string) (found []Name) {
	l := sqllex.New([]byte(expression), sqllex.Mode{})
	for t := l.Next(); t.Kind != sqllex.End; t = l.Next() {
		if !t.Is("nextval", "lastval", "setval") || !l.Accept("(") {
			continue
		}
		if schema := l.Next(); schema.Kind == sqllex.Quoted && l.Accept(".") {
			found = append(found, Name{l.Name(schema), l.Name(l.Next())})
		}
	}
	return found
}

// readSequences separates the defaults that use sequences from the rest of the definition.
func (s *Session) readSequences(ctx context.Context, t *Table) error {
	for _, c := range t.columns {
		used := sequencesIn(c.defaultText)
		if len(used) == 0 {
			continue
		}
		head := "\n  " + quote(c.name) + " "
		before, definition, _ := strings.Cut(t.body, head)
		start, rest, found := strings.Cut(definition, " DEFAULT "+c.defaultText)
		if !found { // a string that looks like a call, which MySQL lists without quotes
			continue
		}
		t.body = before + head + start + rest
		t.defaults = append(t.defaults, sequenceDefault{c.name, c.defaultText})
		for _, n := range used {
			if slices.ContainsFunc(t.sequences, func(q sequence) bool { return q.Name == n }) {
				continue
			}
			q, err := s.readSequence(ctx, n)
			if err != nil {
				return fmt.Errorf("sequence %s: %w", n, err)
			}
			t.sequences = append(t.sequences, q)
		}
	}
	return nil
}

var sequenceHead = regexp.MustCompile("^CREATE SEQUENCE " + quotedName)

func (s *Session) readSequence(ctx context.Context, n Name) (q sequence, err error) {
	definition, err := s.text(ctx, "SHOW CREATE SEQUENCE "+n.SQL())
	if err != nil {
		return q, err
	}
	q = sequence{Name: n, options: sequenceHead.ReplaceAllString(definition[0][1], "")}
	if err := s.c.QueryRowContext(ctx, "SELECT next_not_cached_value, cycle_count FROM "+n.SQL()).Scan(&q.next, &q.round); err != nil {
		return q, err
	}
	q.schemaOptions, err = s.SchemaOptions(ctx, n.Schema)
	return q, err
}

// recreate returns the statements that create the sequence if it is missing. SETVAL never moves a sequence back.
func (q sequence) recreate() string {
	return "CREATE SEQUENCE IF NOT EXISTS " + q.SQL() + q.options + ";\nDO SETVAL(" + q.SQL() + ", " + q.next + ", 0, " + q.round + ");\n"
}

// restoreDefaults returns the statement that gives the table n, a copy of t, the defaults that it lacks.
func (t *Table) restoreDefaults(n Name) string {
	if len(t.defaults) == 0 {
		return ""
	}
	return "USE " + quote(n.Schema) + ";\nALTER TABLE " + n.SQL() + joined(t.defaults, ",", func(d sequenceDefault) string {
		return "\n  ALTER " + quote(d.column) + " SET DEFAULT " + d.expression
	}) + ";\n"
}
