package host

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"ha/config"
	"ha/config/host/hosttest"
	"ha/internal/coded"
)

func notMounted(err error) bool {
	var e *coded.Error
	return errors.As(err, &e) && e.Code == coded.CodeNotMounted && strings.Contains(e.Hint, "mount ")
}

// An unmounted disk that was used before, or that /etc/fstab lists, is not treated as an empty directory.
// A mounted, empty disk is.
func TestMissingMount(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	disk, data := filepath.Join(dir, "a disk"), filepath.Join(dir, "a disk", "mysql")
	hosttest.OwnMounts(t, func() {
		check := func(when, path string, missing bool) {
			t.Helper()
			if err := CheckMounted(path); notMounted(err) != missing {
				t.Errorf("%s: %s: %v", when, path, err)
			}
		}
		mount := func(on string) {
			if err := os.MkdirAll(on, 0o755); err != nil {
				t.Error(err)
			}
			if err := unix.Mount("tmpfs", on, "tmpfs", 0, "size=1m"); err != nil {
				t.Error(err)
			}
		}
		RecordMount(data) // nothing is mounted
		check("before there was one", data, false)
		mount(disk)
		check("an empty disk", data, false)
		RecordMount(data)
		if err := unix.Unmount(disk, 0); err != nil {
			t.Error(err)
		}
		check("gone", data, true)
		check("gone", filepath.Join(data, "deeper"), true)
		check("gone, another directory", filepath.Join(dir, "other"), false)
		mount(disk)
		check("back", data, false)

		node := config.Config{DataDir: filepath.Join(disk, "ha"), Witness: true}
		if err := CheckMounts(&node); err != nil { // a new node may be created on an empty disk
			t.Error(err)
		}
		if err := unix.Unmount(disk, 0); err != nil {
			t.Error(err)
		}
		if err := CheckMounts(&node); !notMounted(err) {
			t.Errorf("a new node below its mount point: %v", err)
		}
		if err := NotMounted(&config.Config{SecretFile: filepath.Join(disk, "secret")}); !notMounted(err) {
			t.Errorf("a secret on it: %v", err)
		}
		if err := NotMounted(&config.Config{SecretFile: filepath.Join(dir, "none")}); err != nil {
			t.Errorf("a secret that is missing for another reason: %v", err)
		}

		fstabOf(t, "# <file system> <mount point>\nUUID=1 none swap sw 0 0\nUUID=2 "+filepath.Join(dir, "later")+" ext4 nofail 0 2\n")
		check("named in fstab", filepath.Join(dir, "later", "ha"), true)
		mount(filepath.Join(dir, "later"))
		check("named and mounted", filepath.Join(dir, "later", "ha"), false)
	})
}

// fstabOf mounts another /etc/fstab over the host's, in this test's mount namespace only.
func fstabOf(t *testing.T, text string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "fstab")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Error(err)
	}
	if err := unix.Mount(file, fstab, "", unix.MS_BIND, ""); err != nil {
		t.Errorf("%s: %v", fstab, err)
	}
}
