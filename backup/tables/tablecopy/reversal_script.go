// This file writes the SQL that reverses a transaction. Each batch changes the live rows and the state of their entries
// in one transaction, so the script can be interrupted and run again. The aliases are those of reversal.go.

package tablecopy

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ha/mysqlctl/flavor"
)

// Reverse adds the statements that reverse a transaction's changes to one table.
func (s *Script) Reverse(r *Reversal) {
	switch i := slices.IndexFunc(s.groups, func(g []*Reversal) bool { return g[0].journal.group == r.journal.group }); {
	case !r.AllOrNothing:
		s.reversals = append(s.reversals, r)
	case i < 0:
		s.groups = append(s.groups, []*Reversal{r})
	default:
		s.groups[i] = append(s.groups[i], r)
	}
}

// step reverses one kind of change in one table.
type step struct {
	*Reversal
	kind  string
	later []Name // the parents whose rows may be inserted after these
}

// steps returns the steps in the order in which they run.
func steps(reversals []*Reversal) []step {
	ordered := func(kind string) (some []step) {
		with := slices.DeleteFunc(slices.Clone(reversals), func(r *Reversal) bool { return r.journal.count[kind] == 0 || len(r.NoValue) > 0 })
		var tables []*Table
		for _, r := range with {
			tables = append(tables, r.live)
		}
		parentsFirst(tables, func(i int, later []Name) { some = append(some, step{with[i], kind, later}) })
		return some
	}
	removals := ordered(insertedRow)
	slices.Reverse(removals)
	updates := ordered(beforeRow)
	// A trigger may reverse its own change to another table, such as a total, which must not be reversed twice.
	slices.SortStableFunc(updates, func(a, b step) int { return cmp.Compare(min(len(b.Triggers), 1), min(len(a.Triggers), 1)) })
	return slices.Concat(removals, ordered(deletedRow), updates)
}

// reversed returns the part of the script that reverses a transaction.
func (s *Script) reversed() string {
	if len(s.reversals)+len(s.groups) == 0 {
		return ""
	}
	var b, again strings.Builder
	b.WriteString("SET SESSION sql_safe_updates = 0, sql_big_selects = 1, completion_type = 0, foreign_key_checks = 1" +
		" /*M! , optimizer_switch = 'subquery_cache=off' */;\n" + // that cache ignores case
		"SET @ha_from = 0, @ha_changed = 0 " + flavor.UnlimitedRecursion + ";\n\n" +
		comment("Reverses one transaction. It is safe to interrupt this script, and to run it again.\n"+
			"l is a live row, u is its entry in the journal, and a is an updated row as the transaction left it."))
	b.WriteString(joined(s.groups, "", together))
	if len(s.reversals) == 0 {
		return b.String()
	}
	for _, r := range s.reversals {
		b.WriteString(r.preface())
	}
	b.WriteString(s.releaseOrphans())
	all := steps(s.reversals)
	for i, st := range all {
		b.WriteString("\n" + st.prepare(i+1) + s.holdOrphans(st) + st.batches(i+1))
		again.WriteString(s.holdOrphans(st))
		if len(st.key) > 0 {
			again.WriteString(st.batches(i + 1))
		}
	}
	if len(all) > 1 && again.Len() > 0 {
		b.WriteString("\n" + comment("Retries the rows that a constraint refused, because a later step may have made way for them.") +
			s.releaseOrphans() + again.String())
	}
	b.WriteString("\n" + comment("Lists the rows that were not reversed."))
	for _, r := range s.reversals {
		b.WriteString(r.listing())
	}
	return b.String()
}

func (r *Reversal) use() string { return "USE " + quote(r.live.Schema) + ";\n" }

// preface returns the statements that precede all changes of live rows.
func (r *Reversal) preface() string {
	text := r.use() + r.live.triggerWarning()
	if r.settled != "" {
		text += comment("These rows of "+r.live.String()+" had been changed again when this script was written.") + r.settled
	}
	return text
}

// listing returns the query for the rows that the script has left alone.
func (r *Reversal) listing() string {
	changed, refused := "changed again since", "'refused by a unique key, foreign key or check'"
	if len(r.Triggers) > 0 {
		changed += ", or by a trigger"
	}
	if len(r.NoValue) > 0 {
		refused = flavor.Quote("held back, because there is no value for " + strings.Join(r.NoValue, ", "))
	}
	return r.list("CASE u.ha_state WHEN 'skipped' THEN '" + changed + "' WHEN 'orphaned' THEN 'its parent row was not put back' ELSE " + refused + " END")
}

// list returns the query for the entries that are not done, with an expression for the reason.
func (r *Reversal) list(reason string) string {
	return fmt.Sprintf("SELECT %s AS `table`, %s AS skipped_row, IF(u.ha_row = 'before', 'updated', u.ha_row) AS mistake,\n"+
		"  %s AS reason\n"+
		"  FROM %s u WHERE u.ha_row <> 'after' AND u.ha_state <> 'done' ORDER BY u.ha_row, u.ha_n;\n",
		flavor.Quote(r.live.String()), r.label(), reason, r.Journal.SQL())
}

// size returns how many entries one batch has. Without a key, only LIMIT 1 can tell identical live rows apart.
func (st step) size() int64 {
	if len(st.key) == 0 && st.kind != deletedRow {
		return 1
	}
	return batchRows
}

// due returns the condition that selects the entries of a batch.
func (st step) due() string {
	text := fmt.Sprintf("u.ha_row = '%s' AND u.ha_n BETWEEN @ha_from AND @ha_from + %d", st.kind, st.size()-1)
	if st.AllOrNothing {
		return text + " AND u.ha_state = 'checked' AND @ha_obstacle IS NULL"
	}
	return text + " AND u.ha_state = 'pending'"
}

// ignore returns the modifier that skips the rows that violate a constraint. It would also truncate values that no
// longer fit their column, and without a key nothing would show which rows it has skipped.
func (st step) ignore() string {
	if st.retyped || len(st.key) == 0 {
		return ""
	}
	return "IGNORE "
}

// unchecked reports whether the step runs without the server's checks of foreign keys.
func (st step) unchecked() bool { return st.kind == deletedRow && len(st.later) > 0 }

// hasParents returns the conditions that keep an entry from being inserted as an orphan.
func (st step) hasParents() (text string) {
	if st.AllOrNothing { // a group is checked at its end
		return ""
	}
	for _, k := range st.live.references {
		lacking := slices.ContainsFunc(k.columns, func(c [2]string) bool { _, ok := st.journal.Table.find(c[0]); return !ok })
		if !lacking && !slices.Contains(st.later, k.parent) {
			text += "\n  AND " + k.holds("u")
		}
	}
	return text
}

// reinsert returns the statement that puts deleted rows back.
func (st step) reinsert() string {
	text := "INSERT " + st.ignore() + "INTO " + st.live.SQL() + " (" + names(st.columns, "") + ")\n  SELECT " + names(st.columns, "u.") +
		" FROM " + entries(st.Journal, st.kind)
	where := "\n  WHERE " + st.due()
	if len(st.key) > 0 {
		text += " LEFT JOIN " + st.byKey() + " ON " + st.sameKey("l", "u")
		where += " AND " + st.key[0].isNull("l")
	}
	if st.unchecked() || len(st.key) == 0 { // otherwise the server checks, and triggers may write to the parents
		where += st.hasParents()
	}
	return text + where + " ORDER BY u.ha_n"
}

// assignments returns the SET list of an UPDATE. It keeps ON UPDATE CURRENT_TIMESTAMP from changing other columns.
func (st step) assignments(value func(column) string) string {
	text := joined(st.changed, ", ", func(c column) string { return "l." + quote(c.name) + " = " + value(c) })
	for _, c := range st.live.columns {
		if c.stamp && !slices.ContainsFunc(st.Columns, func(name string) bool { return strings.EqualFold(name, c.name) }) {
			text += ", l." + quote(c.name) + " = l." + quote(c.name)
		}
	}
	return "\n  SET " + text
}

// oneRow returns the end of a statement that changes one row, with the given alias, of a table without a key.
func (st step) oneRow(alias string) string {
	same := st.allEqual(alias, "a")
	if st.kind == insertedRow {
		same = st.untouched(alias, "u")
	}
	return "\n  WHERE EXISTS (SELECT 1 FROM " + entries(st.Journal, st.kind) + " WHERE " + st.due() + "\n  AND " + same + ") LIMIT 1"
}

// revert returns the statement that gives updated rows their old values.
func (st step) revert() string {
	if len(st.key) == 0 {
		return "UPDATE " + st.live.SQL() + " l" + st.assignments(func(c column) string {
			return "(SELECT u." + quote(c.name) + " FROM " + st.Journal.SQL() + " u WHERE u.ha_row = 'before' AND u.ha_n = @ha_from)"
		}) + st.oneRow("l")
	}
	ignore := st.ignore()
	joins, free := st.referencedKeysFree()
	if joins != "" { // MySQL 9 keeps the cascade of an update that IGNORE skips
		ignore = ""
	}
	return "UPDATE " + ignore + entries(st.Journal, st.kind) + "\n  STRAIGHT_JOIN " + st.byKey() + " ON " + st.sameKey("l", "a") + joins +
		st.assignments(func(c column) string {
			if st.everywhere(c) && !st.automatic(c) {
				return "u." + quote(c.name)
			}
			return "IF(" + st.wrong(c) + ", u." + quote(c.name) + ", l." + quote(c.name) + ")"
		}) + "\n  WHERE " + st.due() + "\n  AND " + st.has("a") + free
}

// referencedKeysFree returns the joins and the conditions that skip an entry if another row has taken its old values in
// columns that a foreign key refers to. They are empty if the step changes no such column, or nothing cascades.
func (st step) referencedKeysFree() (joins, free string) {
	for i, k := range st.live.referrers {
		columns, ok := k.side(1, st.journal.Table)
		if !ok || !k.onUpdate || st.AllOrNothing || !slices.ContainsFunc(columns, func(c column) bool { return st.journal.changed[c.name] > 0 }) {
			continue
		}
		other := fmt.Sprint("other", i+1)
		joins += "\n  LEFT JOIN " + st.live.SQL() + " " + other + " ON " + pair{live: st.live, key: columns}.sameKey(other, "u") +
			" AND NOT (" + st.sameKey(other, "a") + ")"
		free += " AND " + st.key[0].isNull(other)
	}
	return joins, free
}

// remove returns the statement that deletes inserted rows. It keeps those that have children, which a cascade would change.
func (st step) remove() string {
	if len(st.key) == 0 {
		return "DELETE FROM " + st.live.SQL() + st.oneRow(st.live.SQL())
	}
	text := "DELETE l FROM " + entries(st.Journal, st.kind) + " STRAIGHT_JOIN " + st.byKey() + " ON " + st.sameKey("l", "u")
	where := "\n  WHERE " + st.due() + "\n  AND " + st.untouched("l", "u")
	if st.AllOrNothing { // nothing cascades in a group
		return text + where
	}
	for i, k := range st.live.referrers {
		child := fmt.Sprint("child", i+1)
		text += "\n  LEFT JOIN " + k.child.SQL() + " " + child + " ON " + k.joins(child, "l")
		referenced, _ := st.live.find(k.columns[0][1])
		where += " AND " + column{name: k.columns[0][0], kind: referenced.kind}.isNull(child)
	}
	return text + where
}

// record returns the statement that notes the outcome of a batch in the journal.
func (st step) record() string {
	state, where := st.state(st.kind), st.due()
	switch {
	case len(st.key) > 0 && st.AllOrNothing:
		state = "IF(" + state + " = 'done', 'done', 'checked')"
	case len(st.key) > 0:
	case st.kind == deletedRow:
		state, where = "'done'", where+" AND @ha_changed > 0"+st.hasParents()
	default:
		state, where = "IF(@ha_changed, 'done', 'skipped')", where+" AND @ha_changed >= 0" // -1 after an error
	}
	return "UPDATE " + entries(st.Journal, st.kind) + " SET u.ha_state = " + state + "\n  WHERE " + where
}

var doubleQuoted = strings.NewReplacer(`\`, `\\`, `"`, `""`)

// prepare returns the definitions of the step's two statements, which get the number n.
func (st step) prepare(n int) string {
	what, change := "Sets back "+strings.Join(st.Columns, ", ")+" in the updated rows of ", st.revert
	switch st.kind {
	case deletedRow:
		what, change = "Inserts the deleted rows of ", st.reinsert
	case insertedRow:
		what, change = "Deletes the inserted rows of ", st.remove
	}
	return comment(what+st.live.String()+".") + st.use() +
		fmt.Sprintf("PREPARE undo%d FROM \"%s\";\nPREPARE record%[1]d FROM \"%[3]s\";\n", n, doubleQuoted.Replace(change()), doubleQuoted.Replace(st.record()))
}

// batches returns a line for each batch of the step with the number n.
func (st step) batches(n int) string {
	count := ""
	if len(st.key) == 0 {
		count = " SET @ha_changed = ROW_COUNT();"
	}
	begin, commit := " START TRANSACTION;", " COMMIT;"
	if st.AllOrNothing {
		begin, commit = "", ""
	}
	var b strings.Builder
	for from := int64(1); from <= st.journal.last[st.kind]; from += st.size() {
		fmt.Fprintf(&b, "SET @ha_from = %d;%s EXECUTE undo%d;%s EXECUTE record%d;%s\n", from, begin, n, count, n, commit)
	}
	if st.unchecked() && !st.AllOrNothing {
		return comment("The rows may refer to rows that are inserted later, so references to "+joined(st.later, ", ", Name.String)+" are not checked.") +
			withoutChecks(b.String())
	}
	return b.String()
}
