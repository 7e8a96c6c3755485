package s3_test

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ha/backup"
	"ha/backup/objects"
	"ha/backup/s3"
	"ha/backup/s3/s3test"
	"ha/internal/coded"
	"ha/internal/history"
	"ha/mysqlctl/gtid"
	"ha/xtra"
)

const cluster = "1a2b"

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// writeBackup creates a backup with realistic file names and sizes.
func writeBackup(t *testing.T, dir string, at time.Time) (string, xtra.Manifest) {
	t.Helper()
	m := xtra.Manifest{Name: xtra.BackupName(at, cluster), Cluster: cluster, Began: at, Copied: at, Ended: at,
		Executed: gtid.MustParse("3e11fa47-71ca-11e1-9e33-c80aa9429562:1-7")}
	m.Dirs = []string{"#innodb_redo", "app", "empty"}
	path := filepath.Join(dir, m.Name)
	random := rand.NewChaCha8([32]byte{1})
	for _, d := range m.Dirs {
		must(t, os.MkdirAll(filepath.Join(path, xtra.BackupData, d), 0o750))
	}
	for _, f := range []xtra.File{{Path: "#innodb_redo/#ib_redo10", Size: 70_000}, {Path: "app/t@002d1.ibd", Size: 20 << 20}, {Path: "app/größe.ibd", Size: 0}, {Path: "ibdata1", Size: 5}} {
		text := make([]byte, f.Size)
		_, _ = random.Read(text)
		sum := sha256.Sum256(text)
		f.SHA256 = hex.EncodeToString(sum[:])
		must(t, os.WriteFile(filepath.Join(path, xtra.BackupData, f.Path), text, 0o600))
		m.Files, m.Bytes = append(m.Files, f), m.Bytes+f.Size
	}
	must(t, xtra.WriteManifest(path, m))
	return path, m
}

func retention(s *s3.Store) *backup.Retention {
	return &backup.Retention{Locations: backup.Locations{Stores: []backup.Store{s}, Running: history.Line{history.First(cluster)}}, Keep: time.Minute}
}

// states describes the state of each backup in a store.
func states(t *testing.T, s *s3.Store) string {
	t.Helper()
	all, err := s.Backups(t.Context())
	must(t, err)
	var out []string
	for _, b := range all {
		out = append(out, string(b.State))
	}
	return strings.Join(out, " ")
}

// Backups and logs are stored on a real server, and partial uploads never count as complete.
//
//ha:run mysql=long disk
func TestStore(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a server: not with -short")
	}
	c := s3test.Start(t, "127.0.142.1")
	s, err := s3.Open(c)
	must(t, err)
	dir := t.TempDir()
	path, m := writeBackup(t, dir, time.Now().UTC())

	t.Run("damaged on the way", func(t *testing.T) {
		name := filepath.Join(path, xtra.BackupData, "ibdata1")
		good, err := os.ReadFile(name)
		must(t, err)
		must(t, os.WriteFile(name, []byte("wrong"), 0o600))
		if err := s.Copy(t.Context(), path, 0); !errors.Is(err, xtra.ErrDiffers) {
			t.Errorf("%v", err)
		}
		if got := states(t, s); got != "partial" && got != "" {
			t.Errorf("the store has %q", got)
		}
		must(t, objects.Write(t.Context(), s.Objects(), m.Name+"/data/stray", nil)) // the other uploads may have been canceled
		must(t, s.Tidy(t.Context(), history.First(cluster), time.Now()))
		if got := states(t, s); got != "partial" {
			t.Errorf("a copy that may go on is removed: %q", got)
		}
		must(t, os.WriteFile(name, good, 0o600))
	})
	t.Run("interrupted", func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if err := s.Copy(ctx, path, 0); !errors.Is(err, context.Canceled) {
			t.Errorf("%v", err)
		}
		must(t, s.Copy(t.Context(), path, 0))
		if got := states(t, s); got != "whole" {
			t.Errorf("the store has %q", got)
		}
	})
	t.Run("restored", func(t *testing.T) {
		all, err := s.Backups(t.Context())
		must(t, err)
		if b := all[0]; b.Where != "s3://backups/mysql/"+m.Name || !b.Executed.Equal(m.Executed) || len(backup.Own(all, cluster)) != 1 {
			t.Errorf("%+v", b)
		}
		to := t.TempDir()
		var bytes int64
		must(t, backup.Source{Store: s.Objects(), Name: m.Name}.CopyTo(t.Context(), to, func(n int64) { bytes += n }))
		if bytes != m.Bytes {
			t.Errorf("%d bytes of %d came", bytes, m.Bytes)
		}
		_, err = backup.Source{Store: s.Objects(), Name: m.Name}.Verify(t.Context(), func(backup.Progress) {})
		must(t, err)
		must(t, os.Rename(to, filepath.Join(dir, "data")))
		text, err := os.ReadFile(filepath.Join(path, xtra.ManifestFile))
		must(t, err)
		must(t, os.WriteFile(filepath.Join(dir, xtra.ManifestFile), text, 0o600))
		if _, err := xtra.VerifyBackup(t.Context(), dir, nil); err != nil {
			t.Error(err)
		}
	})
	t.Run("kept", func(t *testing.T) {
		must(t, s.Mark(t.Context(), m.Name, backup.RestoreTest{At: time.Now(), Damage: "it does not open"}))
		if got := states(t, s); got != "broken" {
			t.Errorf("the store has %q", got)
		}
		must(t, s.Mark(t.Context(), m.Name, backup.RestoreTest{At: time.Now()}))
		later, _ := writeBackup(t, dir, time.Now().UTC().Add(time.Minute))
		must(t, s.Copy(t.Context(), later, 0))
		removed, _, err := retention(s).Prune(t.Context(), time.Now().Add(time.Hour))
		if err != nil || len(removed) != 1 || removed[0] != m.Name {
			t.Errorf("removed %v; %v", removed, err)
		}
		if got := states(t, s); got != "whole" {
			t.Errorf("the store has %q", got)
		}
	})
	t.Run("refused", func(t *testing.T) {
		other := c
		other.Place = "nowhere/mysql"
		s, err := s3.Open(other)
		must(t, err)
		var own *coded.Error
		if _, err := s.Backups(t.Context()); !errors.As(err, &own) || !strings.Contains(own.Hint, "create the bucket") {
			t.Errorf("%v", err)
		}
	})
}

// Credentials come from a file or the environment.
func TestCredentials(t *testing.T) {
	for _, name := range []string{"AWS_ACCESS_KEY_ID", "AWS_ACCESS_KEY", "AWS_SECRET_ACCESS_KEY", "AWS_SECRET_KEY", "MINIO_ROOT_USER", "MINIO_ACCESS_KEY", "AWS_SHARED_CREDENTIALS_FILE",
		"AWS_CONFIG_FILE", "AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_CREDENTIALS_FULL_URI"} {
		t.Setenv(name, "")
	}
	t.Setenv("HOME", t.TempDir())
	open := func(file string) (*s3.Store, error) {
		s, err := s3.Open(s3.Config{Place: "backups", Endpoint: "http://127.0.142.1:8333", CredentialsFile: file})
		must(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		cancel() // prevents any request
		_, err = s.Backups(ctx)
		return s, err
	}
	if _, err := open(""); coded.ExitCode(err) != coded.ExitUsage || !strings.Contains(err.Error(), "the environment has no credentials") {
		t.Errorf("%v", err)
	}
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	if s, err := open(""); !errors.Is(err, context.Canceled) || s.String() != "s3://backups" {
		t.Errorf("%v, %v", s, err)
	}
	file := filepath.Join(t.TempDir(), "none")
	s, err := open(file)
	if coded.ExitCode(err) != coded.ExitUsage || !strings.Contains(err.Error(), file) {
		t.Errorf("the environment is asked where a file is named: %v", err)
	}
	must(t, os.WriteFile(file, []byte("[default]\naws_access_key_id = key\naws_secret_access_key = secret\n"), 0o600))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := s.Backups(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("a file that has come since is not read: %v", err)
	}
}
