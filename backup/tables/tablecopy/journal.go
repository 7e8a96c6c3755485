// This file finds what one transaction does to a table, by comparing the table on the temporary server before and after
// it. Unlike the binary log, that shows whole rows in every log format, and the work of foreign keys and triggers.

package tablecopy

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"ha/mysqlctl/ownschema"
)

// The values of a journal's column ha_row. An updated row has two entries with the same number, ha_n.
const (
	deletedRow  = "deleted"
	insertedRow = "inserted"
	beforeRow   = "before"
	afterRow    = "after"
)

// journalColumns precede the table's own columns in a journal. ha_state is the progress of the script. In a table
// without a key, ha_rank says which of several identical rows is meant.
const journalColumns = "ha_row ENUM('deleted', 'inserted', 'before', 'after') NOT NULL, ha_n BIGINT NOT NULL, " +
	"ha_state ENUM('pending', 'done', 'skipped', 'orphaned', 'checked') NOT NULL DEFAULT 'pending', ha_rank BIGINT, PRIMARY KEY (ha_row, ha_n)"

// scratchSchema has the working tables on the temporary server.
const scratchSchema = ownschema.Name

// Journal lists the rows that a transaction changed in one table. Create it with [Session.Track].
type Journal struct {
	// Table holds the entries on the temporary server. It is nil if no row changed.
	Table *Table

	of             *Table
	name, snapshot Name
	columns, key   []column
	count, last    map[string]int64  // the number of entries and the highest ha_n, by ha_row
	changed        map[string]int64  // the number of updated rows, by changed column
	uncertain      bool              // it is not known for each new row which old row it was
	group          *group            // nil if the entries can be reversed one by one
	children       map[string]string // in a group, checksums of the rows that refer to the entries, by foreign key

	// These were read from the table itself before the transaction: its judged columns, and its tracked ones.
	before, trackedBefore fingerprint
}

// kinds returns the kinds of change that the journal has.
func (j *Journal) kinds() []string {
	return slices.DeleteFunc([]string{deletedRow, beforeRow, insertedRow}, func(kind string) bool { return j.count[kind] == 0 })
}

// IsJournal reports whether t is the journal of an earlier reversal.
func (t *Table) IsJournal() bool {
	return len(t.columns) >= 3 && names(t.columns[:3], "") == "`ha_row`, `ha_n`, `ha_state`"
}

// OpenScratch lets the session create tables on a temporary server, outside its binary log.
func (s *Session) OpenScratch(ctx context.Context) error {
	return s.exec(ctx, append(strings.Split(s.flavor.OpenWrites(), "; "), "SET SESSION sql_log_bin = 0", "CREATE DATABASE IF NOT EXISTS "+scratchSchema)...)
}

// definition declares a plain column that can hold the values of c.
func (c column) definition() string {
	text := quote(c.name) + " " + cmp.Or(c.exactType, c.fullType)
	if c.collation != "" || c.hasMembers() {
		text += " COLLATE " + quote(cmp.Or(c.collation, "binary"))
	}
	if c.name == "FTS_DOC_ID" && !c.nullable { // InnoDB reserves the name
		return text + " NOT NULL"
	}
	return text + " NULL"
}

var encryption = regexp.MustCompile("\n\\) [^\n]*?(ENCRYPTION='[Yy]'|`ENCRYPTED`='?(?i:yes)'?)")

// create returns the statement that creates a table with the given definitions and columns.
func (j *Journal) create(n Name, definitions string, columns []column) string {
	text := "CREATE TABLE " + n.SQL() + " (" + definitions + ", " + joined(columns, ", ", column.definition) + ") ENGINE=InnoDB ROW_FORMAT=DYNAMIC"
	if m := encryption.FindStringSubmatch(j.of.body); m != nil {
		text += " " + m[1]
	}
	return text
}

// Track saves the rows of t before the transaction. It needs [Session.OpenScratch], and a unique id for its tables.
func (s *Session) Track(ctx context.Context, t *Table, id string) (*Journal, error) {
	j := &Journal{of: t, name: Name{scratchSchema, id}, snapshot: Name{scratchSchema, id + "_snapshot"}, columns: t.tracked()}
	for _, name := range t.key {
		c, _ := t.find(name)
		j.key = append(j.key, c)
	}
	judged := t.judged()
	err := s.hashRows(ctx, t.SQL(), judged, func(row hashedRow) {
		j.before.add(row, 1)
		j.trackedBefore.add(row[:len(j.columns)], 1)
	})
	if err != nil {
		return nil, err
	}
	own := "ha_n BIGINT AUTO_INCREMENT PRIMARY KEY"
	if len(j.key) > 0 {
		own += ", KEY (" + t.keyParts + ")"
	}
	list := names(judged, "")
	return j, s.exec(ctx, j.create(j.snapshot, own, judged), j.create(j.name, journalColumns, j.columns),
		"INSERT INTO "+j.snapshot.SQL()+" ("+list+") SELECT "+list+" FROM "+t.SQL(), "ANALYZE TABLE "+j.snapshot.SQL())
}

// Record fills the journal after the transaction.
func (s *Session) Record(ctx context.Context, j *Journal, may Writes) error {
	if err := s.exec(ctx, j.differences()...); err != nil {
		return err
	}
	err := s.measure(ctx, j)
	if err == nil {
		err = s.identifyRows(ctx, j, may)
	}
	if err == nil {
		err = s.checkJournal(ctx, j)
	}
	if err != nil || len(j.kinds()) == 0 {
		return err
	}
	j.Table, err = s.DescribeExactly(ctx, j.name)
	return err
}

// pair compares the journal's columns within the temporary server.
func (j *Journal) pair() pair { return pair{live: j.of, columns: j.columns, key: j.key} }

// differences returns the statements that enter the differences between the snapshot and the table.
func (j *Journal) differences() []string {
	p, old, now := j.pair(), j.snapshot.SQL(), j.of.SQL()
	enter := func(kind, alias, order, rank, from string) string {
		return fmt.Sprintf("INSERT INTO %s (ha_row, ha_n, ha_rank, %s) SELECT '%s', ROW_NUMBER() OVER (ORDER BY %s), %s, %s FROM %s",
			j.name.SQL(), names(j.columns, ""), kind, order, rank, names(j.columns, alias+"."), from)
	}
	if len(j.key) == 0 {
		surplus := func(kind, in, over string) string {
			return enter(kind, "c", "c.ha_digest", "c.ha_rank", fmt.Sprintf(
				"(SELECT %s, %s AS ha_digest, ROW_NUMBER() OVER (PARTITION BY %[2]s) AS ha_rank FROM %[3]s l) c LEFT JOIN %[4]s ON "+
					"l.ha_digest = c.ha_digest WHERE c.ha_rank > IFNULL(l.ha_count, 0)",
				names(j.columns, "l."), p.digest("l"), in, p.tally(over)))
		}
		return []string{surplus(deletedRow, old, now), surplus(insertedRow, now, old)}
	}
	on := " l ON " + p.sameKey("l", "c") + " WHERE "
	absent := on + j.key[0].isNull("l")
	updated := old + " c JOIN " + now + on + "NOT (" + p.allEqual("l", "c") + ")"
	return []string{
		enter(deletedRow, "c", names(j.key, "c."), "NULL", old+" c LEFT JOIN "+now+absent),
		enter(insertedRow, "c", names(j.key, "c."), "NULL", now+" c LEFT JOIN "+old+absent),
		enter(beforeRow, "c", "c.ha_n", "NULL", updated),
		enter(afterRow, "l", "c.ha_n", "NULL", updated),
	}
}

// entries returns the table references for one kind of entry, with the alias u. The new version of an updated row is a.
func entries(journal Name, kind string) string {
	const byNumber = " FORCE INDEX (PRIMARY)" // a new table has no statistics, and would be scanned for each batch
	text := journal.SQL() + " u" + byNumber
	if kind == beforeRow {
		text += " STRAIGHT_JOIN " + journal.SQL() + " a" + byNumber + " ON a.ha_row = 'after' AND a.ha_n = u.ha_n"
	}
	return text
}

// perColumn returns the values of an aggregate for each column, by the column's name.
func (s *Session) perColumn(ctx context.Context, columns []column, from string, aggregate func(column) string) (map[string]int64, error) {
	into := make([]*int64, len(columns))
	for i := range into {
		into[i] = new(int64)
	}
	err := s.counts(ctx, "SELECT "+joined(columns, ", ", aggregate)+" FROM "+from, into...)
	values := map[string]int64{}
	for i, c := range columns {
		values[c.name] = *into[i]
	}
	return values, err
}

// measure counts the journal's entries and changed values.
func (s *Session) measure(ctx context.Context, j *Journal) (err error) {
	j.count, j.last = map[string]int64{}, map[string]int64{}
	for _, kind := range []string{deletedRow, insertedRow, beforeRow} {
		var count, last int64
		if err := s.counts(ctx, "SELECT COUNT(*), MAX(ha_n) FROM "+j.name.SQL()+" WHERE ha_row = '"+kind+"'", &count, &last); err != nil {
			return err
		}
		j.count[kind], j.last[kind] = count, last
	}
	j.changed, err = s.perColumn(ctx, j.columns, entries(j.name, beforeRow)+" WHERE u.ha_row = 'before'", func(c column) string {
		return "SUM(NOT (" + j.pair().equal(c, "u", "a") + "))"
	})
	return err
}

// matchMoved finds the updates that changed a key, or a row without one, and so look like a deletion and an insertion.
// It matches the two by the columns whose values, taken together, are the same in the deleted and the inserted rows.
func (s *Session) matchMoved(ctx context.Context, j *Journal) error {
	p, journal := j.pair(), j.name.SQL()
	differs, err := s.perColumn(ctx, j.columns, journal+" l WHERE ha_row IN ('deleted', 'inserted')", func(c column) string {
		return "SUM(IF(ha_row = 'deleted', 1, -1) * CAST(CONV(LEFT(IFNULL(SHA2(" + p.bytesOf("l", c) + ", 256), '1'), 15), 16, 10) AS SIGNED)) <> 0"
	})
	if err != nil {
		return err
	}
	p.columns = slices.DeleteFunc(slices.Clone(j.columns), func(c column) bool {
		if j.count[deletedRow] != j.count[insertedRow] { // the sums say nothing
			return c.stamp || slices.Contains(j.key, c)
		}
		return differs[c.name] != 0
	})
	digest := "LEFT(l.ha_n, 0)"
	if len(p.columns) > 0 {
		digest = p.digest("l")
	}
	// Rows with keys are matched only if there is no choice. Rows without have no identity to confuse.
	rank := "0"
	if len(j.key) == 0 {
		rank = "ROW_NUMBER() OVER (PARTITION BY ha_row, " + digest + " ORDER BY ha_n)"
	}
	matches := Name{scratchSchema, j.name.Table + "_matches"}.SQL()
	relabel := func(from, to string) string {
		return fmt.Sprintf("UPDATE %s m JOIN %s u ON u.ha_row = '%s' AND u.ha_n = m.%[3]s SET u.ha_row = '%[4]s', u.ha_n = m.deleted + %[5]d",
			matches, journal, from, to, j.last[beforeRow])
	}
	err = s.exec(ctx, "CREATE TABLE "+matches+" (deleted BIGINT PRIMARY KEY, inserted BIGINT UNIQUE) ENGINE=InnoDB",
		fmt.Sprintf("INSERT INTO %s SELECT MAX(IF(gone, ha_n, 0)), MAX(IF(gone, 0, ha_n)) FROM "+
			"(SELECT ha_row = 'deleted' AS gone, ha_n, %s AS ha_digest, %s AS ha_place FROM %s l WHERE ha_row IN ('deleted', 'inserted')) e "+
			"GROUP BY ha_digest, ha_place HAVING COUNT(*) = 2 AND SUM(gone) = 1", matches, digest, rank, journal),
		relabel(deletedRow, beforeRow), relabel(insertedRow, afterRow))
	if err != nil {
		return err
	}
	return s.measure(ctx, j)
}
