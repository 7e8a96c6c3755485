package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"ha/backup"
	"ha/backup/objects"
	"ha/backup/pack"
	"ha/backup/s3"
	"ha/backup/s3/s3test"
	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/xtra"
)

// Whichever process is killed at whichever step of a backup, an upload, a deletion or a restore, every
// encrypted backup that is listed as whole can be restored. Damage is named, and leaves nothing half restored.
//
//ha:run mysql=long suite=backup-guide
//ha:run mariadb=long
func TestPackedBackupKilled(t *testing.T) {
	e := newE2E(t, "127.0.248.0")
	direct := s3test.Start(t, "127.0.246.2")
	e.load.Stop() // so that the rows of each backup are known
	if e.healthy().Primary != "n1" {
		e.ha("switchover", "--to", "n1")
	}
	e.exec("n1", "CREATE TABLE app.steps (n INT AUTO_INCREMENT PRIMARY KEY)", "CREATE TABLE app.noise (id INT PRIMARY KEY, a VARBINARY(4096))")
	key, public := e.backupKey()
	g := newGate(t, direct.Endpoint)
	// bucket returns a backupSite in the bucket. The test reads it directly, and ha through the gate.
	bucket := func(e *e2e, prefix string) *backupSite {
		c := direct
		c.Place += prefix
		store, err := s3.Open(c)
		e.must(err)
		c.Endpoint = g.url
		return newBackupSite(e, store, g, key, public, bucketSettings(c))
	}
	t.Run("directory", func(t *testing.T) {
		dir := t.TempDir()
		s := newBackupSite(e.in(t), backup.Dir(dir), nil, key, public, fmt.Sprintf("to = %q\n", dir))
		s.killBackups()
		s.killUploads(bucket(s.e2e, "-copy"))
		s.killRestores()
		s.damage()
		s.killDeletions()
	})
	t.Run("bucket", func(t *testing.T) {
		s := bucket(e.in(t), "")
		s.killBackups()
		s.killRestores()
		s.damage()
		s.killDeletions()
	})
}

// killBackups leaves a chain of four backups.
func (s *backupSite) killBackups() {
	for _, phase := range []string{"copy", "prepare"} {
		s.backupUntil(phase, printed(phase)).kill()
		s.intact(0)
		s.noLeftover()
	}

	s.change()
	s.backupUntil("a stored part", func(*started) bool { return len(s.checkpointed()) > 0 }).kill()
	s.intact(0)
	stored := s.checkpointed()
	full := s.completes("--resume")
	sums := string(s.read(path.Join(full.Name, pack.SumsName)))
	for name, sum := range stored { // encrypting a part again would give it another checksum
		if !strings.Contains(sums, sum+"  "+name) {
			s.Errorf("%s was fetched again", name)
		}
	}
	s.Logf("%d of %d parts were stored before the kill", len(stored), full.Packed.Parts)

	s.change()
	s.backupUntil("compare", printed("compare")).kill()
	s.intact(1)
	s.completes("--resume")

	s.change()
	if s.gate != nil {
		s.gate.closeAt(1, http.MethodPut, xtra.ManifestFile)
		s.backupUntil("the manifest", func(*started) bool { return s.gate.isClosed() }).kill()
		s.gate.open()
	} else {
		s.backupUntil("the manifest", func(*started) bool {
			sums, _ := filepath.Glob(filepath.Join(s.store.String(), "*", pack.SumsName))
			return len(sums) == 3
		}).kill()
	}
	if all := s.intact(-1); len(all) == 3 && s.gate == nil { // nothing can hold the client back in a directory
		s.rows[all[2].Name] = s.steps
	} else {
		s.completes("--resume")
	}

	s.change()
	client := s.backupUntil("send", printed("send"))
	s.kill("n2", sandbox.KillAgent)
	s.start("n2")
	s.eventually(2*time.Minute, "the end of a backup whose donor was killed", func() (bool, string) { return client.ended(), client.output() })
	if client.cmd.ProcessState.Success() || !strings.Contains(client.output(), coded.CodeBackupFailed) {
		s.Errorf("after the donor's agent was killed: %s\n%s", client.cmd.ProcessState, client.output())
	}
	s.intact(3)
	s.noLeftover()
	s.fails(coded.CodeNoBackup, "", "backup", "--resume")

	s.backupUntil("send", printed("send")).kill()
	s.completes("--incremental", "--from", "n2") // a new backup replaces the donor's copy
	all := s.intact(4)
	for i, b := range all[1:] {
		if b.Base() != all[i].Name {
			s.Fatalf("%s builds on %q, not on %s", b.Name, b.Base(), all[i].Name)
		}
	}
}

// killUploads has an agent copy the chain to a bucket, and kills it before a part and before each manifest.
func (s *backupSite) killUploads(to *backupSite) {
	file := filepath.Join(s.NodeDir("n3"), "ha.toml")
	usual, err := os.ReadFile(file)
	s.must(err)
	s.kill("n3", sandbox.KillAgent)
	s.must(os.WriteFile(file, fmt.Appendf(slices.Clone(usual), "\n%sto = %q\nschedule = \"@every 24h\"\nverify = \"never\"\n", to.settings, s.store), 0o600))
	for _, step := range []struct {
		n      int
		object string
		whole  int
	}{{3, "part-", 0}, {1, xtra.ManifestFile, 0}, {2, xtra.ManifestFile, 1}, {2, xtra.ManifestFile, 2}, {2, xtra.ManifestFile, 3}} {
		to.gate.closeAt(step.n, http.MethodPut, step.object)
		s.start("n3")
		s.eventually(time.Minute, "the upload of "+step.object, func() (bool, string) { return to.gate.isClosed(), "" })
		s.kill("n3", sandbox.KillAgent)
		to.gate.open()
		to.intact(step.whole)
	}
	s.start("n3")
	s.eventually(time.Minute, "the end of the upload", func() (bool, string) { return len(to.listed()) == 4, "" })
	s.must(os.WriteFile(file, usual, 0o600))
	s.kill("n3", sandbox.KillAgent)
	s.start("n3")
	to.rows = s.rows
	to.restores(to.intact(4)[3])
}

func (s *backupSite) killRestores() {
	all := s.listed()
	if out := s.succeeds("restore", "--identity", s.key, "--dry-run"); !strings.Contains(out, all[3].Name) || !strings.Contains(out, "4 backups") {
		s.Errorf("--dry-run:\n%s", out)
	}
	s.untouched()
	for _, step := range []struct{ file, throttle string }{{"*.restore/data/" + systemFile(s.T), "2MB"}, {"*.restore/mysqld.log", "1GB"}, {"*.pid.restore", "1GB"}} {
		r := s.background(s.Binary, "restore", "--config", s.config, "--identity", s.key, "--throttle", step.throttle)
		s.await(r, step.file, func(*started) bool {
			found, _ := filepath.Glob(filepath.Join(s.host, step.file))
			return len(found) > 0
		})
		r.kill()
		if _, err := os.Stat(filepath.Join(s.host, "data")); err == nil { // the kill came after the last step
			s.hasRows(all[3])
		}
	}
	s.restores(all[3])
	s.intact(4)
}

func (s *backupSite) damage() {
	all := s.listed()
	other, _ := s.backupKey()
	s.fails(coded.CodeBackupKey, "", "restore")
	s.fails(coded.CodeBackupKey, other, "restore", "--identity", other)
	s.fails(coded.CodeBackupKey, other, "backup", "verify", "--identity", other, all[3].Where)

	part := pack.PartName(all[2].Packed, 0)
	name := path.Join(all[2].Name, part)
	good := s.read(name)
	flipped := slices.Clone(good)
	flipped[len(flipped)/2] ^= 1
	for _, bad := range [][]byte{good[:len(good)/2], flipped} {
		s.must(objects.Write(s.Context(), s.store.Objects(), name, bad))
		s.fails(coded.CodeBadBackup, all[2].Name, "restore", "--identity", s.key)
		s.fails("is damaged", part, "backup", "verify", all[3].Where)
		s.fails("is damaged", part, "backup", "verify", "--identity", s.key, all[3].Where)
	}
	s.restores(all[1], "--fallback")
	s.must(objects.Write(s.Context(), s.store.Objects(), name, good))

	s.must(s.store.Remove(s.Context(), all[2].Name))
	s.fails(coded.CodeBadBackup, all[2].Name, "restore", "--identity", s.key)
	s.fails(coded.CodeBadBackup, all[2].Name, "restore", "--identity", s.key, all[3].Where)
	s.intact(2)
	s.restores(all[1], "--fallback")
	s.must(s.store.Remove(s.Context(), all[3].Name))
}

// killDeletions adds an increment and a full backup, and kills `ha backup delete` within each backup that it deletes.
func (s *backupSite) killDeletions() {
	s.change()
	s.completes("--incremental", "--from", "n2")
	s.succeeds("backup", "delete", "--keep", "1", s.store.String())
	old := s.intact(3) // the newest backup needs all the others
	s.change()
	kept := s.completes("--from", "n2")
	for _, b := range old {
		for i := 0; s.gate == nil && i < 3000; i++ { // more files make the deletion last long enough to interrupt it
			s.must(os.Link(filepath.Join(b.Where, pack.SumsName), filepath.Join(b.Where, strconv.Itoa(i))))
		}
	}
	for n, b := range slices.Backward(old) {
		reached := func(*started) bool { _, err := os.Stat(b.Where); return err != nil }
		if s.gate != nil {
			s.gate.closeAt(2+n, http.MethodDelete, b.Name)
			reached = func(*started) bool { return s.gate.isClosed() }
		}
		d := s.background(s.Binary, "backup", "delete", "--config", s.config, "--keep", "1", s.store.String())
		s.await(d, "the deletion of "+b.Name, reached)
		d.kill()
		if s.gate != nil {
			s.gate.open()
		}
		s.Logf("%d backups are left after the kill", len(s.intact(-1)))
	}
	s.succeeds("backup", "delete", "--keep", "1", s.store.String())
	s.intact(1)
	s.restores(kept)
}
