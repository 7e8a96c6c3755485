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
	// span returns the lowest and the highest ratio in the pattern's group.
	span := func(pattern string) []any {
		t.Helper()
		var ratios []float64
		for _, m := range regexp.MustCompile(`\| (\d+\.\d+) \(`).FindAllStringSubmatch(fmt.Sprint(find(pattern)...), -1) {
			ratio, _ := strconv.ParseFloat(m[1], 64)
			ratios = append(ratios, ratio)
		}
		if len(ratios) == 0 {
			t.Fatalf("benchmarks.md has no ratios in %q", pattern)
		}
		return []any{slices.Min(ratios), slices.Max(ratios)}
	}
	const mysql, median = `(MySQL \d+\.\d+)[.\d]*`, `median ([\d.]+ m?s)`
	for _, claim := range []struct {
		text    string
		figures []any
	}{
		{"mysqld is killed | %s%s | Writes pause for a median of %s |", find("mysqld is killed…¦…¦ " + mysql + "(…) ¦ " + median)},
		{"at full load | %[2]s | %[1]s |", find("at full load took (…) on " + mysql)},
		{"Planned switchover | %s%s | %s |", find("Planned switchover…¦…¦ " + mysql + "(…) ¦ " + median)},
		{"loses power | %s%s | %s,", find("loses power…¦…¦ " + mysql + "(…) ¦ " + median)},
		{"or %s just after", find("a power loss takes (…), because")},
		{"simulated %s syncs | %s, %s |", find("¦ (…) syncs ¦ clients ¦ " + mysql + "…¦…¦ (…),")},
		{"%.2f to %.2f times the rate of stock semi-sync", span("syncs ¦ clients (.*?)`bulk`")},
		{"deadlocks | %s |", find("¦ on " + mysql + " ¦ router")},
		{" %[2]s errors in %[1]s switchovers", find(`errors in (\d+) switchovers ¦ (…) ¦`)},
		{" %[2]s in %[1]s crashes", find(`errors in (\d+) crashes ¦ (…), with`)},
		{"on %s, a killed mysqld", find("outages, here on " + mysql)},
		{"for %s with `ha`", find("¦ `ha` ¦ ([0-9.]+ m?s) ¦")},
		{" %s with Orchestrator", find(`¦ Orchestrator \(…¦ (…) ¦`)},
		{" %s with Group Replication", find("¦ Group Replication, tuned…¦ (…) ¦")},
		{"faster, in %s", find("¦ Group Replication as shipped ¦…¦…¦ (…) ¦")},
		{"against %s", find("¦ `ha` ¦ [0-9]…¦…¦ (…) ¦")},
		{"%.2f to %.2f times its rate", span("`ha` to `group`(.*?)###")},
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
