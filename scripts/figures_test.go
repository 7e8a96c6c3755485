package scripts

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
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
	// span returns the lowest and the highest of some numbers.
	span := func(found ...[]any) []any {
		t.Helper()
		var numbers []float64
		for _, text := range slices.Concat(found...) {
			number, err := strconv.ParseFloat(fmt.Sprint(text), 64)
			if err != nil {
				t.Fatal(err)
			}
			numbers = append(numbers, number)
		}
		return []any{slices.Min(numbers), slices.Max(numbers)}
	}
	// writes returns a server's ratios for two loads, in the column after so many others.
	writes := func(server string, skipped int) []any {
		t.Helper()
		cell := "¦…¦" + strings.Repeat("…¦", skipped) + ` ([\d.]+) \(`
		return find("¦ " + server + " ¦ `ha`, per second.*?`insert` " + cell + ".*?`sysbench` " + cell)
	}
	const toPeer, toXenon = 0, 1
	const mysql, median = `(MySQL \d+\.\d+)[.\d]*`, `median ([\d.]+ m?s)`
	for _, claim := range []struct {
		text    string
		figures []any
	}{
		{"mysqld is killed | %s%s | Writes pause for a median of %s |", find("mysqld is killed…¦…¦ " + mysql + "(…) ¦ " + median)},
		{"overloaded | MySQL 8.4, MariaDB 10.11 | %.1f to %.1f s |",
			span(find(`¦ MariaDB 10.11 ¦ 10 ms ¦…¦ (…) s ¦ ¦ MySQL 8.4 ¦ 1 ms ¦…¦ (…) s,…¦ ¦ MySQL 8.4 ¦ 10 ms ¦…¦ (…) s ¦`))},
		{"Planned switchover | %s%s | %s |", find("Planned switchover…¦…¦ " + mysql + "(…) ¦ " + median)},
		{"loses power | %s%s | %s,", find("loses power…¦…¦ " + mysql + "(…) ¦ " + median)},
		{"or %s just after", find("a power loss takes (…), because")},
		{"of %[2]s clients, with simulated %[1]s syncs", find(`sustained rates with (…) syncs and (\d+) clients`)},
		{"MariaDB 10.11 | %s and %s times the rate of Galera", writes("MariaDB 10.11", toPeer)},
		{"MySQL 8.4 | %s and %s times the rate of Group Replication", writes("MySQL 8.4", toPeer)},
		{"%.2f to %.2f times the rate of semi-sync", span(writes("MariaDB 10.11", toXenon), writes("MySQL 8.4", toXenon))},
		{"deadlocks | %s |", find("¦ on " + mysql + " ¦ router")},
		{" %[2]s errors in %[1]s switchovers", find(`errors in (\d+) switchovers ¦ (…) ¦`)},
		{" %[2]s in %[1]s crashes", find(`errors in (\d+) crashes ¦ (…), with`)},
		{"on %s, a killed mysqld", find("outages, here on " + mysql)},
		{"for %s with `ha`", find("¦ `ha` ¦ ([0-9.]+ m?s) ¦")},
		{" %s with Orchestrator", find(`¦ Orchestrator \(…¦ (…) ¦`)},
		{" %s with Group Replication", find("¦ Group Replication, tuned…¦ (…) ¦")},
		{"faster, in %s", find("¦ Group Replication as shipped ¦…¦…¦ (…) ¦")},
		{"against %s", find("¦ `ha` ¦ [0-9]…¦…¦ (…) ¦")},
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
