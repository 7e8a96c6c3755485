// Package crypt encrypts backups and archived binary logs with age (https://age-encryption.org).
// Encrypting needs only public keys, so a host can write files that it cannot read.
package crypt

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"filippo.io/age"

	"ha/internal/coded"
)

// Suffix ends the name of an encrypted file.
const Suffix = ".age"

// Recipients are the public keys that a file is encrypted to. The private key of any one of them decrypts the file.
type Recipients []string

// Check returns an error if a recipient is invalid. The error never contains a private key.
func (r Recipients) Check() error {
	_, err := r.Encrypt(io.Discard)
	return err
}

// Same reports whether r and other have the same keys, in any order.
func (r Recipients) Same(other Recipients) bool {
	set := func(keys Recipients) []string { return slices.Compact(slices.Sorted(slices.Values(keys))) }
	return slices.Equal(set(r), set(other))
}

// Encrypt returns a writer that encrypts to w. Close completes the file and does not close w.
// Without recipients, the writer passes the data on unchanged.
func (r Recipients) Encrypt(w io.Writer) (io.WriteCloser, error) {
	if len(r) == 0 {
		return nopCloser{w}, nil
	}
	var all []age.Recipient
	for _, key := range r {
		if strings.Contains(strings.ToUpper(key), "AGE-SECRET-KEY") {
			return nil, errors.New(`a private key was given instead of a public key, which begins with "age1"`)
		}
		parsed, err := age.ParseRecipients(strings.NewReader(key)) //nolint:staticcheck // existing configurations have X25519 keys
		if err != nil || len(parsed) != 1 || strings.ContainsAny(key, " \t\r\n") {
			return nil, fmt.Errorf(`%q is not an age public key, like "age1ql3z..."`, key)
		}
		all = append(all, parsed...)
	}
	return age.Encrypt(w, all...)
}

type nopCloser struct{ io.Writer }

func (nopCloser) Close() error { return nil }

// NewIdentity returns a new private key and its public key.
func NewIdentity() (private, public string, err error) {
	id, err := age.GenerateX25519Identity() //nolint:staticcheck // age 1.1, which Debian 12 has, must be able to decrypt a backup
	if err != nil {
		return "", "", err
	}
	return id.String(), id.Recipient().String(), nil
}

// IdentityFile is the path of a file with private keys, one per line, or "" if the host has none.
// The file is read at each use, so an operator can add or replace it while the agent runs.
type IdentityFile string

// Decrypt returns the decrypted contents of r. name identifies the encrypted data in error messages.
// If the keys are missing or do not fit, the error has the code HA-BACKUP-KEY. Any other error, also one
// from the returned reader, comes from r or means that the data are damaged.
func (f IdentityFile) Decrypt(r io.Reader, name string) (io.Reader, error) {
	ids, err := f.load(name)
	if err != nil {
		return nil, err
	}
	plain, err := age.Decrypt(r, ids...)
	if _, wrong := errors.AsType[*age.NoIdentityMatchError](err); wrong {
		return nil, keyError("no key in %s decrypts %s", f, name)
	}
	return plain, err
}

// Opens returns an HA-BACKUP-KEY error unless the file has the private key of one of the recipients,
// to which the data called name are encrypted. It returns nil if there are no recipients.
func (f IdentityFile) Opens(to Recipients, name string) error {
	if len(to) == 0 {
		return nil
	}
	name = fmt.Sprintf("%s (encrypted to %s)", name, to)
	ids, err := f.load(name)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(ids, func(id age.Identity) bool { return slices.Contains(to, publicKey(id)) }) {
		return nil
	}
	return keyError("no key in %s decrypts %s", f, name)
}

// String lists the keys. It shortens post-quantum keys, which have about 2000 characters.
func (r Recipients) String() string {
	const longest = 62
	keys := slices.Clone(r)
	for i, key := range keys {
		if len(key) > longest {
			keys[i] = key[:longest] + "..."
		}
	}
	return strings.Join(keys, ", ")
}

func publicKey(id age.Identity) string {
	switch id := id.(type) {
	case *age.X25519Identity:
		return id.Recipient().String()
	case *age.HybridIdentity:
		return id.Recipient().String()
	}
	return ""
}

func (f IdentityFile) load(name string) ([]age.Identity, error) {
	if f == "" {
		return nil, keyError("a private key is needed to decrypt %s", name)
	}
	text, err := os.ReadFile(string(f))
	if err != nil {
		return nil, keyError("cannot read the private keys for %s: %w", name, err)
	}
	var lines []string // editors add byte order marks, and copied keys come with spaces
	for line := range strings.Lines(strings.TrimPrefix(string(text), "\ufeff")) {
		lines = append(lines, strings.TrimSpace(line))
	}
	ids, err := age.ParseIdentities(strings.NewReader(strings.Join(lines, "\n")))
	if err != nil { // the library's message could quote a part of a key
		return nil, keyError(`%s is not a file of age private keys: each line must begin with "AGE-SECRET-KEY-" or "#"`, f)
	}
	return ids, nil
}

func keyError(format string, args ...any) error {
	return coded.Refused(coded.CodeBackupKey, format, args...).
		WithHint("name a file that has the private key with --identity or backup.identity_file; after a change of keys, the file needs the old key too")
}
