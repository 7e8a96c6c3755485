package tablecopy

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// sampleKeys is how many keys of missing and of changed rows are reported.
const sampleKeys = 5

// Difference describes how the live table differs from the copy.
type Difference struct {
	// Key lists the columns that identify a row. Without a key, a changed row counts as missing and as only live.
	Key         []string `json:"key,omitempty"`
	Missing     int64    `json:"missing"`
	Changed     int64    `json:"changed"`
	OnlyLive    int64    `json:"only_live"`
	MissingKeys []string `json:"missing_keys,omitempty"`
	ChangedKeys []string `json:"changed_keys,omitempty"`
	// Columns describes the columns that were added, dropped or changed in the live table.
	Columns []string `json:"column_changes,omitempty"`
	// KeysReused is true if the live table's AUTO_INCREMENT counter went back, so that changed rows may be new ones.
	KeysReused bool `json:"keys_reused,omitempty"`
	// InsertTriggers names the live table's triggers that would run for the missing rows.
	InsertTriggers []string `json:"insert_triggers,omitempty"`
	// Insert and Update put back the missing and the changed rows. Each is empty if there are no such rows.
	Insert string `json:"insert_sql,omitempty"`
	Update string `json:"update_sql,omitempty"`
}

// pair is a copy, with the alias c, and the live table, with the alias l.
type pair struct {
	copied  Name
	live    *Table
	columns []column // those of the copy that both tables store
	key     []column
}

func (t *Table) find(name string) (column, bool) {
	i := slices.IndexFunc(t.columns, func(c column) bool { return strings.EqualFold(c.name, name) })
	if i < 0 {
		return column{}, false
	}
	return t.columns[i], true
}

// columnChanges describes how the columns of live differ from those of old.
func columnChanges(old, live *Table) (changes []string) {
	for _, c := range old.columns {
		switch now, ok := live.find(c.name); {
		case !ok:
			changes = append(changes, quote(c.name)+" is no longer in the live table, and is not put back")
		case now.fullType != c.fullType || now.charset != c.charset:
			changes = append(changes, fmt.Sprintf("%s changed from %s to %s", quote(c.name),
				strings.TrimSpace(c.fullType+" "+c.charset), strings.TrimSpace(now.fullType+" "+now.charset)))
		}
	}
	for _, c := range live.columns {
		if _, ok := old.find(c.name); !ok && c.required {
			changes = append(changes, quote(c.name)+" is new, and has no default")
		} else if !ok {
			changes = append(changes, quote(c.name)+" is new, and gets its default in the rows that are put back")
		}
	}
	return changes
}

// newPair finds what the live table has in common with a copy that has the definition old.
func newPair(old *Table, copied Name, live *Table) (pair, error) {
	p := pair{copied: copied, live: live}
	for _, c := range old.stored() {
		if now, ok := live.find(c.name); ok && !now.generated {
			p.columns = append(p.columns, c)
		}
	}
	for _, name := range old.key {
		if _, ok := live.find(name); !ok {
			return p, fmt.Errorf("the live table lacks the key column %s", quote(name))
		}
		c, _ := old.find(name)
		p.key = append(p.key, c)
	}
	if len(p.columns) == 0 {
		return p, fmt.Errorf("%s and %s have no column in common", copied, live.Name)
	}
	return p, nil
}

// Compare compares the live table with a copy that has the definition old. It locks no rows.
func (s *Session) Compare(ctx context.Context, old *Table, copied Name, live *Table) (Difference, error) {
	d := Difference{Key: old.key, Columns: columnChanges(old, live)}
	p, err := newPair(old, copied, live)
	switch {
	case err != nil:
	case len(p.key) == 0:
		err = s.compareWhole(ctx, p, &d)
	default:
		err = s.compareByKey(ctx, p, &d)
		d.KeysReused = d.Changed > 0 && live.counter() > 0 && live.counter() < old.counter()
	}
	for _, g := range live.triggers {
		if g.event == "INSERT" && d.Missing > 0 {
			d.InsertTriggers = append(d.InsertTriggers, g.name)
		}
	}
	return d, err
}

var autoIncrement = regexp.MustCompile(`\n\) [^\n]*? AUTO_INCREMENT=(\d+)`)

// counter returns the next AUTO_INCREMENT value, or 0 if none has been used.
func (t *Table) counter() (n uint64) {
	if m := autoIncrement.FindStringSubmatch(t.body); m != nil {
		n, _ = strconv.ParseUint(m[1], 10, 64) // only digits match
	}
	return n
}

// bytesOf returns an expression with the exact value of a column in the table with the given alias, in a form
// that is the same for both tables.
func (p pair) bytesOf(alias string, c column) string {
	v := alias + "." + quote(c.name)
	switch now, _ := p.live.find(c.name); {
	case c.isJSON() && now.isJSON():
		v = reparsed(v)
	case c.kind == "float":
		v += " + 0e0"
	case c.charset != now.charset:
		v = "CONVERT(" + v + " USING utf8mb4)"
	}
	return "CAST(" + v + " AS BINARY)"
}

// equal returns the condition that a column has the same value in the rows with the aliases x and y. Strings are
// compared byte by byte, because a collation may ignore case and trailing spaces.
func (p pair) equal(c column, x, y string) string {
	now, _ := p.live.find(c.name)
	hasSignedZero := (c.kind == "float" || c.kind == "double") && now.fullType == c.fullType
	if hasSignedZero { // ATAN2 tells 0 from -0
		a, b := x+"."+quote(c.name), y+"."+quote(c.name)
		return fmt.Sprintf("(%s <=> %s AND ATAN2(%[1]s, -1) <=> ATAN2(%[2]s, -1))", a, b)
	}
	if c.charset != "" || c.isJSON() {
		return p.bytesOf(x, c) + " <=> " + p.bytesOf(y, c)
	}
	return x + "." + quote(c.name) + " <=> " + y + "." + quote(c.name)
}

func (p pair) allEqual(x, y string) string {
	return joined(p.columns, " AND ", func(c column) string { return p.equal(c, x, y) })
}

// sameKey returns the condition that the live row x has the key of y, by the live table's collations.
func (p pair) sameKey(x, y string) string {
	return joined(p.key, " AND ", func(c column) string {
		v := y + "." + quote(c.name)
		if now, _ := p.live.find(c.name); now.collation != c.collation && now.collation != "" {
			v = "CONVERT(" + v + " USING " + now.charset + ") COLLATE " + now.collation
		}
		return x + "." + quote(c.name) + " = " + v
	})
}

// isNull returns the condition that the column is NULL, as after an outer join without a match.
func (c column) isNull(alias string) string {
	if c.kind == "date" || c.kind == "datetime" { // IS NULL also matches the zero date of a NOT NULL column
		return "CONCAT(" + alias + "." + quote(c.name) + ") IS NULL"
	}
	return alias + "." + quote(c.name) + " IS NULL"
}

// shown returns an expression with a readable value of a key column.
func (c column) shown(alias string) string {
	v := alias + "." + quote(c.name)
	if c.isBinary() || c.kind == "bit" || c.charset == "binary" {
		return "CONCAT('0x', HEX(" + v + "))"
	}
	return v
}

// counts reads one row of numbers.
func (s *Session) counts(ctx context.Context, query string, into ...*int64) error {
	rows, err := s.text(ctx, query)
	if err != nil {
		return err
	}
	for i, n := range into {
		*n, _ = strconv.ParseInt(rows[0][i], 10, 64) // the sum of no rows is NULL
	}
	return nil
}

func (s *Session) compareByKey(ctx context.Context, p pair, d *Difference) error {
	live := p.live.SQL()
	join := live + " l ON " + p.sameKey("l", "c")
	from := " FROM " + p.copied.SQL() + " c LEFT JOIN " + join
	missing := p.key[0].isNull("l")
	differs := "NOT (" + p.allEqual("l", "c") + ")"
	changed := "NOT (" + missing + ") AND " + differs
	err := s.counts(ctx, fmt.Sprintf("SELECT SUM(%s), SUM(%s), (SELECT COUNT(*) FROM %s) - IFNULL(SUM(NOT (%[1]s)), 0)%[4]s", missing, changed, live, from),
		&d.Missing, &d.Changed, &d.OnlyLive)
	shown := joined(p.key, ", ", func(c column) string { return c.shown("c") })
	sample := func(where string) (keys []string) {
		if err != nil {
			return nil
		}
		var rows [][]string
		rows, err = s.text(ctx, fmt.Sprintf("SELECT %s%s WHERE %s ORDER BY %s LIMIT %d", shown, from, where, names(p.key, "c."), sampleKeys))
		return mapped(rows, func(r []string) string { return "(" + strings.Join(r, ", ") + ")" })
	}
	if d.Missing > 0 {
		d.MissingKeys = sample(missing)
		d.Insert = p.insert() + "\n " + from + "\n  WHERE " + missing + "\n  ORDER BY " + names(p.key, "c.")
	}
	if d.Changed > 0 {
		d.ChangedKeys = sample(changed)
		set := joined(p.columns, ", ", func(c column) string { return "l." + quote(c.name) + " = c." + quote(c.name) })
		d.Update = "UPDATE " + p.copied.SQL() + " c JOIN " + join + "\n  SET " + set + "\n  WHERE " + differs
	}
	return err
}

func (p pair) insert() string {
	return "INSERT INTO " + p.live.SQL() + " (" + names(p.columns, "") + ")\n  SELECT " + names(p.columns, "c.")
}

// digest returns an expression with a hash of a whole row.
func (p pair) digest(alias string) string {
	return "SHA2(CONCAT(" + joined(p.columns, ", ", func(c column) string { return "IFNULL(SHA2(" + p.bytesOf(alias, c) + ", 256), '-')" }) + "), 256)"
}

var integerType = regexp.MustCompile(`^(tiny|small|medium|big)?int(\(\d+\))?( unsigned)?$`)

// sameText reports whether a value has the same text in both columns. For example, 1.50 becomes 1.5000 in a wider DECIMAL.
func sameText(a, b column) bool {
	return a.fullType == b.fullType || a.charset != "" && b.charset != "" && (a.kind == "char" || b.kind != "char") ||
		integerType.MatchString(a.fullType) && integerType.MatchString(b.fullType)
}

// checkDigests fails if equal rows would have different digests in the two tables.
func (p pair) checkDigests() error {
	for _, c := range p.columns {
		if now, _ := p.live.find(c.name); !sameText(c, now) { // every row would count as missing, and be inserted again
			return fmt.Errorf("the table has no key, and %s changed from %s to %s", quote(c.name), c.fullType, now.fullType)
		}
	}
	return nil
}

// tally returns a derived table with the alias l that counts the identical rows of a table.
func (p pair) tally(table string) string {
	return "(SELECT " + p.digest("l") + " AS ha_digest, COUNT(*) AS ha_count FROM " + table + " l GROUP BY 1) l"
}

// compareWhole compares tables without a key. A row that the copy has three times and the live table once is missing twice.
func (s *Session) compareWhole(ctx context.Context, p pair, d *Difference) error {
	if err := p.checkDigests(); err != nil {
		return err
	}
	from := fmt.Sprintf(" FROM (SELECT %s, %s AS ha_row, ROW_NUMBER() OVER (PARTITION BY %[2]s) AS ha_n FROM %[3]s c) c\n"+
		"  LEFT JOIN %[4]s ON l.ha_digest = c.ha_row",
		names(p.columns, "c."), p.digest("c"), p.copied.SQL(), p.tally(p.live.SQL()))
	const missing = "c.ha_n > IFNULL(l.ha_count, 0)"
	err := s.counts(ctx, fmt.Sprintf("SELECT SUM(%s), (SELECT COUNT(*) FROM %s) - IFNULL(SUM(NOT (%[1]s)), 0)%[3]s", missing, p.live.SQL(), from),
		&d.Missing, &d.OnlyLive)
	if d.Missing > 0 {
		d.Insert = p.insert() + "\n " + from + "\n  WHERE " + missing
	}
	return err
}
