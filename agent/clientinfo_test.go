package agent

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ha/api/locate"
	"ha/config"
	"ha/internal/crypt"
)

// Commands find an agent that was started without a configuration file through the file that it writes.
func TestClientInfoFile(t *testing.T) {
	dir := t.TempDir()
	secret := filepath.Join(dir, "secret")
	if err := os.WriteFile(secret, []byte("0123456789abcdef0123\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	note := filepath.Join(dir, locate.NoteFile)
	c := config.Config{Listen: "192.0.2.1", DataDir: dir, RuntimeDir: dir, SecretFile: secret, MySQL: config.MySQL{Mysqld: "/bin/true", DataDir: "/data/mysql"}}
	_, public, err := crypt.NewIdentity()
	if err != nil {
		t.Fatal(err)
	}
	c.Backup.Recipients = crypt.Recipients{public, public}
	a, err := New(c, testLog(t), "test")
	if err != nil {
		t.Fatal(err)
	}
	if err := a.writeClientInfo(); err != nil {
		t.Fatal(err)
	}
	found, err := locate.Find(locate.Options{Config: note})
	if err != nil || found.Secret != "0123456789abcdef0123" || !slices.Equal(found.Addrs, []string{"192.0.2.1:8801"}) {
		t.Errorf("%+v, %v", found, err)
	}
	if read, err := config.Load(note); err != nil || read.MySQL.DataDir != "/data/mysql" || !slices.Equal(read.Backup.Recipients, c.Backup.Recipients) {
		t.Errorf("%+v, %v", read, err)
	}

	// A command that has opened the file reads it whole, although the agent restarts.
	opened, err := os.Open(note)
	if err != nil {
		t.Fatal(err)
	}
	defer opened.Close()
	a.cfg.Backup.Recipients = nil
	if err := a.writeClientInfo(); err != nil {
		t.Fatal(err)
	}
	if text, err := io.ReadAll(opened); err != nil || !strings.Contains(string(text), public) {
		t.Errorf("the file was overwritten in place: %s, %v", text, err)
	}

	a.cfg.Secret, a.cfg.SecretPath = "0123456789abcdef0123", "" // in a configuration file
	if err := a.writeClientInfo(); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(note); err == nil {
		t.Error("a secret that is in no file of its own was noted")
	}
}
