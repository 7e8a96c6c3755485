package backup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/datadir"
)

// firstKey matches the first master key that a server creates, and captures the server's UUID.
var firstKey = regexp.MustCompile(`^INNODBKey-(.{36})-1$`)

func without(keys, have []string) []string {
	return slices.DeleteFunc(slices.Clone(keys), func(k string) bool { return slices.Contains(have, k) })
}

// reuseKey gives a CLONE recipient a server UUID for which the live server's keyring has a master key.
// Otherwise the recipient would encrypt the data with a new key, which is lost with its temporary keyring.
func reuseKey(ctx context.Context, live *mysqlctl.Server, recipient string) error {
	keys, err := live.Cloner.KeyringKeys(ctx)
	if err != nil {
		return fmt.Errorf("list the keys of the keyring: %w", err)
	}
	own, err := live.Files.ServerUUIDOnDisk()
	if err != nil {
		return err
	}
	uuid := ""
	for _, key := range keys {
		if m := firstKey.FindStringSubmatch(key); m != nil && (uuid == "" || m[1] == own) {
			uuid = m[1]
		}
	}
	if uuid == "" {
		return nil
	}
	return os.WriteFile(filepath.Join(recipient, "auto.cnf"), []byte("[auto]\nserver-uuid="+uuid+"\n"), 0o640)
}

// neededKeys lists the master keys that the cloned data is encrypted with. It fails if the live server's keyring lacks any of them.
func (d *Donor) neededKeys(ctx context.Context, ring mysqlctl.Keyring) ([]string, error) {
	keys, err := datadir.MasterKeys(d.data())
	if err != nil || len(keys) == 0 || !ring.Private {
		return keys, err
	}
	live, err := d.live(ctx)
	if err != nil {
		return nil, err
	}
	defer live.Connections.Close()
	have, err := live.Cloner.KeyringKeys(ctx)
	if missing := without(keys, have); err == nil && len(missing) > 0 {
		return nil, coded.Refused(coded.CodeKeyring, "the cloned data is encrypted with %s, which the keyring of %s lacks", NamesOf(missing), d.Node).
			WithHint("restart mysqld on that node if the encryption settings in my.cnf have changed, and try again")
	}
	return keys, err
}

// checkKeys checks that the temporary server has the backup's encryption keys. started is the error from starting
// that server, which may be caused by a missing key. If the server did start, `ha restore --rescue` tolerates
// missing keys, because the tables that do not need them can still be read.
func (r *Restore) checkKeys(ctx context.Context, cloner *mysqlctl.Cloner, m *Restored, started error) error {
	if len(m.Keys) == 0 {
		return nil
	}
	if started != nil {
		if !aboutKeys(started) {
			return nil
		}
		return errors.Join(missingKeys(m, m.Keys), started)
	}
	have, err := cloner.KeyringKeys(ctx)
	if err != nil {
		return coded.Failed("list the keys of the keyring: %w", err)
	}
	m.MissingKeys = without(m.Keys, have)
	if len(m.MissingKeys) > 0 && r.Opened == nil {
		return missingKeys(m, m.MissingKeys)
	}
	return nil
}

// aboutKeys reports whether an error of mysqld mentions encryption.
func aboutKeys(err error) bool {
	text := strings.ToLower(err.Error())
	return strings.Contains(text, "keyring") || strings.Contains(text, "encrypt")
}

// blameKeys names the missing keys if a temporary server that was opened without them has then needed them.
func blameKeys(m *Restored, err error) error {
	if err == nil || len(m.MissingKeys) == 0 || coded.CodeOf(err) != "" || !errors.Is(err, mysqlctl.ErrApplier) && !aboutKeys(err) {
		return err
	}
	return errors.Join(missingKeys(m, m.MissingKeys), err)
}

func missingKeys(m *Restored, keys []string) error {
	return coded.Refused(coded.CodeKeyring, "the backup is encrypted, and this host's keyring does not supply %s", NamesOf(keys)).
		WithHint("load a keyring in mysqld's configuration, and copy or migrate the keys of %s into it", m.Donor)
}
