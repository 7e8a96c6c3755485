package tablecopy

import (
	"context"
	"slices"

	"ha/mysqlctl/flavor"
)

// foreignKey is a reference from one table to another.
type foreignKey struct {
	child, parent      Name
	columns            [][2]string // of the child and of the parent
	onDelete, onUpdate bool        // whether such a change of the parent changes the child
	deletes            bool        // ON DELETE CASCADE
}

// joins returns the condition that the row with the alias child refers to the row with the alias parent.
func (k foreignKey) joins(child, parent string) string {
	return joined(k.columns, " AND ", func(c [2]string) string { return child + "." + quote(c[0]) + " = " + parent + "." + quote(c[1]) })
}

// side finds the child's (0) or the parent's (1) columns in t, and reports whether it has them all.
func (k foreignKey) side(i int, t *Table) (columns []column, ok bool) {
	for _, both := range k.columns {
		if c, ok := t.find(both[i]); ok {
			columns = append(columns, c)
		}
	}
	return columns, len(columns) == len(k.columns)
}

// holds returns the condition that the row with the given alias has a parent, or needs none.
func (k foreignKey) holds(alias string) string {
	return "(" + joined(k.columns, "", func(c [2]string) string { return alias + "." + quote(c[0]) + " IS NULL OR " }) +
		"EXISTS (SELECT 1 FROM " + k.parent.SQL() + " p WHERE " + k.joins(alias, "p") + "))"
}

func (s *Session) foreignKeys(ctx context.Context, where string) (keys []foreignKey, err error) {
	rows, err := s.text(ctx, "SELECT CONSTRAINT_SCHEMA, TABLE_NAME, UNIQUE_CONSTRAINT_SCHEMA, REFERENCED_TABLE_NAME, CONSTRAINT_NAME, DELETE_RULE, UPDATE_RULE"+
		" FROM information_schema.REFERENTIAL_CONSTRAINTS WHERE "+where+" ORDER BY 1, 2, 5")
	cascades := func(rule string) bool { return rule == "CASCADE" || rule == "SET NULL" }
	for _, r := range rows {
		k := foreignKey{child: Name{r[0], r[1]}, parent: Name{r[2], r[3]}, onDelete: cascades(r[5]), onUpdate: cascades(r[6]), deletes: r[5] == "CASCADE"}
		columns, err := s.text(ctx, "SELECT COLUMN_NAME, REFERENCED_COLUMN_NAME FROM information_schema.KEY_COLUMN_USAGE"+k.child.where()+
			" AND REFERENCED_COLUMN_NAME IS NOT NULL AND CONSTRAINT_NAME = "+flavor.Quote(r[4])+" ORDER BY ORDINAL_POSITION")
		if err != nil {
			return nil, err
		}
		for _, c := range columns {
			k.columns = append(k.columns, [2]string(c))
		}
		keys = append(keys, k)
	}
	return keys, err
}

func (s *Session) readRelatives(ctx context.Context, t *Table) (err error) {
	schema, table := flavor.Quote(t.Schema), flavor.Quote(t.Table)
	t.references, err = s.foreignKeys(ctx, "CONSTRAINT_SCHEMA = "+schema+" AND TABLE_NAME = "+table)
	if err != nil {
		return err
	}
	t.referrers, err = s.foreignKeys(ctx, "UNIQUE_CONSTRAINT_SCHEMA = "+schema+" AND REFERENCED_TABLE_NAME = "+table)
	return err
}

// Cascades returns the tables that foreign keys change when rows of t are deleted or updated.
func (t *Table) Cascades(deleted, updated bool) (children []Name) {
	for _, k := range t.referrers {
		if (deleted && k.onDelete || updated && k.onUpdate) && !slices.Contains(children, k.child) {
			children = append(children, k.child)
		}
	}
	return children
}

// FollowsParent reports whether a change of another table can cascade to t.
func (t *Table) FollowsParent() bool {
	return slices.ContainsFunc(t.references, func(k foreignKey) bool { return k.onDelete || k.onUpdate })
}

// parentsFirst visits tables that will get rows, parents before their children. later lists the parents that cannot
// precede a table, because the references form a cycle.
func parentsFirst(tables []*Table, visit func(i int, later []Name)) {
	begun, done := map[int]bool{}, map[int]bool{}
	var walk func(i int)
	walk = func(i int) {
		if begun[i] {
			return
		}
		begun[i] = true
		var later []Name
		for p, parent := range tables {
			if slices.ContainsFunc(tables[i].references, func(k foreignKey) bool { return k.parent == parent.Name }) {
				walk(p)
				if !done[p] {
					later = append(later, parent.Name)
				}
			}
		}
		visit(i, later)
		done[i] = true
	}
	for i := range tables {
		walk(i)
	}
}
