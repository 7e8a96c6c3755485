// Package tables brings tables back from a restored server into the running cluster, under new names. It implements `ha
// undo`: it runs the steps, waits for replicas, and words the report with its warnings. Start
// at job.go. All SQL is in package tablecopy.
package tables

import (
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"ha/backup/tables/tablecopy"
	"ha/internal/coded"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/ownschema"
)

// maxName is the length limit of MySQL's names, in characters.
const maxName = 64

// Item is a table or a schema to restore, and the name of its copy.
type Item struct {
	From tablecopy.Name `json:"from"`
	To   tablecopy.Name `json:"to"`
}

const namePart = "(`(?:[^`]|``)+`|[^`.]+)"

var namePattern = regexp.MustCompile("^" + namePart + `(?:\.` + namePart + ")?$")

// parseName parses one name, or two with a dot between them. Each may be in backticks.
func parseName(flag, text string) (tablecopy.Name, error) {
	m := namePattern.FindStringSubmatch(text)
	if m == nil || !utf8.ValidString(text) {
		return tablecopy.Name{}, coded.Usage("--%s: %q is not a name", flag, text).WithHint("put a name that contains a dot in backticks: 'shop.`a.b`'")
	}
	parts := m[1:]
	for i, p := range parts {
		if strings.HasPrefix(p, "`") {
			p = strings.ReplaceAll(p[1:len(p)-1], "``", "`")
		}
		if utf8.RuneCountInString(p) > maxName || strings.HasSuffix(p, " ") {
			return tablecopy.Name{}, coded.Usage("--%s: MySQL does not allow the name %q", flag, p).
				WithHint("a name has at most %d characters and does not end with a space", maxName)
		}
		parts[i] = p
	}
	return tablecopy.Name{Schema: parts[0], Table: parts[1]}, nil
}

// defaultName appends the restore point to a name.
func defaultName(name string, until binlog.Until) string {
	suffix := "_restored"
	if name := until.Transaction(); name != "" {
		suffix = before(name)
	} else if !until.Time.IsZero() {
		suffix = "_before_" + until.Time.UTC().Format("20060102_150405")
	}
	return withSuffix(name, suffix)
}

// before returns the suffix for the state before a transaction.
func before(gtid string) string { return "_before_" + gtid[strings.LastIndexAny(gtid, ":-")+1:] }

// withSuffix appends to a name, which it shortens if necessary.
func withSuffix(name, suffix string) string {
	runes := []rune(name)
	return string(runes[:min(len(runes), maxName-len(suffix))]) + suffix
}

// Parse turns --table, --schema and --as into the items to restore. It returns usage errors.
func Parse(tables []string, schema, as string, until binlog.Until) ([]Item, error) {
	flag := "table"
	switch {
	case (len(tables) > 0) == (schema != ""):
		return nil, coded.Usage("give either --table or --schema").WithHint("for example: --table shop.orders, or --schema shop")
	case len(tables) > 1 && as != "":
		return nil, coded.Usage("--as names one copy, but there are %d tables", len(tables)).WithHint("omit --as, or restore one table at a time")
	case schema != "":
		flag, tables = "schema", []string{schema}
	}
	var items []Item
	for _, text := range tables {
		it, err := parseItem(flag, text, as, until)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(items, func(other Item) bool { return other.To == it.To }) {
			return nil, coded.Usage("--table: two copies would be called %s", it.To).WithHint("name each table once, or restore them one at a time with --as")
		}
		items = append(items, it)
	}
	return items, nil
}

func parseItem(flag, text, as string, until binlog.Until) (it Item, err error) {
	it.From, err = parseName(flag, text)
	if err != nil {
		return it, err
	}
	isTable := flag == "table"
	switch {
	case as != "":
		it.To, err = parseName("as", as)
		if err != nil {
			return it, err
		}
		if isTable && it.To.Table == "" {
			it.To = tablecopy.Name{Schema: it.From.Schema, Table: it.To.Schema}
		}
	case isTable:
		it.To = tablecopy.Name{Schema: it.From.Schema, Table: defaultName(it.From.Table, until)}
	default:
		it.To.Schema = defaultName(it.From.Schema, until)
	}
	switch {
	case isTable && it.From.Table == "":
		return it, coded.Usage("--table: %q has no schema", text).WithHint("write schema.table, like shop.orders")
	case !isTable && it.From.Table+it.To.Table != "":
		return it, coded.Usage("--schema and its --as take the name of a schema, not of a table").WithHint("use --table for a table")
	case it.From.IsSystem(), it.To.IsSystem(), !isTable && it.To.Schema == ownschema.Name:
		return it, coded.Usage("tables cannot be restored from or into a system schema").WithHint("to read such a table, use `ha restore --rescue`")
	}
	return it, nil
}
