package doctor

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ha/config"
	"ha/internal/coded"
	"ha/internal/crypt"
)

//ha:package mysql=test mariadb=long mysql-9=release disk

func TestBackupEncryption(t *testing.T) {
	root, shared := t.TempDir(), t.TempDir()
	if err := os.MkdirAll(filepath.Join(root, "proc/thread-self"), 0o750); err != nil {
		t.Fatal(err)
	}
	mustWrite(t, filepath.Join(root, "proc/thread-self/mountinfo"), "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n23 22 0:50 / "+shared+" rw - nfs4 files:/data rw\n")
	newKey := func(mode os.FileMode) (string, crypt.Recipients) {
		private, public, err := crypt.NewIdentity()
		name := filepath.Join(t.TempDir(), "key")
		mustWrite(t, name, private)
		if err != nil || os.Chmod(name, mode) != nil {
			t.Fatal("no key", err)
		}
		return name, crypt.Recipients{public}
	}
	key, to := newKey(0o600)
	readable, other := newKey(0o644)
	for name, tc := range map[string]struct {
		backup     config.Backup
		archive    string
		code, text string
	}{
		"a local disk":            {config.Backup{To: root}, root, "", ""},
		"a bucket":                {config.Backup{S3: "b/p"}, "", coded.CodeBackupClear, "s3://b/p"},
		"backups on NFS":          {config.Backup{To: shared}, root, coded.CodeBackupClear, shared},
		"logs on NFS":             {config.Backup{}, shared, coded.CodeBackupClear, shared},
		"no private key":          {config.Backup{S3: "b/p", Recipients: to}, shared, "", ""},
		"the right key":           {config.Backup{S3: "b/p", Recipients: to, IdentityFile: key}, "", "", ""},
		"the wrong key":           {config.Backup{Recipients: other, IdentityFile: key}, "", coded.CodeBackupKey, key},
		"a key that all can read": {config.Backup{Recipients: other, IdentityFile: readable}, "", coded.CodeBackupKeyOpen, readable},
	} {
		h := Host{Root: root, Config: &config.Config{Backup: tc.backup, Archive: config.Archive{Dir: tc.archive}}}
		found := h.backupEncryption()
		if tc.code == "" && len(found) > 0 || tc.code != "" && (len(found) != 1 || found[0].code != tc.code || !strings.Contains(found[0].text, tc.text)) {
			t.Errorf("%s: %+v", name, found)
		}
	}
}

func TestSharedBackupsInClear(t *testing.T) {
	h := &Host{Config: &config.Config{}}
	if found := h.sharedEncryption(); len(found) != 0 {
		t.Errorf("without settings: %v", found)
	}
	h.Shared = map[string]string{"s3": "bucket/mysql"}
	if found := h.sharedEncryption(); len(found) != 1 || found[0].code != coded.CodeBackupClear {
		t.Errorf("without recipients: %v", found)
	}
}
