package commands

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Each command has a page, and man's formatter has nothing to complain about.
func TestManPages(t *testing.T) {
	app := newApp(io.Discard, io.Discard)
	pages := manPages(app)
	for _, c := range app.Commands {
		page, ok := pages["ha-"+c.Name+".1"]
		if ok == (c.Hidden || c.Action == nil && len(c.Subcommands) == 0) {
			t.Errorf("%s: has a page: %v", c.Name, ok)
		}
		for _, f := range c.Flags {
			if names, _, _ := describeFlag(f); ok && !strings.Contains(page, roff(names[0])) {
				t.Errorf("%s: %s is not mentioned", c.Name, names[0])
			}
		}
	}
	groff, err := exec.LookPath("groff")
	if err != nil {
		t.Skip("no groff here to read them")
	}
	dir := t.TempDir()
	for name, text := range pages {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	files, _ := filepath.Glob(dir + "/*.1")
	out, err := exec.CommandContext(t.Context(), groff, append([]string{"-man", "-ww", "-z", "-Tutf8"}, files...)...).CombinedOutput()
	if err != nil || len(out) > 0 {
		t.Errorf("%v: %s", err, out)
	}
}
