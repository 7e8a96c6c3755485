// This file gives unfinished copies temporary names, renames them together, and drops those of a killed restore.

package tablecopy

import (
	"context"
	"crypto/rand"
	"fmt"
	"regexp"
	"strings"

	"ha/mysqlctl/flavor"
)

const (
	stagePrefix = "_ha_restore_"
	// keptName is how many characters of the final name begin a temporary name, which can have 64 in all.
	keptName = 28
)

// stagedName matches the end of a temporary name: the stage, "s" if the stage created the schema or else "t", and a number.
var stagedName = regexp.MustCompile(`(` + stagePrefix + `[a-z2-7]{16})_([st])\d+$`)

// Stage holds tables under temporary names until all of them are complete. These have the schema and the beginning
// of the final names, so that replication filters and privileges apply to both alike. The stage's session holds a
// named lock, which distinguishes its tables from those that a killed process has left.
type Stage struct {
	// ID is part of the temporary names.
	ID string

	s       *Session
	created map[string]bool // schemas
	renames []string
}

// NewStage returns an empty stage.
func (s *Session) NewStage(ctx context.Context) (*Stage, error) {
	g := &Stage{ID: stagePrefix + strings.ToLower(rand.Text()[:16]), s: s, created: map[string]bool{}}
	_, err := s.count(ctx, "SELECT GET_LOCK('"+g.ID+"', 0)")
	return g, err
}

// Add creates an empty table like t, which Publish renames to final, and returns its temporary name. A missing
// schema is created with schemaOptions.
func (g *Stage) Add(ctx context.Context, t *Table, final Name, schemaOptions string) (Name, error) {
	schema := Name{Schema: final.Schema}
	exists, err := g.s.Exists(ctx, schema)
	if err == nil && !exists {
		err = g.s.write(ctx, "CREATE DATABASE "+schema.SQL()+schemaOptions)
		g.created[final.Schema] = true
	}
	if err != nil {
		return Name{}, err
	}
	mark := "t"
	if g.created[final.Schema] {
		mark = "s"
	}
	staged := Name{final.Schema, fmt.Sprintf("%.*s%s_%s%d", keptName, final.Table, g.ID, mark, len(g.renames))}
	g.renames = append(g.renames, staged.SQL()+" TO "+final.SQL())
	err = g.s.write(ctx, "USE "+schema.SQL(), "CREATE TABLE "+staged.SQL()+t.body)
	if err != nil && !exists {
		_ = g.s.dropIfEmpty(ctx, final.Schema) // no table marks the schema as ours; err is the error that matters
	}
	return staged, err
}

// Publish gives all tables their final names in one atomic statement, which fails if a name is taken.
func (g *Stage) Publish(ctx context.Context) error {
	return g.s.write(ctx, "RENAME TABLE "+strings.Join(g.renames, ", "))
}

// EndStage ends the session of the stage with the given ID, if this server has it. A server finishes a query
// even if its client has gone, and keeps its metadata locks until then.
func (s *Session) EndStage(ctx context.Context, id string) error {
	holder, err := s.count(ctx, "SELECT IFNULL(IS_USED_LOCK("+flavor.Quote(id)+"), 0)")
	if err != nil || holder == 0 {
		return err
	}
	return s.exec(ctx, fmt.Sprintf("KILL %d", holder))
}

// Leftover is a temporary table of a stage that has ended.
type Leftover struct {
	Name
	// OwnSchema is true if the stage created the table's schema.
	OwnSchema bool
}

// Leftovers returns the tables of the stages that have no session, and those of the stage with the ID own.
func (s *Session) Leftovers(ctx context.Context, own string) (left []Leftover, err error) {
	rows, err := s.text(ctx, "SELECT TABLE_SCHEMA, TABLE_NAME FROM information_schema.TABLES WHERE TABLE_NAME LIKE '%"+stagePrefix+"%'")
	for _, r := range rows {
		m := stagedName.FindStringSubmatch(r[1])
		if m == nil {
			continue
		}
		free, err := s.count(ctx, "SELECT IS_FREE_LOCK("+flavor.Quote(m[1])+")")
		if err != nil {
			return nil, err
		}
		if free == 1 || m[1] == own {
			left = append(left, Leftover{Name{r[0], r[1]}, m[2] == "s"})
		}
	}
	return left, err
}

// Drop drops a leftover table, and then its schema if the stage created it and it is empty.
func (s *Session) Drop(ctx context.Context, l Leftover) error {
	if err := s.write(ctx, "USE "+quote(l.Schema), "DROP TABLE IF EXISTS "+l.SQL()); err != nil || !l.OwnSchema {
		return err
	}
	return s.dropIfEmpty(ctx, l.Schema)
}

func (s *Session) dropIfEmpty(ctx context.Context, schema string) error {
	tables, others, err := s.Contents(ctx, schema)
	if err != nil || len(tables)+len(others) > 0 {
		return err
	}
	return s.write(ctx, "DROP DATABASE "+quote(schema))
}
