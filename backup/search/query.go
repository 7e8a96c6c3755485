// Package search finds transactions in archived and live binary logs by table, time, kind and size. It reads the newest
// file first, and stops when it has enough transactions. It implements `ha binlog search`. Start at query.go.
// mysqlctl/binlog/summary decodes the transactions.
package search

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"ha/internal/coded"
	"ha/mysqlctl/binlog/summary"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/ownschema"
)

// MaxLimit is the most transactions that a search returns.
const MaxLimit = 100_000

// Query selects transactions. Its zero values select everything, except for Limit.
type Query struct {
	Tables   []string  `json:"tables,omitempty"` // patterns of the form schema.table
	Kinds    []string  `json:"kinds,omitempty"`
	Since    time.Time `json:"since,omitzero"`
	Until    time.Time `json:"until,omitzero"` // exclusive
	MinRows  int64     `json:"min_rows,omitempty"`
	MinBytes int64     `json:"min_bytes,omitempty"`
	// All includes empty transactions, and those that change only ha's own tables.
	All bool `json:"all,omitempty"`
	// Limit is how many of the newest matches to return.
	Limit int `json:"limit"`
	// Searched holds transactions that the search of a server can skip.
	Searched gtid.Set `json:"searched"`
}

// Kinds lists the values of [Query.Kinds].
var Kinds = []string{"insert", "update", "delete", "dml", "create", "alter", "drop", "truncate", "rename", "ddl", "account", "xa", "other"}

// Filter is a validated Query.
type Filter struct {
	Query
	patterns []pattern
	kinds    []summary.Kind
}

// Filter validates the query.
func (q Query) Filter() (*Filter, error) {
	switch {
	case q.Limit < 1 || q.Limit > MaxLimit:
		return nil, coded.Usage("--limit: %d is out of range", q.Limit).WithHint("Use 1 to %d.", MaxLimit)
	case q.MinRows < 0:
		return nil, coded.Usage("--min-rows: %d is negative", q.MinRows).WithHint("Use 1 or more.")
	case !q.Until.IsZero() && !q.Since.Before(q.Until):
		return nil, coded.Usage("--since is not before --until").WithHint("Durations count back from now: --since 2h --until 1h.")
	}
	f := &Filter{Query: q}
	for _, text := range q.Tables {
		p, err := parsePattern(text)
		if err != nil {
			return nil, err
		}
		f.patterns = append(f.patterns, p)
		f.All = f.All || strings.HasPrefix(strings.ReplaceAll(text, "`", ""), ownschema.Name+".")
	}
	for _, list := range q.Kinds {
		for kind := range strings.SplitSeq(strings.ToLower(list), ",") {
			switch kind = strings.TrimSpace(kind); {
			case kind == "dml":
				f.kinds = append(f.kinds, summary.DML...)
			case kind == "ddl":
				f.kinds = append(f.kinds, summary.DDL...)
			case slices.Contains(Kinds, kind):
				f.kinds = append(f.kinds, summary.Kind(kind))
			default:
				return nil, coded.Usage("--kind: unknown kind %q", kind).WithHint("Kinds: %s.", strings.Join(Kinds, ", "))
			}
		}
	}
	return f, nil
}

// isOwn reports whether a change is to one of ha's tables, or creates their schema.
func isOwn(c summary.Change) bool {
	return ownschema.Owns(c.Schema, c.Table) || c.Schema == ownschema.Name && c.Table == "" && c.Kind == summary.Create
}

// Selected returns the changes of a transaction that have a wanted table and kind.
func (f *Filter) Selected(t summary.Transaction) (out []summary.Change) {
	for _, c := range t.Changes {
		if (f.All || !isOwn(c)) && (len(f.kinds) == 0 || slices.Contains(f.kinds, c.Kind)) &&
			(len(f.patterns) == 0 || slices.ContainsFunc(f.patterns, func(p pattern) bool { return p.matches(c) })) {
			out = append(out, c)
		}
	}
	return out
}

// matches applies the conditions on a transaction's changes. Rows that were not counted satisfy MinRows.
func (f *Filter) matches(t summary.Transaction) bool {
	if len(t.Changes) == 0 {
		return f.All && len(f.kinds)+len(f.patterns) == 0 && f.MinRows == 0
	}
	rows, selected := int64(0), f.Selected(t)
	for _, c := range selected {
		rows += c.Rows
		if c.Uncounted {
			return true
		}
	}
	return len(selected) > 0 && rows >= f.MinRows
}

// pattern matches the names of tables. It ignores case, as some servers do.
type pattern struct{ schema, table *regexp.Regexp }

func (p pattern) matches(c summary.Change) bool {
	return c.Schema != "" && p.schema.MatchString(c.Schema) && (p.table.MatchString(c.Table) || c.Table == "" && c.Kind == summary.Drop)
}

// parsePattern parses schema.table. Outside backticks, * and ? are wildcards.
func parsePattern(text string) (pattern, error) {
	parts, quoted := []string{""}, false
	for i, runes := 0, []rune(text); i < len(runes); i++ {
		last := &parts[len(parts)-1]
		switch r := runes[i]; {
		case r == '`' && quoted && i+1 < len(runes) && runes[i+1] == '`':
			*last += "`"
			i++
		case r == '`':
			quoted = !quoted
		case r == '.' && !quoted:
			parts = append(parts, "")
		case r == '*' && !quoted:
			*last += ".*"
		case r == '?' && !quoted:
			*last += "."
		default:
			*last += regexp.QuoteMeta(string(r))
		}
	}
	if quoted || len(parts) != 2 || slices.Contains(parts, "") {
		return pattern{}, coded.Usage("--table: %q is not a table pattern", text).
			WithHint("Write schema.table, with * and ?, like 'shop.*' or '*.orders'. Put a name with a dot in backticks.")
	}
	schema, err := regexp.Compile("(?is)^" + parts[0] + "$")
	if err != nil {
		return pattern{}, coded.Usage("--table: %w", err)
	}
	table, err := regexp.Compile("(?is)^" + parts[1] + "$")
	return pattern{schema, table}, err
}
