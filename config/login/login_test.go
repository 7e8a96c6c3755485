package login

import (
	"os"
	"path/filepath"
	"testing"
)

func TestRead(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	if l, err := Read(""); err != nil || l.User != "root" || l.Password != "" {
		t.Errorf("without a file: %+v, %v", l, err)
	}
	if _, err := Read(filepath.Join(home, "missing")); err == nil {
		t.Error("a missing file is accepted")
	}
	if err := os.WriteFile(filepath.Join(home, ".my.cnf"), []byte("[mysql]\npassword = 'a b'\n[mysqldump]\nuser = dump\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if l, err := Read(""); err != nil || l.User != "root" || l.Password != "a b" {
		t.Errorf("~/.my.cnf: %+v, %v", l, err)
	}
}
