package doctor

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ha/config"
	"ha/internal/coded"
	"ha/mysqlctl"
)

// Each problem is reported with its code, and a healthy host has no findings.
func TestCheckHost(t *testing.T) {
	c := &config.Config{MySQL: config.MySQL{DataDir: "/data/mysql"}}
	for _, tt := range []struct {
		code  string
		files map[string]string
		check func(h *Host) []finding
	}{
		{"HA-MYSQL-UNIT", map[string]string{"etc/systemd/system/sockets.target.wants/mariadb.socket": ""}, (*Host).mysqlUnits},
		{"HA-MYSQL-UNIT", map[string]string{"etc/systemd/system/multi-user.target.wants/mysql.service": ""}, (*Host).mysqlUnits},
		{"", map[string]string{"etc/systemd/system/multi-user.target.wants/mysqld@replica1.service": ""}, (*Host).mysqlUnits},
		{"", map[string]string{"etc/systemd/system/multi-user.target.wants/mysqlrouter.service": ""}, (*Host).mysqlUnits},
		{"HA-OTHER-MANAGER", map[string]string{"proc/812/comm": "orchestrator\n"}, (*Host).otherManagers},
		{"", map[string]string{"proc/812/comm": "mysqld\n"}, (*Host).otherManagers},
		{"HA-APPARMOR", map[string]string{"sys/kernel/security/apparmor/profiles": "/usr/sbin/mysqld (enforce)\n"},
			(*Host).appArmor},
		{"", map[string]string{"sys/kernel/security/apparmor/profiles": "/usr/sbin/mysqld (enforce)\n", "etc/apparmor.d/local/usr.sbin.mysqld": "/data/mysql** rwk,\n"},
			(*Host).appArmor},
		{"HA-APPARMOR", map[string]string{"sys/kernel/security/apparmor/profiles": "/usr/sbin/mysqld (enforce)\n", "etc/apparmor.d/usr.sbin.mysqld": "/data/mysql/** rwk,\n"},
			(*Host).appArmor},
		{"", map[string]string{"sys/kernel/security/apparmor/profiles": "/usr/sbin/mysqld (complain)\n"},
			(*Host).appArmor},
	} {
		root := t.TempDir()
		for name, text := range tt.files {
			path := filepath.Join(root, name)
			if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
				t.Fatal(err)
			}
			mustWrite(t, path, text)
		}
		found := tt.check(&Host{Root: root, Config: c})
		if (tt.code == "") != (len(found) == 0) || len(found) > 0 && (found[0].code != tt.code || found[0].do == "") {
			t.Errorf("%v: %+v, want %q", tt.files, found, tt.code)
		}
	}
	h := &Host{Root: t.TempDir(), Config: c, Locked: func(string) (int, bool) { return 7, true }}
	if err := os.MkdirAll(h.path("proc/7"), 0o750); err != nil {
		t.Fatal(err)
	}
	for status, wanted := range map[string]int{"VmRSS:\t 4000000 kB\nVmSwap:\t 2000000 kB\n": 1, "VmRSS:\t 4000000 kB\nVmSwap:\t 9000 kB\n": 0} {
		mustWrite(t, h.path("proc/7/status"), status)
		if found := h.process(); len(found) != wanted || wanted > 0 && found[0].code != "HA-SWAPPED" {
			t.Errorf("%q: %+v", status, found)
		}
	}
	root := t.TempDir()
	if err := os.MkdirAll(filepath.Join(root, "proc/7"), 0o750); err != nil {
		t.Fatal(err)
	}
	mustWrite(t, filepath.Join(root, "proc/7/cgroup"), "0::/system.slice/mysql.service\n")
	if unit := (&Host{Root: root}).unitOf(7); unit != "mysql.service" {
		t.Errorf("started by %q", unit)
	}
}

func mustWrite(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// --fix lets mysqld use the siblings of its data directory and its socket, with links resolved.
func TestAppArmorFixed(t *testing.T) {
	root, bin := t.TempDir(), t.TempDir()
	for _, dir := range []string{"sys/kernel/security/apparmor", "etc/apparmor.d/local", "run"} {
		if err := os.MkdirAll(filepath.Join(root, dir), 0o750); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink(filepath.Join(root, "run"), filepath.Join(root, "varrun")); err != nil {
		t.Fatal(err)
	}
	parser := filepath.Join(bin, "apparmor_parser")
	mustWrite(t, parser, "#!/bin/sh\nexit 1\n")
	if err := os.Chmod(parser, 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	mustWrite(t, filepath.Join(root, "sys/kernel/security/apparmor/profiles"), "/usr/sbin/mysqld (enforce)\n")
	h := &Host{Root: root, Config: &config.Config{MySQL: config.MySQL{DataDir: "/data/mysql"}}, Mysqld: mysqlctl.Config{Socket: root + "/varrun/mysqld/s"}}
	if found := applyFixes(t.Context(), "n1", h.appArmor(), true); len(found) != 1 || found[0].Fixed != "" || found[0].NotFixed == "" {
		t.Errorf("the parser has refused it: %+v", found)
	}
	local := h.path("etc/apparmor.d/local/usr.sbin.mysqld")
	mustWrite(t, local, "# ours\n")
	mustWrite(t, parser, "#!/bin/sh\nexit 0\n")
	if found := applyFixes(t.Context(), "n1", h.appArmor(), true); len(found) != 1 || found[0].Fixed == "" {
		t.Errorf("%+v", found)
	}
	text, err := os.ReadFile(local)
	if err != nil || !strings.HasPrefix(string(text), "# ours\n") || !strings.Contains(string(text), "\n/data/mysql** rwk, "+root+"/run/mysqld/** rwk,") {
		t.Errorf("%q, %v", text, err)
	}
	if found := h.appArmor(); len(found) != 0 {
		t.Errorf("again: %+v", found)
	}
}

func TestMissingDiskIsNamed(t *testing.T) {
	h := &Host{Missing: func() error { return coded.Coded(coded.CodeNotMounted, "%s is empty", "/data") }}
	if found := h.missingDisk(); len(found) != 1 || found[0].text != "/data is empty" {
		t.Errorf("%+v", found)
	}
}
