package optionfile

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestIncludesAreFollowed(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) string {
		t.Helper()
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	missing := filepath.Join(dir, "missing")
	myCnf := write("my.ini", "!includedir "+dir+"\n!include "+missing+"\n")
	included := write("a.cnf", "[mysqld]\npassword_history = 3 # a comment\n!include "+myCnf+"\n")
	if got, want := Paths(myCnf), []string{myCnf, dir, included, missing}; !slices.Equal(got, want) {
		t.Errorf("the paths are %v, want %v", got, want)
	}
	if got := Masked(myCnf); !slices.Equal(got, []string{"--password_history=3"}) {
		t.Errorf("the masked options are %v", got)
	}
	before := Digest(myCnf)
	write("ignored.txt", "[mysqld]\n")
	if Digest(myCnf) != before {
		t.Error("a file that mysqld does not read has changed the digest")
	}
	write("missing", "[mysqld]\n")
	if Digest(myCnf) == before {
		t.Error("a new included file has not changed the digest")
	}
}
