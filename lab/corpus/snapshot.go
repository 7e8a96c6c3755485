package main

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	"ha/mysqlctl/mysqltest"
)

// snapshot has the contents of the tests' tables by "schema.table". It shares no code with the comparisons in ha.
type snapshot map[string]contents

type contents struct {
	Rows   int
	Digest string // of the columns' names and types, and of all rows
	table  table
}

type table struct {
	schema, name, kind, engine string
	columns                    []column
}

type column struct{ name, dataType, key, extra string }

func (t table) String() string { return t.schema + "." + t.name }

func (t table) quoted() string { return quote(t.schema) + "." + quote(t.name) }

func digest(value any) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", value))
	return fmt.Sprintf("%x", sum[:8])
}

func (s server) snapshot(ctx context.Context) (snapshot, error) {
	schemas, err := s.schemas(ctx)
	if err != nil {
		return nil, err
	}
	result := snapshot{}
	for _, schema := range schemas {
		tables, err := s.query(ctx, fmt.Sprintf(`SELECT table_name, table_type, engine FROM information_schema.tables
			WHERE table_schema = '%s' AND table_type <> 'VIEW'`, strings.ReplaceAll(schema, "'", "''")))
		if err != nil {
			return nil, err
		}
		for _, row := range tables {
			t := table{schema: schema, name: row[0], kind: row[1], engine: row[2]}
			found, err := s.read(ctx, t)
			if rejected(err) { // for example a MERGE table whose parts are gone
				found = contents{Digest: fmt.Sprint("error ", mysqltest.ErrorNumber(err))}
			} else if err != nil {
				return nil, err
			}
			result[t.String()] = found
		}
	}
	return result, nil
}

func (s server) read(ctx context.Context, t table) (contents, error) {
	columns, err := s.query(ctx, "SHOW COLUMNS FROM "+t.quoted())
	if err != nil {
		return contents{}, err
	}
	var definition []string
	values := []string{"1"}
	for _, row := range columns {
		c := column{name: row[0], dataType: row[1], key: row[3], extra: row[5]}
		t.columns = append(t.columns, c)
		definition = append(definition, c.name, c.dataType)
		switch {
		case strings.Contains(c.extra, "VIRTUAL"): // it is not stored, and may depend on the time
		case strings.HasPrefix(c.dataType, "float"):
			values = append(values, quote(c.name)+" + 0e0") // all digits
		default:
			values = append(values, quote(c.name))
		}
	}
	query := "SELECT " + strings.Join(values, ", ") + " FROM " + t.quoted()
	if t.kind == "SYSTEM VERSIONED" {
		query += " FOR SYSTEM_TIME ALL"
	}
	rows, err := s.query(ctx, query)
	slices.SortFunc(rows, slices.Compare)
	return contents{Rows: len(rows), Digest: digest(append(rows, definition)), table: t}, err
}

// names returns the names that are in either snapshot.
func (s snapshot) names(other snapshot) []string {
	names := slices.AppendSeq(slices.Collect(maps.Keys(s)), maps.Keys(other))
	slices.Sort(names)
	return slices.Compact(names)
}

// differences returns the names whose contents differ, or that only one snapshot has.
func (s snapshot) differences(other snapshot) []string {
	return slices.DeleteFunc(s.names(other), func(name string) bool { return s[name].Digest == other[name].Digest })
}
