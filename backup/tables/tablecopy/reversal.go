// This file decides which entries of a journal can still be reversed in the live table. In its SQL, l is a live row, u is
// an entry, and a is the new version of u if the row was updated.

package tablecopy

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// Reversal describes what a transaction did to a table, and what has become of those rows.
type Reversal struct {
	// Journal is the table on the primary that lists the rows.
	Journal  Name  `json:"journal"`
	Deleted  int64 `json:"deleted"`
	Updated  int64 `json:"updated"`
	Inserted int64 `json:"inserted"`
	// Columns lists those that the updates changed.
	Columns []string `json:"columns,omitempty"`
	// Undone counts the rows that are as before already, and Skipped those that were changed again.
	Undone      int64    `json:"already_undone"`
	Skipped     int64    `json:"skipped"`
	Key         []string `json:"key,omitempty"`
	SkippedKeys []string `json:"skipped_keys,omitempty"`
	// Reversed counts the rows that the SQL reversed in its test, and LeftOut those that a constraint or another row holds
	// back. With Undone and Skipped, they add up to the changed rows.
	Reversed int64 `json:"reversed"`
	LeftOut  int64 `json:"left_out"`
	// AllOrNothing is true if the identity of rows is uncertain here or in a linked table. One transaction reverses them all.
	AllOrNothing bool `json:"all_or_nothing,omitempty"`
	// HeldBack is the reason why the SQL does not try to reverse such tables.
	HeldBack string `json:"held_back,omitempty"`
	// ColumnChanges describes the columns that were added, dropped or changed in the live table.
	ColumnChanges []string `json:"column_changes,omitempty"`
	// NoValue names the new columns that have no default, or may be renamed ones. Deleted rows cannot be inserted,
	// so the table is left alone.
	NoValue []string `json:"no_value,omitempty"`
	// Triggers names the live table's triggers, which the SQL can fire.
	Triggers []string `json:"triggers,omitempty"`

	pair
	journal *Journal
	changed []column // those that the updates changed, and that the live table stores
	retyped bool     // a live column may not be able to hold its old values
	settled string   // the statements that record which rows were found undone or skipped
	added   []column // those that only the live table stores

	undone map[string][]string // the numbers of the entries that Undone counts, by kind

	checksBefore, checksAfter string // of the foreign keys, in a group
}

// Changed returns the number of rows that the transaction changed.
func (r *Reversal) Changed() int64 { return r.Deleted + r.Updated + r.Inserted }

// Review compares the live table with a journal that was copied to this server. It locks and changes no rows.
func (s *Session) Review(ctx context.Context, j *Journal, copied Name, live *Table) (*Reversal, error) {
	p, err := newPair(j.of, copied, live)
	if err == nil && len(p.key) == 0 {
		err = p.checkDigests()
	}
	if err != nil {
		return nil, err
	}
	r := &Reversal{Journal: copied, Deleted: j.count[deletedRow], Updated: j.count[beforeRow], Inserted: j.count[insertedRow],
		Key: j.of.key, AllOrNothing: j.group != nil, ColumnChanges: columnChanges(j.of, live),
		Triggers: mapped(live.triggers, func(g trigger) string { return g.name }), pair: p, journal: j, undone: map[string][]string{}}
	for _, c := range p.columns {
		if j.changed[c.name] > 0 {
			r.changed, r.Columns = append(r.changed, c), append(r.Columns, c.name)
		}
		now, _ := live.find(c.name)
		r.retyped = r.retyped || now.fullType != c.fullType || now.charset != c.charset || c.nullable && !now.nullable || c.hidesMembers()
	}
	for _, c := range live.stored() {
		if old, ok := j.of.find(c.name); ok && !old.generated {
			continue
		}
		r.added = append(r.added, c)
		if r.Deleted > 0 && (c.required || mayBeRenamed(c, j.of, live)) {
			r.NoValue = append(r.NoValue, c.name)
		}
	}
	if r.Updated > 0 && len(r.changed) == 0 {
		return nil, fmt.Errorf("%s no longer has the columns that the transaction changed", live.Name)
	}
	for _, kind := range j.kinds() {
		if err := s.review(ctx, r, kind); err != nil {
			return nil, err
		}
	}
	if r.AllOrNothing {
		if err := s.guardLinks(ctx, r); err != nil {
			return nil, err
		}
	}
	return r, nil
}

// untouched returns the condition that a live row is exactly the given version, with no value in a column added since.
func (r *Reversal) untouched(alias, version string) string {
	return r.allEqual(alias, version) + joined(r.added, "", func(c column) string { return " AND " + alias + "." + quote(c.name) + " IS NULL" })
}

// review finds the entries of one kind that the script must leave alone, whatever happens to their rows until it runs.
func (s *Session) review(ctx context.Context, r *Reversal, kind string) error {
	from, state := r.states(kind)
	rows, err := s.c.QueryContext(ctx, fmt.Sprintf("SELECT u.ha_n, %s, %s FROM %s WHERE u.ha_row = '%s' ORDER BY u.ha_n", state, r.label(), from, kind))
	if err != nil {
		return err
	}
	numbers := map[string][]string{}
	err = scan(rows, func(row []string) error {
		switch row[1] {
		case "pending":
			return nil
		case "done":
			r.Undone++
		default:
			r.Skipped++
			if len(r.SkippedKeys) < sampleKeys && len(r.key) > 0 {
				r.SkippedKeys = append(r.SkippedKeys, row[2])
			}
		}
		numbers[row[1]] = append(numbers[row[1]], row[0])
		return nil
	})
	r.undone[kind] = numbers["done"]
	var b strings.Builder
	for _, state := range []string{"done", "skipped"} {
		for batch := range slices.Chunk(numbers[state], batchRows) {
			fmt.Fprintf(&b, "UPDATE %s SET ha_state = '%s' WHERE ha_row = '%s' AND ha_n IN (%s);\n", r.Journal.SQL(), state, kind, strings.Join(batch, ", "))
		}
	}
	r.settled += b.String()
	return err
}

// label returns an expression with the key of an entry's row, or else the entry's number.
func (r *Reversal) label() string {
	if len(r.key) == 0 {
		return "CONCAT('ha_n = ', u.ha_n)"
	}
	return "CONCAT('(', " + joined(r.key, ", ', ', ", func(c column) string { return "CONVERT(" + c.shown("u") + " USING utf8mb4)" }) + ", ')')"
}

// states returns the tables and the expression that give the state of all entries. Without a key, it counts identical rows.
func (r *Reversal) states(kind string) (from, state string) {
	if len(r.key) > 0 && r.AllOrNothing && kind == beforeRow { // u and a may be different rows, so every column counts
		return entries(r.Journal, kind), stateCase(r.exists("a", r.untouched("l", "a")), r.exists("u", r.allEqual("l", "u")))
	}
	if len(r.key) > 0 {
		return entries(r.Journal, kind), r.state(kind)
	}
	alias, ifPresent := newVersion(kind), "'pending', 'skipped'"
	if kind == deletedRow {
		ifPresent = "'done', 'pending'"
	}
	return entries(r.Journal, kind) + " LEFT JOIN " + r.tally(r.live.SQL()) + " ON l.ha_digest = " + r.digest(alias),
		"IF(l.ha_count >= " + alias + ".ha_rank, " + ifPresent + ")"
}

// newVersion returns the alias of the row as the transaction left it.
func newVersion(kind string) string {
	if kind == beforeRow {
		return "a"
	}
	return "u"
}

// automatic reports whether c only followed the change of other columns, by ON UPDATE CURRENT_TIMESTAMP.
// A later value in such a column does not mean that the mistake has been overwritten.
func (r *Reversal) automatic(c column) bool {
	return c.stamp && slices.ContainsFunc(r.changed, func(other column) bool { return !other.stamp })
}

// everywhere reports whether c has changed in all updated rows.
func (r *Reversal) everywhere(c column) bool { return r.journal.changed[c.name] == r.Updated }

// has returns the condition that the live row has the values of version u or a in the columns that its update changed.
func (r *Reversal) has(version string) string {
	return joined(slices.DeleteFunc(slices.Clone(r.changed), r.automatic), " AND ", func(c column) string {
		if r.everywhere(c) {
			return r.equal(c, "l", version)
		}
		return "(" + r.equal(c, "l", version) + " OR " + r.equal(c, "u", "a") + ")"
	})
}

// wrong returns the condition that the update changed a column, and that the live row still has that value.
func (r *Reversal) wrong(c column) string {
	return r.equal(c, "l", "a") + " AND NOT (" + r.equal(c, "u", "a") + ")"
}

// byKey returns the reference to the live table for looking up rows. Its statistics may be far off after the mistake.
func (r *Reversal) byKey() string {
	if !slices.Equal(r.live.key, r.Key) {
		return r.live.SQL() + " l"
	}
	return r.live.SQL() + " l FORCE INDEX (" + quote(r.live.keyName) + ")"
}

// state returns an expression with the state that the live table implies for an entry with a key.
func (r *Reversal) state(kind string) string {
	var pending, done string
	switch kind {
	case deletedRow:
		pending, done = "NOT "+r.exists("u"), r.exists("u", r.allEqual("l", "u"))
	case insertedRow:
		pending, done = r.exists("u", r.untouched("l", "u")), "NOT "+r.exists("u")
	default:
		pending, done = r.exists("a", r.has("a"), "("+joined(r.changed, " OR ", r.wrong)+")"), r.exists("u", r.has("u"))
	}
	return stateCase(pending, done)
}

// exists returns the condition that a live row has the key of the given version, and meets the other conditions.
func (r *Reversal) exists(version string, conditions ...string) string {
	conditions = slices.Concat([]string{r.sameKey("l", version)}, conditions, r.live.current("l"))
	return "EXISTS (SELECT 1 FROM " + r.byKey() + " WHERE " + strings.Join(conditions, " AND ") + ")"
}

func stateCase(pending, done string) string {
	return "CASE\n  WHEN " + pending + " THEN 'pending'\n  WHEN " + done + " THEN 'done'\n  ELSE 'skipped' END"
}

// mayBeRenamed reports whether a new column of the live table has the type of an old one that is gone.
func mayBeRenamed(c column, old, live *Table) bool {
	return slices.ContainsFunc(old.stored(), func(was column) bool {
		_, remains := live.find(was.name)
		return !remains && was.fullType == c.fullType
	})
}
