package scripts

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

var (
	step    = regexp.MustCompile("`([a-z0-9/_]+\\.go)`(?: ([A-Za-z]+))?")
	journey = regexp.MustCompile(`(?m)^\*\*.+\*\*`)
)

// Every step of the call paths in architecture.md exists, and no path enters a file more than twice.
func TestCallPaths(t *testing.T) {
	t.Chdir("..")
	text, err := os.ReadFile("docs/design/architecture.md")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(text), "## Call paths\n")
	section, _, _ := strings.Cut(rest, "\n## ")
	starts := journey.FindAllStringIndex(section, -1)
	if len(starts) != 5 {
		t.Fatalf("%d call paths", len(starts))
	}
	for i, at := range starts {
		end := len(section)
		if i+1 < len(starts) {
			end = starts[i+1][0]
		}
		title, seen := section[at[0]:at[1]], map[string]int{}
		for _, s := range step.FindAllStringSubmatch(strings.Join(strings.Fields(section[at[1]:end]), " "), -1) {
			source, err := os.ReadFile(s[1])
			if err != nil {
				t.Errorf("%s: %v", title, err)
				continue
			}
			if s[2] != "" && !regexp.MustCompile(`(?m)^func (\([^)]*\) )?`+s[2]+`\b`).Match(source) {
				t.Errorf("%s: %s has no function %s", title, s[1], s[2])
			}
			if seen[s[1]]++; seen[s[1]] > 2 {
				t.Errorf("%s: it enters %s %d times", title, s[1], seen[s[1]])
			}
		}
		if len(seen) < 4 {
			t.Errorf("%s: %v", title, seen)
		}
	}
}
