package xtra

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"ha/internal/fsutil"
	"ha/mysqlctl/gtid"
)

// A backup is a directory that holds the data files in the subdirectory BackupData, and a manifest, which
// is written last. While a backup is being created or removed, its name ends in ".partial".
const (
	ManifestFile = "manifest.json"
	BackupData   = "data"
	// PackedSums is a file that every packed backup has. Such a backup has no BackupData.
	PackedSums = "SHA256SUMS"
	Partial    = ".partial"
	// PartialName is the pattern of a backup's name while it is being made.
	PartialName = "backup-*" + Partial
)

// partialName matches the names of unfinished and half-removed backups. Other ".partial" names were not created by ha.
var partialName = regexp.MustCompile(`^(backup-\d+|\d{8}T\d{6}Z-.+)\.partial$`)

// These are the format versions of a manifest. Encrypted backups have their own version, so that an older
// ha, which cannot check encryption keys, refuses them but still reads unencrypted backups.
const (
	withoutSum     = 1
	manifestFormat = 2
	withKeys       = 3
	packed         = 4 // the data are in compressed parts, not in BackupData
	withProduct    = 5 // the data, plain or packed, are not MySQL's
)

// ErrNewerFormat means that a later release of ha wrote the backup.
var ErrNewerFormat = errors.New("upgrade ha to read it")

// Packed describes the objects of a packed backup. Package backup/pack defines their format.
type Packed struct {
	// Base is the name of the backup that an incremental backup builds on. It is empty in a full backup.
	Base string `json:"base,omitempty"`
	// BaseSums is the SumsSHA256 of that backup, which identifies its contents. Earlier releases did not record it.
	BaseSums string `json:"base_sha256sums_sha256,omitempty"`
	// Recipients are the public keys that the data are encrypted to.
	Recipients []string `json:"recipients,omitempty"`
	Files      int      `json:"files"`
	Parts      int      `json:"parts"`
	Stored     int64    `json:"stored_bytes"` // the size of all objects except the manifest
	SumsSHA256 string   `json:"sha256sums_sha256"`
}

// BuildsOn reports whether base can be the backup that p was compared with, and not another one of the same name.
func (p *Packed) BuildsOn(base *Packed) bool {
	return base != nil && (p.BaseSums == "" || p.BaseSums == base.SumsSHA256)
}

// Manifest describes the contents of a backup. Fields are only ever added.
type Manifest struct {
	Format     int    `json:"format"`
	Name       string `json:"name"`
	Cluster    string `json:"cluster"` // the ID of the cluster
	Donor      string `json:"donor"`   // the name of the node that the backup was taken from
	ServerUUID string `json:"server_uuid"`
	MySQL      string `json:"mysql"` // the MySQL version of the donor
	// Product is the kind of server that the data are from. It is empty for MySQL.
	Product  string    `json:"product,omitempty"`
	HA       string    `json:"ha"` // version of the donor's agent
	Executed gtid.Set  `json:"gtid_executed"`
	Began    time.Time `json:"began"`
	Copied   time.Time `json:"copied,omitzero"` // when the clone finished; missing in older manifests
	Ended    time.Time `json:"ended"`
	// Options are the mysqld options that a server needs in order to start on this backup's data.
	Options []string `json:"options"`
	Bytes   int64    `json:"bytes"`
	// Without lists the tables whose rows the backup omits.
	Without []string `json:"without,omitempty"`
	// Keys are the ids of the keyring keys that the data are encrypted with.
	Keys []string `json:"keys,omitempty"`
	// Packed is set if the backup is not a plain data directory. Tree is then empty.
	Packed *Packed `json:"packed,omitempty"`
	// ClusterRecord has the history and the settings of the cluster, from release 0.4.0 on. Package backup defines it.
	ClusterRecord json.RawMessage `json:"cluster_record,omitempty"`
	// Sum is the SHA-256 of the manifest, computed with this field empty.
	Sum string `json:"manifest_sha256"`
	Tree
}

// BackupName returns the name of a backup started at t. Names sort chronologically.
func BackupName(t time.Time, cluster string) string {
	return t.UTC().Format("20060102T150405Z") + "-" + cluster
}

// defaultProduct is what a manifest without a Product describes.
const defaultProduct = "MySQL"

// Server returns the kind of server that the data are from.
func (m *Manifest) Server() string { return cmp.Or(m.Product, defaultProduct) }

// SetServer records the kind and the version of the server that the data are from.
func (m *Manifest) SetServer(product, version string) {
	m.Product, m.MySQL = product, version
	if product == defaultProduct {
		m.Product = ""
	}
}

// FileCount returns the number of data files.
func (m *Manifest) FileCount() int {
	if m.Packed != nil {
		return m.Packed.Files
	}
	return len(m.Files)
}

// Base returns the name of the backup that an incremental backup builds on, and "" for a full backup.
func (m *Manifest) Base() string {
	if m.Packed == nil {
		return ""
	}
	return m.Packed.Base
}

// EncodeManifest returns the contents of ManifestFile.
func EncodeManifest(m Manifest) ([]byte, error) {
	m.Format, m.Sum = manifestFormat, ""
	switch {
	case m.Product != "":
		m.Format = withProduct
	case m.Packed != nil:
		m.Format = packed
	case len(m.Keys) > 0:
		m.Format = withKeys
	}
	text, err := json.MarshalIndent(m, "", " ")
	if err != nil {
		return nil, err
	}
	sum := sha256.Sum256(text)
	m.Sum = hex.EncodeToString(sum[:])
	text, err = json.MarshalIndent(m, "", " ")
	return append(text, '\n'), err
}

// WriteManifest completes the backup in dir. The data files must already be durable.
func WriteManifest(dir string, m Manifest) error {
	text, err := EncodeManifest(m)
	if err != nil {
		return err
	}
	name := filepath.Join(dir, ManifestFile)
	f, err := os.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o640)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close(), fsutil.SyncDir(dir))
}

// ReadManifest reads a backup's manifest. It returns ErrIncomplete if there is none.
func ReadManifest(dir string) (Manifest, error) {
	var m Manifest
	text, err := os.ReadFile(filepath.Join(dir, ManifestFile))
	if errors.Is(err, fs.ErrNotExist) {
		return m, fmt.Errorf("%w: it has no %s", ErrIncomplete, ManifestFile)
	}
	if err != nil {
		return m, err
	}
	return DecodeManifest(text)
}

// DecodeManifest parses and checks the contents of ManifestFile.
func DecodeManifest(text []byte) (m Manifest, err error) {
	if err := json.Unmarshal(text, &m); err != nil {
		return m, fmt.Errorf("%s: %w", ManifestFile, err)
	}
	if m.Format < withoutSum {
		return m, fmt.Errorf("%s has the invalid format %d", ManifestFile, m.Format)
	}
	if m.Format > withProduct {
		return m, fmt.Errorf("%s has format %d, but this version of ha supports up to %d: %w", ManifestFile, m.Format, withProduct, ErrNewerFormat)
	}
	// Hash the file's text, not the decoded struct, which would lack any fields that a newer release has written.
	sum := sha256.Sum256(bytes.Replace(bytes.TrimSuffix(text, []byte("\n")), []byte(m.Sum), nil, 1))
	if (m.Format != withoutSum || m.Sum != "") && m.Sum != hex.EncodeToString(sum[:]) {
		return m, fmt.Errorf("%s %w: its checksum does not match", ManifestFile, ErrDiffers)
	}
	paths := slices.Clone(m.Dirs)
	for _, f := range m.Files {
		paths = append(paths, f.Path)
	}
	if m.Base() != "" {
		paths = append(paths, m.Base())
	}
	for _, path := range paths {
		if !filepath.IsLocal(filepath.FromSlash(path)) {
			return m, fmt.Errorf("%s names %q, which is outside the backup", ManifestFile, path)
		}
	}
	return m, nil
}

// SameTree compares the actual files (is) with the expected files (want), and returns ErrDiffers for the
// first difference.
func SameTree(is, want Tree) error {
	have := make(map[string]File, len(is.Files))
	for _, f := range is.Files {
		have[f.Path] = f
	}
	for _, w := range want.Files {
		h, ok := have[w.Path]
		switch {
		case !ok:
			return fmt.Errorf("%s %w: it is missing", w.Path, ErrDiffers)
		case h.Size != w.Size:
			return fmt.Errorf("%s %w: it has %d bytes, not %d", w.Path, ErrDiffers, h.Size, w.Size)
		case h.SHA256 != w.SHA256:
			return fmt.Errorf("%s %w: its SHA-256 is %s, not %s", w.Path, ErrDiffers, h.SHA256, w.SHA256)
		}
		delete(have, w.Path)
	}
	for path := range have {
		return fmt.Errorf("%s %w: it is an unexpected file", path, ErrDiffers)
	}
	for _, d := range want.Dirs {
		if !slices.Contains(is.Dirs, d) {
			return fmt.Errorf("%s %w: the directory is missing", d, ErrDiffers)
		}
	}
	return nil
}

// VerifyBackup reads all files of a backup and compares them with its manifest. It returns
// ErrDiffers or ErrIncomplete. progress, if not nil, receives the size of each read.
func VerifyBackup(ctx context.Context, dir string, progress func(n int64)) (Manifest, error) {
	return readBackup(dir, func(string) error { return nil }, func(_ string, r io.Reader) (string, error) {
		return copySum(ctx, io.Discard, r, progress)
	})
}

// CopyBackup copies the data files of a backup into the existing empty directory dir, and checks them
// against the manifest. It does not sync the files; call Sync for that.
func CopyBackup(ctx context.Context, backup, dir string, progress func(n int64)) (Manifest, error) {
	mkdir := func(name string) error { return os.Mkdir(filepath.Join(dir, name), 0o750) }
	return readBackup(backup, mkdir, func(name string, r io.Reader) (string, error) {
		return writeFile(ctx, filepath.Join(dir, name), r, progress)
	})
}

// readBackup calls mkdir for each directory of a backup and read for each file, with names relative to the
// data. It compares the checksums that read returns with the manifest.
func readBackup(backup string, mkdir func(name string) error, read func(name string, r io.Reader) (string, error)) (Manifest, error) {
	m, err := ReadManifest(backup)
	if err != nil {
		return m, err
	}
	data := filepath.Join(backup, BackupData)
	is, err := walk(data, func(path string, info fs.FileInfo) (string, error) {
		name := filepath.FromSlash(path)
		if info.IsDir() {
			return "", mkdir(name)
		}
		f, err := os.Open(filepath.Join(data, name))
		if err != nil {
			return "", err
		}
		defer f.Close()
		return read(name, f)
	})
	if err != nil {
		return m, err
	}
	return m, SameTree(is, m.Tree)
}

// BackupState is the condition of a backup directory.
type BackupState string

// States of a backup.
const (
	BackupWhole   BackupState = "whole" // all files have the right size; VerifyBackup checks their contents
	BackupPartial BackupState = "partial"
	BackupBroken  BackupState = "broken"
)

// Backup is an entry in a directory of backups.
type Backup struct {
	Name  string
	State BackupState
	Why   string // why the backup is broken
	Manifest
}

// ListBackups returns the backups in dir, oldest first. It ignores other entries, and does not check the parts of packed backups.
func ListBackups(dir string) ([]Backup, error) {
	entries, err := os.ReadDir(dir) // sorted by name, and so by time
	if err != nil {
		return nil, err
	}
	var out []Backup
	for _, e := range entries {
		if !e.IsDir() {
			continue
		}
		b := Backup{Name: e.Name(), State: BackupWhole}
		path := filepath.Join(dir, e.Name())
		if strings.HasSuffix(e.Name(), Partial) {
			if !partialName.MatchString(e.Name()) {
				continue
			}
			b.State = BackupPartial
			out = append(out, b)
			continue
		}
		b.Manifest, err = ReadManifest(path)
		if err == nil {
			err = checkSizes(filepath.Join(path, BackupData), b.Files)
		} else if errors.Is(err, ErrIncomplete) && !fsutil.Exists(filepath.Join(path, BackupData)) && !fsutil.Exists(filepath.Join(path, PackedSums)) {
			continue // not a backup
		}
		if err != nil {
			b.State, b.Why = BackupBroken, err.Error()
		}
		out = append(out, b)
	}
	return out, nil
}

// checkSizes returns ErrDiffers if a file is missing or has the wrong size.
func checkSizes(data string, files []File) error {
	for _, f := range files {
		info, err := os.Stat(filepath.Join(data, filepath.FromSlash(f.Path)))
		if err != nil {
			return fmt.Errorf("%s %w: %w", f.Path, ErrDiffers, err)
		}
		if info.Size() != f.Size {
			return fmt.Errorf("%s %w: it has %d bytes, not %d", f.Path, ErrDiffers, info.Size(), f.Size)
		}
	}
	return nil
}
