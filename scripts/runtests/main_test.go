package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

const sampleTests = `package a

import (
	"flag"
	"os"
	"testing"
	"time"
)

var word = flag.String("word", "", "")

func TestGood(t *testing.T) { _, err := os.Stat("../absent.md"); t.Log("noise", Answer, err) }

//ha:run none=ci mysql=ci -word=w SOME=v
func TestArguments(t *testing.T) {
	if _, err := os.Stat("../guide.md"); err != nil || *word != "w" || os.Getenv("SOME") != "v" {
		t.Error(err, *word)
	}
	if os.Getenv("HA_MYSQLD") == "" {
		t.Skip("it needs a server")
	}
}

//ha:run none=manual suite=skips
func TestSkips(t *testing.T) { t.Skip("never") }

//ha:run none=manual suite=bad
func TestBad(t *testing.T) {
	t.Run("part", func(t *testing.T) { t.Error("the cause\nand more") })
	t.Error("a consequence\nand more")
	t.Log("db1:\nits log")
}

//ha:run none=manual suite=exits
func TestExits(t *testing.T) { os.Exit(3) }

//ha:run none=manual suite=exits
func TestAfterTheExit(t *testing.T) {}

//ha:run none=manual suite=skips
func TestAllPartsSkip(t *testing.T) { t.Run("part", func(t *testing.T) { t.Skip("never") }) }

//ha:run none=manual suite=skips
//ha:run none=manual suite=skips LARGE=1
func TestLargeSkips(t *testing.T) {
	if os.Getenv("LARGE") != "" {
		t.Skip("never")
	}
}

//ha:run none=long alone
func TestSlow(t *testing.T) {
	if os.Getenv("SLOW") != "" {
		time.Sleep(time.Hour)
	}
}
`

// sample is a module in the current directory.
type sample struct {
	*testing.T
	options
}

func newSample(t *testing.T) *sample {
	t.Chdir(t.TempDir())
	s := &sample{t, options{results: filepath.Join(t.TempDir(), "results")}}
	s.write("go.mod", "module sample\n")
	s.write(".gitignore", ".cache\n")
	s.write("CHANGELOG.md", "")
	s.write("guide.md", "")
	s.write("a/a.go", "package a\nconst Answer = 1\n")
	s.write("a/a_test.go", sampleTests)
	s.write("b/a/a_test.go", "package a\nimport \"testing\"\n//ha:package none=ci\n\nfunc TestNamesake(*testing.T) {}\n")
	server := filepath.Join(t.TempDir(), "mysqld")
	err := errors.Join(os.WriteFile(server, []byte("#!/bin/sh\necho \"$0 Ver 8.4.$PATCH\"\n"), 0o700), exec.CommandContext(t.Context(), "git", "init", "-q").Run())
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("HA_MYSQLD", server)
	t.Setenv("HA_DEPS_DIR", t.TempDir())
	return s
}

func (s *sample) write(name, text string) {
	if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(text), 0o600)); err != nil {
		s.Fatal(err)
	}
}

// expect runs steps, and checks what they print and whether the last one succeeds.
func (s *sample) expect(steps string, succeeds bool, texts ...string) {
	s.Helper()
	var out strings.Builder
	var err error
	for step := range strings.FieldsSeq(steps) {
		err = s.do(s.Context(), step, &out)
	}
	lacks := slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(out.String(), text) })
	if (err == nil) != succeeds || lacks || strings.Contains(out.String(), "noise") {
		s.Errorf("want %q, and no output of a passed test; got %v:\n%s", texts, err, &out)
	}
}

func TestSelectionsAndVerdicts(t *testing.T) {
	s := newSample(t)
	for _, c := range []struct {
		selection
		succeeds bool
		want     []string
	}{
		{selection{}, true, []string{"1 passed, 0 failed, 0 skipped"}},
		{selection{tier: tierCI}, true, []string{"3 passed, 0 failed, 1 skipped", "it needs a server (such as TestArguments)"}},
		{selection{tier: tierCI, server: "mysql"}, true, []string{"1 passed, 0 failed, 0 skipped"}},
		{selection{tier: tierCI, packages: []string{"./b/..."}}, true, []string{"TestNamesake", "1 passed"}},
		{selection{suite: "bad"}, false, []string{"FAILED: ./a TestBad none: a_test.go:29: the cause | and more\n", "0 passed, 1 failed"}},
		{selection{suite: "exits"}, false, []string{"exit status 3", "MISSING: ./a none: TestAfterTheExit", "0 passed, 1 failed"}},
		{selection{suite: "renamed"}, false, nil},
		{selection{packages: []string{"./a/", "./misspelt"}}, false, nil},
	} {
		s.selection, s.results = c.selection, filepath.Join(t.TempDir(), "results")
		s.expect("run report", c.succeeds, c.want...)
	}
}

func TestRecord(t *testing.T) {
	s := newSample(t)
	s.tier, s.resume = tierLong, true

	t.Setenv("SLOW", "1")
	s.expect("link", true)
	s.tier = tierCI
	s.expect("run", true)
	s.tier, s.until = tierLong, time.Now().Add(2*time.Second)
	s.expect("run report", false, "MISSING: ./a none: TestSlow", "1 runs are missing")
	t.Setenv("SLOW", "")
	s.until = time.Time{}
	s.expect("run report", true, "4 passed, 0 failed, 1 skipped")
	if results, _ := readResults(s.results); len(results) != 5 {
		t.Errorf("runs were repeated: %v", results)
	}

	elsewhere := filepath.Join(t.TempDir(), "clone")
	if err := os.CopyFS(elsewhere, os.DirFS(".")); err != nil {
		t.Fatal(err)
	}
	t.Chdir(elsewhere)
	s.write("CHANGELOG.md", "changed")
	s.expect("report", true)
	s.write("a/a_test.go", strings.Replace(sampleTests, `"noise"`, `"noise", 2`, 1))
	s.expect("report", false, "MISSING: ./a none: TestGood\n", "1 runs are missing")
	s.write("a/a_test.go", sampleTests)
	s.write("guide.md", "changed")
	s.expect("report", false, "TestArguments", "2 runs are missing")
	s.write("guide.md", "")
	s.write("absent.md", "")
	s.expect("report", false, "MISSING: ./a none: TestGood")
	if err := os.Remove("absent.md"); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATCH", "1")
	s.expect("report", false, "MISSING: ./a mysql", "2 runs are missing") // and the skip is no longer covered
	t.Setenv("PATCH", "")
	s.write("a/a.go", "package a\nconst Answer = 2\n")
	s.expect("report", false, "4 runs are missing", "1 passed")

	s.suite = "skips"
	s.expect("run report", false, "MISSING: ./a none: TestSkips TestAllPartsSkip\n", "MISSING: ./a none LARGE=1: TestLargeSkips")
}

func TestLabCodeAffectsOnlyTheTestsThatCanBuildIt(t *testing.T) {
	const tests = `package c
import ("testing"; _ "sample/lab/imported")
func TestPlain(*testing.T) {}
func TestNames(t *testing.T) { t.Log("sample/lab/tools/one") }
func TestNamesParent(t *testing.T) { t.Log("sample/lab/tools/" + t.Name()) }
func TestMake(t *testing.T) { t.Log("make") }
`
	files := map[string]string{
		"lab/c/c_test.go":       tests,
		"lab/c/run.sh":          "",
		"lab/imported/code.go":  "package imported\nconst program = \"sample/lab/helper\"\n",
		"lab/helper/main.go":    "package main\n",
		"lab/library/code.go":   "package library\n",
		"lab/tools/one/main.go": "package main\nimport _ \"sample/lab/library\"\n",
		"lab/tools/two/main.go": "package main\n",
		"lab/unrelated/main.go": "package main\n",
		"product/code.go":       "package product\n",
	}
	s := newSample(t)
	for name, text := range files {
		s.write(name, text)
	}
	s.packages, s.resume = []string{"./lab/c"}, true
	s.expect("run report", true, "4 passed")
	for name, missing := range map[string]string{
		"product/code.go":       "TestPlain TestNames TestNamesParent TestMake",
		"lab/c/run.sh":          "TestPlain TestNames TestNamesParent TestMake",
		"lab/imported/code.go":  "TestPlain TestNames TestNamesParent TestMake",
		"lab/helper/main.go":    "TestPlain TestNames TestNamesParent TestMake",
		"lab/library/code.go":   "TestNames TestNamesParent TestMake",
		"lab/tools/two/main.go": "TestNamesParent TestMake",
		"lab/unrelated/main.go": "TestMake",
	} {
		s.write(name, files[name]+"// changed\n")
		s.expect("report", false, "MISSING: ./lab/c none: "+missing+"\n")
		s.write(name, files[name])
	}
}

func TestPassBeforeACrashDoesNotHideWhatItRead(t *testing.T) {
	const tests = `package c
import ("os"; "testing")
func TestPage(t *testing.T) {
	if text, _ := os.ReadFile("../guide.md"); len(text) > 0 {
		t.Error("the page is wrong")
	}
}
func TestOther(t *testing.T) { %s }
`
	s := newSample(t)
	s.packages, s.resume = []string{"./c"}, true
	for _, c := range []struct{ bug, want string }{
		{`panic("bug")`, "MISSING: ./c none: TestPage\n"},
		{`os.Exit(1)`, "MISSING: ./c none: TestPage\n"},
		{`t.Fatal("no crash")`, "1 passed, 1 failed"},
	} {
		s.write("c/c_test.go", fmt.Sprintf(tests, c.bug))
		s.expect("run report", false, c.want)
	}
	s.write("c/c_test.go", fmt.Sprintf(tests, ""))
	s.write("guide.md", "changed")
	s.expect("run report", false, "the page is wrong")
}

func TestFailureIsNotRetriedAway(t *testing.T) {
	r := run{pkg: ".", test: "TestA", server: noServer}
	rec := &record{module: &module{tests: map[string]*testPackage{".": {}}}, compiled: map[string]string{".": "same"}}
	results := []result{r.result(failed, ""), r.result(passed, "")}
	rec.sign(job{r, r}, results, nil)
	if valid, _ := rec.review([]run{r}, results); len(valid) != 1 || valid[0].Verdict != failed {
		t.Errorf("%+v", valid)
	}
}

func TestSharesDifferAndCoverAll(t *testing.T) {
	var all []run
	for i := range 10 * shares {
		all = append(all, run{test: fmt.Sprint("Test", i), tier: tierLong})
	}
	seen := map[string]bool{}
	for commit := range 10 * shares {
		picked, _ := selection{share: fmt.Sprint(commit)}.pick(all)
		if len(picked) > len(all)/10 {
			t.Errorf("the share of commit %d has %d tests", commit, len(picked))
		}
		for _, r := range picked {
			seen[r.test] = true
		}
	}
	if len(seen) != len(all) {
		t.Errorf("only %d of %d tests were picked", len(seen), len(all))
	}
}

func TestRunsOfOneTestDoNotOverlap(t *testing.T) {
	queue := func(test, server string) string { return queueKey(job{{pkg: "./a", test: test, server: server}}) }
	if queue("TestA", "mysql") != queue("TestA", "mariadb") {
		t.Error("one test runs on two servers at once")
	}
	if queue("TestA", "mysql") == queue("TestB", "mysql") {
		t.Error("two tests wait for each other")
	}
}

func TestBadDeclarations(t *testing.T) {
	for _, line := range []string{"mysql", "mysql=often", "postgres=ci", "alone", "none=test lonely"} {
		if _, err := parseDeclaration(line); err == nil {
			t.Errorf("%q is accepted", line)
		}
	}
	t.Chdir(t.TempDir())
	for _, comment := range []string{"//ha:rnu mysql=ci", "// ha:run mysql=ci", "//ha:run\tmysql=ci", "//ha:run mysql=ci\n"} {
		(&sample{T: t}).write("a_test.go", "package a\n"+comment+"\nfunc TestA(t *testing.T) {}\n")
		if _, err := readPackage(".", []string{"a_test.go"}); err == nil {
			t.Errorf("%q is accepted", comment)
		}
	}
}
