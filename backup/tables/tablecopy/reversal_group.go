// This file writes the SQL that reverses a group of tables in one transaction. It does not need to know which row became
// which: if all rows and their children are exactly as the mistake left them, it replaces that state with the earlier one.
// Foreign keys are off meanwhile, because a cascade would assume an identity, so the SQL checks them itself.

package tablecopy

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"ha/mysqlctl/flavor"
)

// childRows returns the FROM clause for the rows c that refer to rows as the transaction left them.
func childRows(k foreignKey, journal Name) string {
	return " FROM " + journal.SQL() + " u STRAIGHT_JOIN " + k.child.SQL() + " c ON " + k.joins("c", "u") + " WHERE u.ha_row IN ('inserted', 'after')"
}

// childrenSum returns the query for a checksum of those rows.
func (s *Session) childrenSum(ctx context.Context, k foreignKey, journal Name) (string, error) {
	child, err := s.Describe(ctx, k.child)
	if err != nil || child == nil {
		return "", cmp.Or(err, fmt.Errorf("cannot read the definition of %s", k.child))
	}
	return "SELECT " + hashSum(pair{live: child, columns: child.stored()}.digest("c")) + childRows(k, journal), nil
}

// id identifies a reference to a given table on both servers.
func (k foreignKey) id() string { return k.child.SQL() + k.joins("c", "p") }

// noteChildren takes the checksums on the temporary server.
func (s *Session) noteChildren(ctx context.Context, j *Journal) error {
	j.children = map[string]string{}
	for _, k := range j.of.referrers {
		if _, ok := k.side(1, j.Table); !ok {
			continue // guardLinks holds the table back
		}
		query, err := s.childrenSum(ctx, k, j.name)
		if err != nil {
			return err
		}
		sum, err := s.column(ctx, query)
		if err != nil {
			return err
		}
		j.children[k.id()] = sum[0]
	}
	return nil
}

// check returns the statements that prevent the commit if a query gives a reason. The client may go on after an error.
func check(query string) string {
	return "SET @ha_found = 'a statement failed';\nSELECT (" + query + " LIMIT 1) INTO @ha_found;\n" +
		"SET @ha_obstacle = COALESCE(@ha_obstacle, CONVERT(@ha_found USING utf8mb4) COLLATE utf8mb4_bin);\n"
}

// checkEntries is check for the entries that meet a condition.
func (r *Reversal) checkEntries(where, problem string) string {
	return check("SELECT CONCAT(" + flavor.Quote(r.live.String()+" ") + ", " + r.label() + ", " + flavor.Quote(" "+problem) + ")\n  FROM " +
		r.Journal.SQL() + " u WHERE u.ha_row <> 'after' AND " + where)
}

// guardLinks writes the checks of the live table's foreign keys.
func (s *Session) guardLinks(ctx context.Context, r *Reversal) error {
	usable := func(k foreignKey, side int) bool {
		_, ok := k.side(side, r.journal.Table)
		if !ok {
			r.HeldBack = "a foreign key of " + k.child.String() + " uses a new or generated column"
		}
		return ok
	}
	for _, k := range r.live.referrers {
		if !usable(k, 1) {
			continue
		}
		sum, err := s.childrenSum(ctx, k, r.Journal)
		if err != nil {
			return err
		}
		rows := "rows of " + k.child.String() + " that refer to " + k.parent.String()
		r.checksBefore += check("SELECT IF((" + sum + ") = " + cmp.Or(r.journal.children[k.id()], "0") + ",\n  NULL, " +
			flavor.Quote(rows+" were added, changed or deleted since") + ")")
		r.checksAfter += check("SELECT " + flavor.Quote(rows+" would lose their parent") + childRows(k, r.Journal) + "\n  AND NOT " + k.holds("c"))
	}
	for _, k := range r.live.references {
		if usable(k, 0) {
			r.checksAfter += r.checkEntries("u.ha_row <> 'inserted' AND NOT "+k.holds("u"), "has no parent in "+k.parent.String())
		}
	}
	return nil
}

// obstacle returns why the group gets no SQL, or "". reviewed has the members that could be compared with a live table.
func (g *group) obstacle(reviewed []*Reversal) string {
	if g.triggers != nil {
		return "the triggers of " + g.triggers.of.String() + " could repeat or miss a change; put the rows back from the journals by hand"
	}
	if len(g.lacks) > 0 {
		return "the transaction may also have changed " + joined(g.lacks, ", ", Name.String) + "; name all linked tables with --table"
	}
	for _, j := range g.members {
		switch i := slices.IndexFunc(reviewed, func(r *Reversal) bool { return r.journal == j }); {
		case i < 0:
			return "the linked table " + j.of.String() + " cannot be reversed"
		case len(reviewed[i].NoValue) > 0:
			return "there is no value for " + strings.Join(reviewed[i].NoValue, ", ") + " in " + j.of.String()
		case reviewed[i].HeldBack != "":
			return reviewed[i].HeldBack
		}
	}
	return ""
}

// HoldBack marks the groups that cannot be reversed as a whole. Call it after the last [Script.Reverse].
func (s *Script) HoldBack() {
	for _, members := range s.groups {
		reason := members[0].journal.group.obstacle(members)
		for _, r := range members {
			r.HeldBack = reason
		}
	}
}

// together returns the transaction for a group, and its listing. Only entries that it has marked as checked are reversed.
// If a deadlock rolls it back, the marks go with the locks, and the remaining statements change nothing.
func together(members []*Reversal) string {
	each := func(f func(*Reversal) string) string { return joined(members, "", f) }
	tables := joined(members, ", ", func(r *Reversal) string { return r.live.String() })
	if reason := members[0].HeldBack; reason != "" {
		return "\n" + comment("Leaves "+tables+" alone.") + "SET @ha_obstacle = " + flavor.Quote(reason) + ";\n" + each((*Reversal).groupListing)
	}
	var prepared, marks, changes strings.Builder
	all := steps(members)
	for i, st := range all {
		prepared.WriteString(st.prepare(i + 1))
		from, state := st.states(st.kind)
		fmt.Fprintf(&marks, "UPDATE %s SET u.ha_state = 'checked' WHERE u.ha_row = '%s' AND u.ha_state = 'pending' AND %s = 'pending';\n", from, st.kind, state)
		changes.WriteString(st.batches(i + 1))
	}
	for i, st := range all { // a later step may have freed a unique value
		if len(st.key) > 0 && st.kind != insertedRow {
			changes.WriteString(st.batches(i + 1))
		}
	}
	return "\n" +
		comment("Old and new rows could not be matched with certainty, so one transaction reverses "+tables+".\nIt commits only if every row is reversed.") +
		each(func(r *Reversal) string { return r.live.triggerWarning() }) + prepared.String() +
		"SET @ha_obstacle = NULL, SESSION autocommit = 0;\nSET TRANSACTION ISOLATION LEVEL SERIALIZABLE;\nSTART TRANSACTION;\n" + marks.String() +
		each(func(r *Reversal) string {
			return r.checkEntries("u.ha_state <> 'checked'", "was changed again or is locked")
		}) +
		each(func(r *Reversal) string { return r.checksBefore }) +
		withoutChecks(changes.String()) +
		each(func(r *Reversal) string {
			return r.checkEntries("u.ha_state <> 'done'", "was refused by a unique key, check or trigger")
		}) +
		each(func(r *Reversal) string { return r.checksAfter }) +
		"SET @ha_end = IF(@ha_obstacle IS NULL, 'COMMIT', 'DO 0');\nPREPARE finish FROM @ha_end; EXECUTE finish; DEALLOCATE PREPARE finish;\n" +
		"ROLLBACK;\nSET SESSION autocommit = 1;\n" + each((*Reversal).groupListing)
}

// groupListing returns the query for the rows of a group that was left alone.
func (r *Reversal) groupListing() string {
	return r.list("CONCAT('held back, because ', @ha_obstacle)")
}
