// This file decides whether the entries of a journal can be reversed one by one. A journal compares rows by their keys,
// so that is safe only if a key meant the same row before and after the transaction, or its change was matched.

package tablecopy

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// Writes is the set of things that a transaction may have done to a table.
type Writes uint8

// The members of Writes.
const (
	Inserts Writes = 1 << iota
	Updates        // of any column, including the key
	Deletes
	Unlogged // anything, through triggers or stored functions

	loggedUpdates // the log names the table in an update
	follows       // ON UPDATE of a foreign key
	nulled        // ON DELETE SET NULL
)

func (w Writes) has(some Writes) bool { return w&some != 0 }

// mixed reports whether there is more than one kind of change, so that a key may have passed to another row.
func (w Writes) mixed() bool {
	w &= Inserts | Updates | Deletes
	return w&(w-1) != 0
}

// Effects has the writes of a transaction by table. Fill it with [Session.Spread].
type Effects map[Name]Writes

// folded returns the name in lower case, because a statement may spell it differently.
func (n Name) folded() Name { return Name{strings.ToLower(n.Schema), strings.ToLower(n.Table)} }

// Of returns the writes to a table.
func (e Effects) Of(n Name) Writes { return e[n.folded()] }

// Spread adds logged writes to t, and what foreign keys can make of them in its descendants.
func (s *Session) Spread(ctx context.Context, e Effects, t *Table, w Writes) error {
	if w.has(Updates) {
		w |= loggedUpdates
	}
	return s.spread(ctx, e, t, w)
}

func (s *Session) spread(ctx context.Context, e Effects, t *Table, w Writes) error {
	if e.Of(t.Name)&w == w {
		return nil
	}
	e[t.folded()] |= w
	for _, k := range t.referrers {
		var next Writes
		switch {
		case w.has(Deletes) && k.deletes:
			next = Deletes
		case w.has(Deletes) && k.onDelete:
			next = nulled
		case k.onDelete && (w.has(Unlogged) || t.Versioned && w.has(Updates)): // such a table logs a deletion as an update
			next = Unlogged
		}
		if w.has(Updates|follows) && k.onUpdate {
			next |= follows
		}
		if next == 0 {
			continue
		}
		child, err := s.Describe(ctx, k.child)
		if err != nil {
			return err
		}
		if child == nil {
			continue
		}
		if next.has(follows) && slices.ContainsFunc(k.columns, func(c [2]string) bool { return slices.Contains(child.key, c[0]) }) {
			next |= Updates
		}
		if err := s.spread(ctx, e, child, next); err != nil {
			return err
		}
	}
	return nil
}

// identifyRows matches changed keys if it can, and notes whether the identity of any row remains uncertain.
func (s *Session) identifyRows(ctx context.Context, j *Journal, may Writes) (err error) {
	unmatched := func() bool { return j.count[deletedRow] > 0 && j.count[insertedRow] > 0 }
	switch {
	case may.mixed(), may.has(Unlogged) && len(j.kinds()) > 1:
		j.uncertain = true
	case unmatched() && (may.has(Inserts|Deletes) || j.count[beforeRow] > 0): // as in SET id = id + 1
		j.uncertain = true
	case unmatched():
		err = s.matchMoved(ctx, j)
		j.uncertain = j.count[deletedRow]+j.count[insertedRow] > 0
	case j.count[beforeRow] > 1 && may.has(Updates):
		j.uncertain, err = s.swapped(ctx, j)
	}
	return err
}

// hashSum returns an aggregate of hexadecimal digests that does not depend on their order.
func hashSum(digest string) string {
	return "IFNULL(SUM(CAST(CONV(LEFT(" + digest + ", 15), 16, 10) AS SIGNED)), 0)"
}

// swapped reports whether the updated rows look as if they had only exchanged their keys.
func (s *Session) swapped(ctx context.Context, j *Journal) (bool, error) {
	p := j.pair()
	p.columns = slices.DeleteFunc(slices.Clone(j.columns), func(c column) bool { return c.stamp || slices.Contains(j.key, c) })
	if !slices.ContainsFunc(p.columns, func(c column) bool { return j.changed[c.name] > 0 }) {
		return false, nil
	}
	n, err := s.count(ctx, "SELECT "+hashSum(p.digest("u"))+" = "+hashSum(p.digest("a"))+" FROM "+entries(j.name, beforeRow)+" WHERE u.ha_row = 'before'")
	return n > 0, err
}

// strayed reports whether rows followed a change of their parent's key that the parent's journal, if any, does not show.
func (s *Session) strayed(ctx context.Context, j *Journal, k foreignKey, parent *Journal) (bool, error) {
	own, ok := k.side(0, j.Table)
	if !ok || !slices.ContainsFunc(own, func(c column) bool { return j.changed[c.name] > 0 }) {
		return false, nil
	}
	moves := func(j *Journal, columns []column) string {
		return "SELECT " + names(columns, "u.") + ", " + joined(columns, ", ", func(c column) string {
			return fmt.Sprintf("a.%s AS ha_%d", quote(c.name), slices.Index(columns, c))
		}) +
			" FROM " + entries(j.name, beforeRow) + " WHERE " + lost(beforeRow, columns) +
			joined(columns, "", func(c column) string { return " AND a." + quote(c.name) + " IS NOT NULL" })
	}
	query := "SELECT EXISTS (" + moves(j, own) + ")"
	if parent != nil && parent.Table != nil {
		if columns, ok := k.side(1, parent.Table); ok {
			known := moves(parent, columns)
			query = "SELECT (SELECT COUNT(*) FROM (" + known + " UNION " + moves(j, own) + ") m) > (SELECT COUNT(*) FROM (" + known + ") m)"
		}
	}
	n, err := s.count(ctx, query)
	return n > 0, err
}

// group is a set of tables that are reversed in one transaction, or not at all.
type group struct {
	members  []*Journal // those with entries
	lacks    []Name     // linked tables that may have changed too, and have no journal
	triggers *Journal   // a member with triggers, whose effects one transaction could not account for
}

// Group ties each table with uncertain rows to those that foreign keys link it to. It follows [Session.Record].
func (s *Session) Group(ctx context.Context, journals []*Journal, e Effects) error {
	byName := map[Name]*Journal{}
	for _, j := range journals {
		byName[j.of.Name] = j
	}
	for _, j := range journals {
		if j.Table == nil || j.group != nil {
			continue
		}
		for _, k := range j.of.references {
			j.uncertain = j.uncertain || e.Of(k.parent).mixed()
			if !j.uncertain && k.onUpdate && e.Of(j.of.Name)&(follows|loggedUpdates) == follows {
				var err error
				j.uncertain, err = s.strayed(ctx, j, k, byName[k.parent])
				if err != nil {
					return err
				}
			}
		}
		if j.uncertain {
			new(group).add(j, byName, e)
		}
	}
	groupForTriggers(journals, byName, e)
	for _, j := range journals {
		if j.Table != nil && j.group != nil {
			if err := s.noteChildren(ctx, j); err != nil {
				return err
			}
		}
	}
	return nil
}

// groupForTriggers puts all tables into one group if there is a group and a changed table has triggers. A trigger links
// tables as a foreign key does, but which ones is unknown.
func groupForTriggers(journals []*Journal, byName map[Name]*Journal, e Effects) {
	i := slices.IndexFunc(journals, func(j *Journal) bool { return j.Table != nil && j.of.HasTriggers() })
	if i < 0 || !slices.ContainsFunc(journals, func(j *Journal) bool { return j.group != nil }) {
		return
	}
	all := &group{triggers: journals[i]}
	for _, j := range journals {
		j.group = nil
	}
	for _, j := range journals {
		all.add(j, byName, e)
	}
}

func (g *group) add(j *Journal, byName map[Name]*Journal, e Effects) {
	if j.group != nil {
		return
	}
	j.group = g
	if j.Table != nil {
		g.members = append(g.members, j)
	}
	visit := func(n Name, matters Writes) {
		if linked := byName[n]; linked != nil {
			g.add(linked, byName, e)
		} else if j.Table != nil && e.Of(n).has(matters) && !slices.Contains(g.lacks, n) {
			g.lacks = append(g.lacks, n)
		}
	}
	for _, k := range j.of.references {
		visit(k.parent, ^Inserts) // new parents can stay
	}
	for _, k := range j.of.referrers {
		visit(k.child, ^Writes(0))
	}
}
