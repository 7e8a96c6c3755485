// This file writes the SQL that holds back rows whose parent was not put back. A foreign key does not refuse them if
// another row has taken the parent's key.

package tablecopy

import (
	"slices"
	"strings"
)

// link is a foreign key between two reversed tables, with its columns in their journals.
type link struct {
	foreignKey
	to           *Reversal
	own, parents []column
}

// links returns the references from r to tables in which the transaction may have removed a key.
func (s *Script) links(r *Reversal) []link {
	var others, self []link
	for _, k := range r.journal.of.references {
		i := slices.IndexFunc(s.reversals, func(p *Reversal) bool { return p.live.Name == k.parent })
		if i < 0 {
			continue
		}
		own, inChild := k.side(0, r.journal.Table)
		parents, inParent := k.side(1, s.reversals[i].journal.Table)
		l := link{k, s.reversals[i], own, parents}
		moved := slices.ContainsFunc(l.parents, func(c column) bool { return l.to.journal.changed[c.name] > 0 })
		switch {
		case !inChild, !inParent, l.to.Deleted == 0 && !moved:
		case l.to == r:
			self = append(self, l)
		default:
			others = append(others, l)
		}
	}
	return append(others, self...) // these pass on what the others have held back
}

// lost returns the condition that entry u is of the given kind, and that its row lost the values of the columns.
func lost(kind string, columns []column) string {
	text := "u.ha_row = '" + kind + "'"
	if kind == beforeRow {
		text += " AND NOT (" + joined(columns, " AND ", func(c column) string { return "u." + quote(c.name) + " <=> a." + quote(c.name) }) + ")"
	}
	return text
}

// absent returns a query for the keys of the parents that were left alone, or that another row has taken.
func (l link) absent() string {
	state := "u.ha_state <> 'done'"
	if !slices.ContainsFunc(l.parents, func(c column) bool { _, ok := l.to.live.find(c.name); return !ok }) {
		taken := append(l.to.live.current("l"), pair{live: l.to.live, key: l.parents}.sameKey("l", "u"))
		state += " AND (u.ha_state <> 'pending' OR EXISTS (SELECT 1 FROM " + l.parent.SQL() + " l WHERE " + strings.Join(taken, " AND ") + "))"
	}
	keys := "SELECT " + names(l.parents, "u.") + " FROM "
	query := joined([]string{deletedRow, beforeRow}, "\n  UNION ", func(kind string) string {
		return keys + entries(l.to.Journal, kind) + " WHERE " + lost(kind, l.parents) + " AND " + state
	})
	if l.child != l.parent {
		return query
	}
	// DISTINCT makes the server store and index these rows. The journal has no index on their columns.
	both := append(slices.DeleteFunc(slices.Clone(l.own), func(c column) bool { return slices.Contains(l.parents, c) }), l.parents...)
	deleted := "(SELECT DISTINCT " + names(both, "") + " FROM " + l.to.Journal.SQL() + " WHERE ha_row = 'deleted' AND ha_state <> 'done')"
	return "WITH RECURSIVE ha_absent AS (" + query + "\n  UNION " + keys + "ha_absent p JOIN " + deleted + " u ON " + l.joins("u", "p") +
		")\n  SELECT DISTINCT * FROM ha_absent"
}

// holdOrphans returns the statements that take the entries whose parent is absent out of a step.
func (s *Script) holdOrphans(st step) (text string) {
	if st.kind == insertedRow {
		return ""
	}
	for _, l := range s.links(st.Reversal) {
		text += comment("Holds back the rows whose parent in "+l.parent.String()+" was not put back.") +
			"UPDATE " + entries(st.Journal, st.kind) + " STRAIGHT_JOIN (\n  " + l.absent() + ") p ON " + l.joins("u", "p") +
			"\n  SET u.ha_state = 'orphaned' WHERE u.ha_state = 'pending' AND " + lost(st.kind, l.own) + ";\n"
	}
	return text
}

// releaseOrphans returns the statements that let those entries be tried again, because their parents may be back.
func (s *Script) releaseOrphans() (text string) {
	for _, r := range s.reversals {
		if len(s.links(r)) > 0 {
			text += "UPDATE " + r.Journal.SQL() + " SET ha_state = 'pending' WHERE ha_state = 'orphaned';\n"
		}
	}
	return text
}
