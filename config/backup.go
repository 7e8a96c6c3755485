package config

import (
	"net/url"
	"strings"
	"time"

	"ha/internal/crypt"
	"ha/internal/schedule"
	"ha/internal/size"
)

// Backup configures the schedule, destination and retention of this node's backups.
type Backup struct {
	Schedule string `toml:"schedule"` // when to take backups; if empty, none are scheduled, but existing ones can be listed and restored
	Keep     string `toml:"keep"`     // retention window for point-in-time restore; empty: delete nothing
	To       string `toml:"to"`       // directory that backups are written to
	// S3 is BUCKET/PREFIX in the S3-compatible store at Endpoint.
	S3              string `toml:"s3"`
	Endpoint        string `toml:"endpoint"`
	Region          string `toml:"region"`
	CredentialsFile string `toml:"credentials_file"` // in AWS's format; empty: use the environment
	// Verify is how often a backup is tested by restoring it to a temporary server, or VerifyNever.
	Verify      string `toml:"verify"`
	Throttle    string `toml:"throttle"` // limit on a backup's network transfer rate, in bytes per second
	WithoutRows bool   `toml:"without_rows"`
	// Compress stores backups compressed. Recipients and FullEvery imply it.
	Compress bool `toml:"compress,omitempty"`
	// Recipients are the public keys that backups and archived binary logs are encrypted to.
	Recipients crypt.Recipients `toml:"recipients,omitempty"`
	// IdentityFile holds the private keys. A host without it can write encrypted backups but not read them.
	IdentityFile string `toml:"identity_file,omitempty"`
	// FullEvery is the interval between full backups; the scheduled backups in between are incremental. If it is
	// empty, every backup is full.
	FullEvery string `toml:"full_every,omitempty"`
}

const (
	// VerifyNever disables restore tests.
	VerifyNever     = "never"
	defaultVerify   = "7d"
	defaultEndpoint = "https://s3.amazonaws.com"
)

func (b *Backup) setDefaults() {
	b.To, b.CredentialsFile = absolute(b.To), absolute(b.CredentialsFile)
	b.IdentityFile = absolute(b.IdentityFile)
	b.S3 = strings.Trim(b.S3, "/")
	if b.Schedule != "" {
		setDefault(&b.Verify, defaultVerify)
	}
	if b.S3 != "" {
		setDefault(&b.Endpoint, defaultEndpoint)
	}
}

// KeepFor returns Keep as a duration, or 0 if nothing is deleted.
func (b *Backup) KeepFor() time.Duration { return span(b.Keep) }

// VerifyEvery returns Verify as a duration, or 0 for never.
func (b *Backup) VerifyEvery() time.Duration { return span(b.Verify) }

// FullInterval returns FullEvery as a duration, or 0 if every backup is full.
func (b *Backup) FullInterval() time.Duration { return span(b.FullEvery) }

// Packed reports whether backups are stored in compressed parts rather than as a plain data directory.
func (b *Backup) Packed() bool { return b.Compress || len(b.Recipients) > 0 || b.FullEvery != "" }

// Identities returns the file with the private keys.
func (b *Backup) Identities() crypt.IdentityFile { return crypt.IdentityFile(b.IdentityFile) }

func span(text string) time.Duration {
	d, err := schedule.ParseSpan(text)
	if err != nil { // text is "" or VerifyNever, because checkBackup rejects every other invalid value
		return 0
	}
	return d
}

// Rate returns Throttle in bytes per second, or 0 for no limit.
func (b *Backup) Rate() int64 {
	rate, err := size.Parse(b.Throttle)
	if err != nil {
		return 0
	}
	return rate
}

func (c *Config) checkBackup(f *problems) {
	b := &c.Backup
	c.checkBackupDir(f)
	b.checkStore(f)
	if err := b.Recipients.Check(); err != nil {
		f.add("backup.recipients", "%s; `ha backup keygen` creates a key pair", err)
	}
	if b.FullEvery != "" && b.FullInterval() == 0 {
		f.add("backup.full_every", `%q is not a valid duration: use something like "7d"`, b.FullEvery)
	}
	if b.Schedule == "" {
		if b.Keep != "" {
			f.add("backup.keep", "only a node that takes backups deletes old ones: set backup.schedule, or remove backup.keep")
		}
		return
	}
	if _, err := schedule.ParsePlan(b.Schedule); err != nil {
		f.add("backup.schedule", `%q: %s: use something like "0 3 * * *", "@daily" or "@every 6h"`, b.Schedule, err)
	}
	if b.To == "" && b.S3 == "" {
		f.add("backup.to", "missing: set the backup directory, or a bucket with backup.s3")
	}
	if b.Keep != "" && b.KeepFor() == 0 {
		f.add("backup.keep", `%q is not a valid duration: use something like "14d"`, b.Keep)
	}
	if b.Verify != VerifyNever && b.VerifyEvery() == 0 {
		f.add("backup.verify", `%q is not a valid duration: use something like "7d", or %q`, b.Verify, VerifyNever)
	}
	if b.Throttle != "" && b.Rate() < 1 {
		f.add("backup.throttle", `%q is not a valid rate: give bytes per second, like "100MB"`, b.Throttle)
	}
}

func (c *Config) checkBackupDir(f *problems) {
	switch dir := c.Backup.To; {
	case dir == "":
	case !c.Witness && Within(c.MySQL.DataDir, dir):
		f.add("backup.to", "%s is in the data directory, which is replaced by a rebuild: use a directory on another disk", dir)
	case !c.Witness && Within(dir, c.MySQL.DataDir), dir == c.DataDir, dir == c.RuntimeDir, dir == c.Archive.Dir:
		f.add("backup.to", "%s is used for other files: give backups their own directory", dir)
	}
}

func (b *Backup) checkStore(f *problems) {
	if b.S3 == "" {
		if b.Endpoint != "" || b.Region != "" || b.CredentialsFile != "" {
			f.add("backup.s3", `missing: name the bucket, like "backups/mysql", or remove endpoint, region and credentials_file`)
		}
		return
	}
	if strings.Contains(b.S3, "://") {
		f.add("backup.s3", `%q is a URL: use BUCKET/PREFIX, and backup.endpoint for the server`, b.S3)
	}
	at, err := url.Parse(b.Endpoint)
	if err != nil || at.Host == "" || at.Scheme != "https" && at.Scheme != "http" || strings.Trim(at.Path, "/") != "" {
		f.add("backup.endpoint", `%q is not a server URL: use something like "https://s3.example.com"`, b.Endpoint)
	}
}
