package scripts

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Each figure in the README is the result that benchmarks.md has for the same question.
func TestReadmeFigures(t *testing.T) {
	readme, results := onOneLine(t, "../README.md"), onOneLine(t, "../docs/design/benchmarks.md")
	// find returns the groups of the only match. In a pattern, ¦ is the border of a table cell, and … is text within a cell.
	find := func(pattern string) []any {
		t.Helper()
		matches := regexp.MustCompile(strings.NewReplacer("¦", `\|`, "…", `[^|]*?`).Replace(pattern)).FindAllStringSubmatch(results, -1)
		if len(matches) != 1 {
			t.Fatalf("benchmarks.md has %d results that match %q, want 1", len(matches), pattern)
		}
		var groups []any
		for _, group := range matches[0][1:] {
			groups = append(groups, group)
		}
		return groups
	}
	// inBoth returns a cell of the row of each flavor. skipped is the number of cells between the row's name and that cell.
	inBoth := func(name string, skipped int) []any {
		t.Helper()
		cell := " ¦ " + name + " ¦" + strings.Repeat("…¦", skipped) + " (…)(?:, with…)? ¦"
		return slices.Concat(find("¦ MySQL 8.4"+cell), find("¦ MariaDB 10.11"+cell))
	}
	// writes returns the ratios of both flavors for two loads, in the column after so many others.
	writes := func(skipped int) []any {
		t.Helper()
		cell := "¦…¦" + strings.Repeat("…¦", skipped) + ` ([\d.]+) \(`
		rows := " ¦ `ha`, per second.*?`insert` " + cell + ".*?`sysbench` " + cell
		return slices.Concat(find("¦ MySQL 8.4"+rows), find("¦ MariaDB 10.11"+rows))
	}
	const toPeer, toXenon = 0, 1
	for _, claim := range []struct {
		text    string
		figures []any
	}{
		{"mysqld is killed | %s | %s |", inBoth("`ha`", 0)},
		{"host freezes | %s | %s |", inBoth("`ha`", 1)},
		{"Planned switchover | %s | %s |", inBoth("`ha`", 2)},
		{"overloaded | %s | %s |", inBoth("10 ms", 1)},
		{"of %[2]s clients, with simulated %[1]s syncs", find(`sustained rates with (…) syncs and (\d+) clients`)},
		{"| %s and %s times Group Replication | %s and %s times Galera", writes(toPeer)},
		{"do not sync | %s and %s times | %s and %s times", writes(toXenon)},
		{"Errors in %s switchovers", find(`errors in (\d+) switchovers`)},
		{"retry deadlocks | %s | %s |", inBoth("router", 0)},
		{"in %s crashes | %s | %s,", slices.Concat(find(`errors in (\d+) crashes`), inBoth("router", 2))},
		{" %s with Group Replication", find("¦ Group Replication, tuned ¦ (…) ¦")},
		{" %s with Galera", find("¦ Galera, tuned ¦ (…) ¦")},
		{" %s with Orchestrator", find(`¦ Orchestrator \(…¦ (…) ¦`)},
		{"Group Replication took %s", find("¦ Group Replication as shipped ¦…¦…¦ (…) ¦")},
		{"and Galera %s", find("¦ Galera as shipped ¦…¦…¦ (…) ¦")},
	} {
		want := fmt.Sprintf(claim.text, claim.figures...)
		if !strings.Contains(readme, want) {
			t.Errorf("according to benchmarks.md, the README should say %q", want)
		}
		readme = strings.Replace(readme, want, " ", 1)
	}
	for _, figure := range regexp.MustCompile(`\d[\d.,]* ?(%|([mµ]?s|times|[kMG]B|errors)\b)`).FindAllString(readme, -1) {
		t.Errorf("the README's figure %q matches no claim in this test", figure)
	}
}

// onOneLine returns a page with single spaces between its words.
func onOneLine(t *testing.T, page string) string {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Join(strings.Fields(string(text)), " ")
}
