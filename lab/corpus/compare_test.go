package main

import (
	"slices"
	"strings"
	"testing"
)

func TestDifferingAnswers(t *testing.T) {
	const direct = "EXPLAIN\nSELECT a FROM b;\nscan\nSELECT a FROM b;\na\n7\nDO 1;\n"
	for _, c := range []struct {
		name, old, changed string
		cutOff             bool
		want               []int
	}{
		{name: "another plan", old: "scan", changed: "index\nsort"},
		{name: "another value", old: "7", changed: "8", want: []int{2}},
		{name: "a lost row", old: "7\n", want: []int{2}},
		{name: "an early end", old: "DO 1;\n", want: []int{3}},
		{name: "closed", old: "7\nDO 1;\n", cutOff: true},
		{name: "closed after another value", old: "7", changed: "8", cutOff: true, want: []int{2}},
	} {
		got, _ := differingAnswers(exchanges(direct), exchanges(strings.Replace(direct, c.old, c.changed, 1)), c.cutOff)
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", c.name, got, c.want)
		}
	}
}

func TestOnlyStockDifferencesAreExcused(t *testing.T) {
	b := batch{
		tests:  []*test{{schema: "q001", direct: reference{Differs: []string{"q001.stock"}}}},
		result: result{Counts: map[string]int{}},
	}
	one, two := contents{Digest: "1"}, contents{Digest: "2"}
	b.compare("tables",
		snapshot{"q001.same": one, "q001.stock": one, "q001.changed": one, "q001.lost": one},
		snapshot{"q001.same": one, "q001.stock": two, "q001.changed": two, "q001.extra": one})
	if len(b.result.Failures) != 3 || len(b.result.Notes) != 1 {
		t.Errorf("failures %q, notes %q", b.result.Failures, b.result.Notes)
	}
}

func TestExtraGTIDIsFoundAtEqualPositions(t *testing.T) {
	logged := func(gtid, schema string) [][]string {
		return [][]string{{2: "Gtid", 5: "BEGIN GTID " + gtid}, {2: "Table_map", 5: "table_id: 9 (" + schema + ".a)"}}
	}
	primary := gtidsByTest(slices.Concat(logged("0-1-1", "q001"), logged("0-1-2", "q002")))
	replica := gtidsByTest(slices.Concat(logged("0-1-1", "q001"), logged("0-1-2", "q001"), logged("0-1-2", "q002")))
	if got := primary.differences(replica); !slices.Equal(got, []string{"GTIDs of q001"}) {
		t.Errorf("differences: %q", got)
	}
}
