package crypt

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ha/internal/coded"
)

func newKey(t *testing.T) (private, public string) {
	t.Helper()
	private, public, err := NewIdentity()
	if err != nil {
		t.Fatal(err)
	}
	return private, public
}

func keyFile(t *testing.T, text string) IdentityFile {
	t.Helper()
	path := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return IdentityFile(path)
}

func TestAnyRecipientDecrypts(t *testing.T) {
	first, firstPublic := newKey(t)
	second, secondPublic := newKey(t)
	other, otherPublic := newKey(t)
	to := Recipients{firstPublic, secondPublic}
	var sealed bytes.Buffer
	w, err := to.Encrypt(&sealed)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := io.WriteString(w, "customer names"); err != nil || w.Close() != nil {
		t.Fatal(err)
	}
	if strings.Contains(sealed.String(), "customer") {
		t.Fatal("the text is readable")
	}
	for name, c := range map[string]struct {
		file  IdentityFile
		opens bool
	}{
		"first":            {keyFile(t, first+"\n"), true},
		"among others":     {keyFile(t, "# old\n"+other+"\n\n"+second), true},
		"saved on Windows": {keyFile(t, "\ufeff# key\r\n "+first+" \r\n"), true},
		"wrong key":        {keyFile(t, other), false},
		"public key":       {keyFile(t, otherPublic), false},
		"cut key":          {keyFile(t, first[:40]), false},
		"empty":            {keyFile(t, ""), false},
		"missing":          {"/nonexistent/key", false},
		"not configured":   {"", false},
	} {
		r, err := c.file.Decrypt(bytes.NewReader(sealed.Bytes()), "the backup")
		checked := c.file.Opens(to, "the backup")
		if !c.opens {
			if coded.CodeOf(err) != coded.CodeBackupKey || coded.CodeOf(checked) != coded.CodeBackupKey || strings.Contains(err.Error(), first[20:40]) {
				t.Errorf("%s: Decrypt: %v; Opens: %v", name, err, checked)
			}
			continue
		}
		if err != nil || checked != nil {
			t.Fatalf("%s: Decrypt: %v; Opens: %v", name, err, checked)
		}
		if text, err := io.ReadAll(r); err != nil || string(text) != "customer names" {
			t.Errorf("%s: %q, %v", name, text, err)
		}
	}
}

func TestCheckRecipients(t *testing.T) {
	private, public := newKey(t)
	if err := (Recipients{public}).Check(); err != nil {
		t.Error(err)
	}
	for _, key := range []string{private, "", "age1", public[:30], public + "\n", "# " + public} {
		if err := (Recipients{public, key}).Check(); err == nil || strings.Contains(err.Error(), private) {
			t.Errorf("%q: %v", key, err)
		}
	}
}
