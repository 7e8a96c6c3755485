// This file converts between [backup] and [archive] in ha.toml and the cluster-wide backup settings.

package config

import (
	"cmp"
	"maps"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"ha/internal/coded"
)

// SharedBackupKeys are the names of the cluster-wide backup settings: archive.interval, and the keys of [backup] that
// name no file of one host.
var SharedBackupKeys = []string{"s3", "endpoint",
	"region", "to", "schedule", "full_every", "keep", "recipients", "compress", "verify", "interval", "throttle", "without_rows"}

func (b *Backup) texts() map[string]*string {
	return map[string]*string{"s3": &b.S3, "endpoint": &b.Endpoint, "region": &b.Region, "to": &b.To, "schedule": &b.Schedule,
		"full_every": &b.FullEvery, "keep": &b.Keep, "verify": &b.Verify, "throttle": &b.Throttle}
}

// Place returns the store that a disaster would leave: the bucket, or else the directory.
func (b *Backup) Place() string {
	if b.S3 != "" {
		return "s3://" + b.S3
	}
	return b.To
}

// SharedPlace returns the store in cluster-wide settings, or "" if there are none.
func SharedPlace(values map[string]string) string {
	return (&Backup{S3: values["s3"], To: values["to"]}).Place()
}

// SharedBackup returns the host's settings in the form of cluster-wide ones, which have only one store.
func (c *Config) SharedBackup() map[string]string {
	b := c.Backup
	if b.S3 != "" {
		b.To = ""
	}
	if at, err := url.Parse(b.Endpoint); err == nil && at.User != nil { // it is not used, and must not be passed on
		at.User = nil
		b.Endpoint = at.String()
	}
	values := map[string]string{
		"recipients": strings.Join(b.Recipients, ","),
		"compress":   strconv.FormatBool(b.Packed()),
		"interval":   c.Archive.Every().String(),
	}
	for key, text := range b.texts() {
		values[key] = *text
	}
	if b.WithoutRows {
		values["without_rows"] = "true"
	}
	maps.DeleteFunc(values, func(_, value string) bool { return value == "" })
	return values
}

// WithSharedBackup returns the configuration with cluster-wide backup settings instead of the host's. The host's
// private key stays, and so does its credentials file for the same endpoint. It returns usage errors.
func (c *Config) WithSharedBackup(values map[string]string) (*Config, error) {
	out := *c
	out.Backup, out.Archive = Backup{Schedule: "@daily", Compress: true, IdentityFile: c.Backup.IdentityFile}, Archive{}
	b := &out.Backup
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if err := out.setShared(key, values[key]); err != nil {
			return nil, err
		}
	}
	b.S3 = strings.TrimPrefix(b.S3, "s3://")
	switch {
	case b.S3 != "" && b.To != "":
		return nil, coded.Usage("the cluster's backups have one store, but both s3 and to are set").WithHint("Clear one of them with to= or s3=.")
	case strings.Contains(b.Endpoint, "@"):
		return nil, coded.Usage("endpoint: the URL must not contain a user or a password").WithHint("Give the keys with credentials_file=FILE.")
	case b.To != "" && !filepath.IsAbs(b.To):
		return nil, coded.Usage("to: %q is not an absolute path", b.To).WithHint("Name a directory that all hosts share, or a bucket with s3=BUCKET/PREFIX.")
	}
	b.setDefaults()
	if b.S3 != "" && b.Endpoint == c.Backup.Endpoint {
		b.CredentialsFile = c.Backup.CredentialsFile
	}
	var f problems
	out.checkBackup(&f)
	return &out, f.err()
}

func (c *Config) setShared(key, value string) (err error) {
	want := "true or false"
	switch b := &c.Backup; key {
	case "recipients":
		b.Recipients = strings.FieldsFunc(value, func(r rune) bool { return r == ',' || r == ' ' })
	case "compress":
		b.Compress, err = strconv.ParseBool(value)
	case "without_rows":
		b.WithoutRows, err = strconv.ParseBool(value)
	case "interval":
		want = "a duration of at least 1s"
		c.Archive.Interval, err = time.ParseDuration(value)
		if c.Archive.Interval < minArchiveInterval {
			err = cmp.Or(err, strconv.ErrRange)
		}
	default:
		text := b.texts()[key]
		if text == nil {
			return coded.Usage("there is no cluster-wide backup setting %q", key).
				WithHint("Settings: %s and credentials_file.", strings.Join(SharedBackupKeys, ", "))
		}
		*text = value
	}
	if err != nil {
		return coded.Usage("%s: %q is not %s", key, value, want)
	}
	return nil
}

// CheckMinutes refuses cluster-wide settings in which minutes were probably meant as months.
func CheckMinutes(values map[string]string) error {
	for _, key := range []string{"keep", "verify", "full_every"} {
		if onlyMinutes.MatchString(values[key]) {
			return coded.Usage(`%s: "m" means minutes, not months`, key).
				WithHint("Write months as days, like 30d. If minutes are meant, write %s0s.", values[key])
		}
	}
	return nil
}

// WithoutPlace returns the configuration without the store that the cluster-wide settings have taken over. If that
// was the host's only store, its schedule and its archive go too.
func (c *Config) WithoutPlace(shared map[string]string) *Config {
	out, place := *c, SharedPlace(shared)
	switch b := &out.Backup; {
	case place == "":
		return c
	case place == b.To:
		b.To = ""
	case place == b.Place() && strings.TrimSuffix(b.Endpoint, "/") == strings.TrimSuffix(cmp.Or(shared["endpoint"], defaultEndpoint), "/"):
		b.S3 = ""
	default:
		return c
	}
	if out.Backup.Place() == "" {
		out.Backup.Schedule, out.Archive = "", Archive{}
	}
	return &out
}
