// This file opens the stores that a host's configuration or the cluster's settings name.

package s3

import (
	"ha/backup"
	"ha/config"
	"ha/config/settings"
	"ha/internal/coded"
	"ha/internal/wire"
)

// Stores returns the configured directory and then the bucket, as far as there are any. credentials may be nil.
func Stores(c *config.Backup, credentials *Credentials) (out []backup.Store, err error) {
	if c.To != "" {
		out = append(out, backup.Dir(c.To))
	}
	if c.S3 == "" {
		return out, nil
	}
	bucket, err := Open(Config{Place: c.S3, Endpoint: c.Endpoint, Region: c.Region, CredentialsFile: c.CredentialsFile, Credentials: credentials})
	if err != nil {
		return out, err
	}
	return append(out, bucket), nil
}

// Shared returns a host's configuration with the cluster-wide backup settings, and their credentials, if any.
func Shared(host *config.Config, section settings.Section, secrets wire.Secrets) (cfg *config.Config, credentials *Credentials, err error) {
	if cfg, err = host.WithSharedBackup(section.Values); err != nil {
		return nil, nil, err
	}
	if err := section.Unseal(secrets, &credentials); err != nil && cfg.Backup.CredentialsFile == "" {
		return nil, nil, coded.Usage("%w: run `ha backup config credentials_file=FILE`", err)
	}
	return cfg, credentials, nil
}
