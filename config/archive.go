package config

import (
	"cmp"
	"time"
)

// Archive configures where this node stores binary logs for `ha restore`.
type Archive struct {
	Dir string `toml:"dir"` // empty: no archive
	// Interval is how often new logs reach the bucket and, with encryption, Dir. Zero means the default.
	Interval time.Duration `toml:"interval,omitzero"`
}

// SpoolDir is the subdirectory of data_dir where binary logs wait to be encrypted.
const SpoolDir = "spool"

// UploadDir is the subdirectory of data_dir where binary logs wait for the store in the cluster's settings.
const UploadDir = "upload"

const (
	defaultArchiveInterval = 10 * time.Second
	minArchiveInterval     = time.Second
)

// Every returns Interval, or its default.
func (a *Archive) Every() time.Duration { return cmp.Or(inSeconds(a.Interval), defaultArchiveInterval) }

func (c *Config) checkArchive(f *problems) {
	switch every := inSeconds(c.Archive.Interval); {
	case every == 0:
	case every < minArchiveInterval:
		f.add("archive.interval", `%s is too short: use at least "1s"`, every)
	case c.Archive.Dir == "":
		f.add("archive.interval", "this node has no archive: set archive.dir, or remove archive.interval")
	}
	switch dir := c.Archive.Dir; {
	case dir == "":
	case c.Witness:
		f.add("archive.dir", "a witness has no binary logs: remove this key")
	case Within(c.MySQL.DataDir, dir):
		f.add("archive.dir", "%s is in the data directory, which is replaced by a rebuild: use a directory on another disk", dir)
	case Within(dir, c.MySQL.DataDir), dir == c.DataDir, dir == c.RuntimeDir:
		f.add("archive.dir", "%s is used for other files: give the archive its own directory", dir)
	}
}
