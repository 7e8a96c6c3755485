package config

import (
	"net/url"
	"strings"
	"time"

	"ha/internal/schedule"
	"ha/internal/size"
)

// Backup is when this node takes backups, where they go and how long they are kept.
type Backup struct {
	Schedule string `toml:"schedule"` // "": none are taken; commands find those that are there
	Keep     string `toml:"keep"`     // any moment since then can be restored; "": nothing is deleted
	To       string `toml:"to"`       // directory
	// S3 is BUCKET/PREFIX of a store that speaks S3, at Endpoint.
	S3              string `toml:"s3"`
	Endpoint        string `toml:"endpoint"`
	Region          string `toml:"region"`
	CredentialsFile string `toml:"credentials_file"` // AWS's format; "": the environment says it
	// Verify is how often one is restored on a throw-away server; VerifyNever: never.
	Verify      string `toml:"verify"`
	Throttle    string `toml:"throttle"` // bytes per second on the network
	WithoutRows bool   `toml:"without_rows"`
}

const (
	// VerifyNever says that no backup is restored to see whether it can be.
	VerifyNever    = "never"
	defaultVerify  = "7d"
	defaultStoreAt = "https://s3.amazonaws.com"
)

func (b *Backup) setDefaults() {
	b.To, b.CredentialsFile = absolute(b.To), absolute(b.CredentialsFile)
	b.S3 = strings.Trim(b.S3, "/")
	if b.Schedule != "" {
		setDefault(&b.Verify, defaultVerify)
	}
	if b.S3 != "" {
		setDefault(&b.Endpoint, defaultStoreAt)
	}
}

// KeepFor is Keep as a time; 0: nothing is deleted.
func (b *Backup) KeepFor() time.Duration { return span(b.Keep) }

// VerifyEvery is Verify as a time; 0: never.
func (b *Backup) VerifyEvery() time.Duration { return span(b.Verify) }

func span(text string) time.Duration {
	d, err := schedule.ParseSpan(text)
	if err != nil { // checkBackup has refused others than "" and VerifyNever
		return 0
	}
	return d
}

// Rate is Throttle as a number; 0: there is none.
func (b *Backup) Rate() int64 {
	rate, err := size.Parse(b.Throttle)
	if err != nil {
		return 0
	}
	return rate
}

func (c *Config) checkBackup(f *faults) {
	b := &c.Backup
	c.checkBackupDir(f)
	b.checkStore(f)
	if b.Schedule == "" {
		if b.Keep != "" {
			f.add("backup.keep", "only a node that takes backups deletes old ones: set backup.schedule, or remove it")
		}
		return
	}
	if _, err := schedule.ParsePlan(b.Schedule); err != nil {
		f.add("backup.schedule", `%q: %s: use something like "0 3 * * *", "@daily" or "@every 6h"`, b.Schedule, err)
	}
	if b.To == "" && b.S3 == "" {
		f.add("backup.to", "missing: name the directory that keeps the backups, or a bucket with backup.s3")
	}
	if b.Keep != "" && b.KeepFor() == 0 {
		f.add("backup.keep", `%q is no time: use something like "14d"`, b.Keep)
	}
	if b.Verify != VerifyNever && b.VerifyEvery() == 0 {
		f.add("backup.verify", `%q is no time: use something like "7d", or %q`, b.Verify, VerifyNever)
	}
	if b.Throttle != "" && b.Rate() < 1 {
		f.add("backup.throttle", `%q is no rate: give bytes per second, like "100MB"`, b.Throttle)
	}
}

func (c *Config) checkBackupDir(f *faults) {
	switch dir := c.Backup.To; {
	case dir == "":
	case !c.Witness && Within(c.MySQL.DataDir, dir):
		f.add("backup.to", "%s is in the data directory, which is replaced by a rebuild: name one on another disk", dir)
	case !c.Witness && Within(dir, c.MySQL.DataDir), dir == c.DataDir, dir == c.RuntimeDir, dir == c.Archive.Dir:
		f.add("backup.to", "%s holds other things: name one for backups alone", dir)
	}
}

func (b *Backup) checkStore(f *faults) {
	if b.S3 == "" {
		if b.Endpoint != "" || b.Region != "" || b.CredentialsFile != "" {
			f.add("backup.s3", `missing: name the bucket, like "backups/mysql", or remove endpoint, region and credentials_file`)
		}
		return
	}
	if strings.Contains(b.S3, "://") {
		f.add("backup.s3", `%q is an address: use BUCKET/PREFIX, and backup.endpoint for the server`, b.S3)
	}
	at, err := url.Parse(b.Endpoint)
	if err != nil || at.Host == "" || at.Scheme != "https" && at.Scheme != "http" || strings.Trim(at.Path, "/") != "" {
		f.add("backup.endpoint", `%q is no address of a server: use something like "https://s3.example.com"`, b.Endpoint)
	}
}
