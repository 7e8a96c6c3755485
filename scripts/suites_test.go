package scripts

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// testsIn returns the names of the tests in a package, which may be a pattern such as ./agent/...
// for a whole directory tree.
func testsIn(t *testing.T, pkg string) (names []string) {
	t.Helper()
	declaration := regexp.MustCompile(`(?m)^func (Test\w+)\(\w+ \*testing\.T\)`)
	root, recursive := strings.CutSuffix(pkg, "/...")
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && path != root && !recursive:
			return filepath.SkipDir
		case !strings.HasSuffix(path, "_test.go"):
			return nil
		}
		source, err := os.ReadFile(path)
		for _, match := range declaration.FindAllStringSubmatch(string(source), -1) {
			names = append(names, match[1])
		}
		return err
	})
	if err != nil || len(names) == 0 {
		t.Errorf("package %s has no tests (error: %v)", pkg, err)
	}
	return names
}

func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// go test passes when -run matches nothing, so a renamed test would silently drop out of its suite.
// Every package that the Makefile names exists, and every alternative of a -run pattern matches a test.
func TestMakefileSelectsTests(t *testing.T) {
	t.Chdir("..")
	makefile := readText(t, "Makefile") + readText(t, "lab/suites.mk") + readText(t, "lab/bench/benchmarks.mk")
	commands := regexp.MustCompile(`(?m)^\t.*go (test|run) (\./\S+)(.*)$`).FindAllStringSubmatch(makefile, -1)
	runFlag := regexp.MustCompile(` -run '?([^' /]+)`) // without the part for subtests
	group := regexp.MustCompile(`^(.*)\((.*)\)(.*)$`)
	patterns := 0
	for _, command := range commands {
		verb, pkg, flags := command[1], command[2], command[3]
		if verb == "run" {
			if files, _ := filepath.Glob(filepath.Join(pkg, "*.go")); len(files) == 0 {
				t.Errorf("Makefile: package %s does not exist", pkg)
			}
			continue
		}
		tests := testsIn(t, pkg)
		run := runFlag.FindStringSubmatch(flags)
		if run == nil {
			continue
		}
		patterns++
		prefix, names, suffix := "", strings.ReplaceAll(run[1], "$$", "$"), ""
		if parts := group.FindStringSubmatch(names); parts != nil {
			prefix, names, suffix = parts[1], parts[2], parts[3]
		}
		for name := range strings.SplitSeq(names, "|") {
			if pattern := regexp.MustCompile(prefix + name + suffix); !slices.ContainsFunc(tests, pattern.MatchString) {
				t.Errorf("Makefile: %s matches no test in %s", pattern, pkg)
			}
		}
	}
	if want := strings.Count(makefile, " -run "); patterns != want || want == 0 {
		t.Errorf("checked %d of the Makefile's %d -run patterns", patterns, want)
	}
}
