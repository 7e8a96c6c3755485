package codes

import (
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "regenerate docs/reference/codes.md")

// The tables run from the line begin to the end of page.
const (
	page  = "../../../docs/reference/codes.md"
	begin = "<!-- The tables below are made from internal/coded/codes: go test ./internal/coded/codes -rewrite -->\n"
)

func TestOperationsPage(t *testing.T) {
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	above, _, found := strings.Cut(string(text), begin)
	if !found {
		t.Fatalf("%s has no line %q", page, begin)
	}
	want := above + begin + tables()
	if want == string(text) {
		return
	}
	if !*rewrite {
		t.Fatalf("%s is out of date: go test ./internal/coded/codes -rewrite", page)
	}
	if err := os.WriteFile(page, []byte(want), 0o644); err != nil {
		t.Fatal(err)
	}
}

// Every code that the product uses is explained exactly once, and no unused code is.
func TestAllCodesAreExplained(t *testing.T) {
	var known []string
	for _, g := range Groups {
		for _, c := range g.Codes {
			if slices.Contains(known, c.Word) {
				t.Errorf("%s is there twice", c.Word)
			}
			if c.Means == "" || strings.Contains(c.Means+c.Do, "|") {
				t.Errorf("%s: %q", c.Word, c.Means)
			}
			known = append(known, c.Word)
		}
	}
	defined := definedCodes(t)
	for name, code := range defined {
		if !slices.Contains(known, code) {
			t.Errorf("coded.%s is not explained in coded/codes", name)
		}
	}
	literal, constant := regexp.MustCompile(`"(HA-[A-Z0-9-]+)"`), regexp.MustCompile(`\bcoded\.(Code\w+)`)
	used := map[string]bool{}
	for _, dir := range []string{"agent", "backup", "commands", "gossip", "internal", "mysqlctl", "raftfsm", "vip", "xtra"} {
		err := filepath.WalkDir(filepath.Join("../../..", dir), func(path string, _ fs.DirEntry, err error) error {
			if path == filepath.Join("../../..", "internal/coded") { // it defines and explains the codes
				return fs.SkipDir
			}
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			text, err := os.ReadFile(path)
			for _, m := range constant.FindAllStringSubmatch(string(text), -1) {
				used[defined[m[1]]] = true
			}
			for _, m := range literal.FindAllStringSubmatch(string(text), -1) {
				used[m[1]] = true
				if dir != "mysqlctl" || !slices.Contains(known, m[1]) { // mysqlctl still has literals
					t.Errorf("%s: %s must be a constant of package coded", path, m[1])
				}
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, w := range known {
		if !used[w] {
			t.Errorf("%s is explained but not used", w)
		}
	}
}

// definedCodes returns the values of the constants in package coded by name.
func definedCodes(t *testing.T) map[string]string {
	t.Helper()
	text, err := os.ReadFile("../constants.go")
	if err != nil {
		t.Fatal(err)
	}
	defined := map[string]string{}
	for _, m := range regexp.MustCompile(`(Code\w+) += "(HA-[A-Z0-9-]+)"`).FindAllStringSubmatch(string(text), -1) {
		if !strings.EqualFold(m[1], "Code"+strings.ReplaceAll(m[2][len("HA-"):], "-", "")) {
			t.Errorf("coded.%s is not named after its value %s", m[1], m[2])
		}
		defined[m[1]] = m[2]
	}
	return defined
}

// tables returns all codes as Markdown tables.
func tables() string {
	var b strings.Builder
	for _, g := range Groups {
		fmt.Fprintf(&b, "\n### %s\n\n| code | what it means | what to do |\n|---|---|---|\n", g.Title)
		for _, c := range g.Codes {
			fmt.Fprintf(&b, "| `%s` | %s | %s |\n", c.Word, c.Means, c.Do)
		}
	}
	return b.String()
}
