package commands

import (
	"strings"
	"testing"

	"ha/backup/search"
	"ha/mysqlctl/binlog/summary"
)

func TestSearchEndsWithRestoreCommand(t *testing.T) {
	f, err := search.Query{Limit: 1}.Filter()
	if err != nil {
		t.Fatal(err)
	}
	for want, changes := range map[string][]summary.Change{
		"--table a.b --table 'a.`c.d`'": {{Kind: summary.Drop, Schema: "a", Table: "b"}, {Kind: summary.Drop, Schema: "a", Table: "c.d"}},
		"--schema a":                    {{Kind: summary.Drop, Schema: "a"}},
		"--table a.old":                 {{Kind: summary.Rename, Schema: "a", Table: "old"}, {Kind: summary.Rename, Schema: "a", Table: "new", NewName: true}},
	} {
		later := summary.Transaction{GTID: "u:8", Changes: []summary.Change{{Kind: summary.Create, Schema: "a", Table: "x"}}}
		insert := summary.Transaction{GTID: "u:9", Changes: []summary.Change{{Kind: summary.Insert, Schema: "a", Table: "b", Rows: 1}}}
		text := renderSearch(search.Result{Transactions: []summary.Transaction{{GTID: "u:7", Changes: changes}, later, insert}}, f, "")
		if !strings.HasSuffix(text, "ha undo "+want+" --until u:7\n") {
			t.Errorf("want %s, got:\n%s", want, text)
		}
	}
}
