package scripts

import (
	"os"
	"strings"
	"testing"
)

// TestDocLinks checks the other direction: that every listed file exists.
func TestFileIndexIsComplete(t *testing.T) {
	sources := parseAll(t)
	index, err := os.ReadFile("docs/design/files.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range sources {
		if s.test() || isDriver(s.pkg()) || isTestHelper(s.pkg()) {
			continue
		}
		if !strings.Contains(string(index), "\n- `"+s.path+"`: ") {
			t.Errorf("docs/design/files.md has no line for %s", s.path)
		}
	}
}
