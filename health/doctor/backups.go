package doctor

import (
	"fmt"
	"os"
	"strings"

	"ha/internal/coded"
)

// backupEncryption reports backups and logs that leave the host unencrypted, and a private key that is exposed or useless.
func (h *Host) backupEncryption() (out []finding) {
	c := &h.Config.Backup
	if places := h.placesOffHost(); len(places) > 0 && len(c.Recipients) == 0 {
		out = append(out, finding{code: coded.CodeBackupClear, text: "data leave this host unencrypted: " + strings.Join(places, ", and ")})
	}
	if c.IdentityFile == "" {
		return out
	}
	if info, err := os.Stat(c.IdentityFile); err == nil && info.Mode().Perm()&0o044 != 0 {
		out = append(out, finding{code: coded.CodeBackupKeyOpen, do: "Run `chmod 600 " + c.IdentityFile + "`.",
			text: fmt.Sprintf("other users can read the private keys in %s (mode %04o)", c.IdentityFile, info.Mode().Perm())})
	}
	if err := c.Identities().Opens(c.Recipients, "new backups"); err != nil {
		out = append(out, finding{code: coded.CodeBackupKey, text: err.Error(),
			do: "Add the private key of one of `backup.recipients` to the file, or remove `backup.identity_file` if this host must not read backups."})
	}
	return out
}

// sharedEncryption is like backupEncryption, for the cluster-wide settings.
func (h *Host) sharedEncryption() []finding {
	c, err := h.Config.WithSharedBackup(h.Shared)
	switch {
	case err != nil: // there are none
	case len(c.Backup.Recipients) == 0:
		return []finding{{code: coded.CodeBackupClear, text: "the cluster's backups and logs in " + c.Backup.Place() + " are not encrypted",
			do: "Run `ha backup keygen FILE`, and then `ha backup config recipients=KEY`."}}
	case c.Backup.IdentityFile != "":
		if err := c.Backup.Identities().Opens(c.Backup.Recipients, "the cluster's new backups"); err != nil {
			return []finding{{code: coded.CodeBackupKey, text: err.Error(), do: "Add the private key of one of the recipients to `backup.identity_file`."}}
		}
	}
	return nil
}

// placesOffHost describes the configured places for backups and logs that are not on this host.
func (h *Host) placesOffHost() (places []string) {
	c := h.Config
	if c.Backup.S3 != "" {
		places = append(places, "what is stored in s3://"+c.Backup.S3)
	}
	for _, d := range []struct{ what, dir string }{{"the backups", c.Backup.To}, {"the binary logs", c.Archive.Dir}} {
		if d.dir == "" {
			continue
		}
		if kind := h.mountOf(d.dir).Type; isNetworkFS(kind) {
			places = append(places, fmt.Sprintf("%s in %s (%s)", d.what, d.dir, kind))
		}
	}
	return places
}
