package apparmor

import (
	"os"
	"path/filepath"
	"testing"
)

func hostWith(t *testing.T, files map[string]string) string {
	root := t.TempDir()
	for name, text := range files {
		path := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return root
}

func TestMayWrite(t *testing.T) {
	p := Enforced(hostWith(t, map[string]string{
		"sys/kernel/security/apparmor/profiles": "man (enforce)\nmariadbd (enforce)\n",
		"etc/apparmor.d/mariadbd":               "profile mariadbd /usr/sbin/mariadbd {\n  /db/{a,b}/** rwk,\n  /read/** r,\n  # /old/** rw,\n}\n",
		"etc/apparmor.d/local/mariadbd":         "/one/* rw, /two** rwk, # ours\n",
	}))
	if p == nil {
		t.Fatal("no profile")
	}
	for path, want := range map[string]bool{
		"/db/a/x/y": true, "/db/a.new/x": false, "/read/x": false, "/old/x": false, "/one/x": true, "/one/x/y": false, "/two.new/x": true,
	} {
		if got := p.MayWrite(path); got != want {
			t.Errorf("%s: got %t", path, got)
		}
	}
}

func TestProfileThatOnlyComplains(t *testing.T) {
	root := hostWith(t, map[string]string{
		"sys/kernel/security/apparmor/profiles": "mariadbd (complain)\n",
		"etc/apparmor.d/mariadbd":               "profile mariadbd {\n}\n",
	})
	if p := Enforced(root); p != nil {
		t.Errorf("%s counts as enforced", p.File())
	}
}
