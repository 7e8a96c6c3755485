package s3

import (
	"ha/config"
)

// OpenConfigured opens the object store that a configuration names. It returns nil if there is none.
func OpenConfigured(c *config.Backup) (*Store, error) {
	if c.S3 == "" {
		return nil, nil //nolint:nilnil // no object store is configured
	}
	return Open(Config{Place: c.S3, Endpoint: c.Endpoint, Region: c.Region, CredentialsFile: c.CredentialsFile})
}
