package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const sampleTests = `package a

import (
	"flag"
	"os"
	"testing"
)

var word = flag.String("word", "", "")

func TestGood(t *testing.T)  { t.Log("noise") }
func TestSkips(t *testing.T) { t.Skip() }
func TestBad(t *testing.T)   { t.Run("part", func(t *testing.T) { t.Error("the cause") }) }
func TestExits(t *testing.T) { os.Exit(3) }

func TestArguments(t *testing.T) {
	if _, err := os.Stat("a_test.go"); err != nil || *word != "w" || os.Getenv("SOME") != "v" {
		t.Error(err, *word)
	}
}
`

func TestRun(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{
		"go.mod":        "module sample\n",
		"a/a_test.go":   sampleTests,
		"b/a/a_test.go": "package a\nimport \"testing\"\nfunc TestNamesake(*testing.T) {}\n",
	} {
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct{ jobs, wantErr, wantOutput string }{
		{"./a TestGood TestSkips\n./b/a TestNamesake", "", "2 passed, 0 failed, 1 skipped"},
		{"SOME=v ./a each !TestBad !TestEx.* -word=w", "", "2 passed, 0 failed, 1 skipped"},
		{"./a TestGood TestBad", "some tests failed", "the cause"},
		{"./a each TestExits TestGood", "some tests failed", "1 passed, 1 failed, 0 skipped"},
		{"./a TestGood TestRenamed", "has no test TestRenamed", ""},
		{"./gone", "has no tests", ""},
	} {
		var out strings.Builder
		results := filepath.Join(t.TempDir(), "results")
		err := run(t.Context(), strings.NewReader(c.jobs), &out, 2, false, results)
		if (err == nil) != (c.wantErr == "") || err != nil && !strings.Contains(err.Error(), c.wantErr) {
			t.Errorf("%q: error %v, want %q", c.jobs, err, c.wantErr)
		}
		if c.wantOutput == "" {
			continue
		}
		if err := printSummary(&out, results); err != nil || !strings.Contains(out.String(), c.wantOutput) || strings.Contains(out.String(), "noise") {
			t.Errorf("%q: want %q and no output of a passed test, got %v:\n%s", c.jobs, c.wantOutput, err, &out)
		}
	}
}
