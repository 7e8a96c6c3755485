// Package settings stores cluster-wide settings in the replicated state, one section for each feature. A section's
// values have the names of the keys in ha.toml. Its credentials are encrypted with a key that is derived from the
// cluster's secret, and `ha secret rotate` encrypts those of all sections again.
package settings

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/json"
	"errors"
	"strings"

	"ha/internal/wire"
	"ha/raftfsm"
)

// Backup is the section with the store, schedule, retention and recipients of the backups.
const Backup = "backup"

const keyPrefix = "settings/"

// Section is the settings of one feature. The zero value means that there are none.
type Section struct {
	Values map[string]string `json:"values"`
	// Sealed has the credentials, encrypted once for each secret that was valid when they were written.
	Sealed [][]byte `json:"sealed,omitempty"`
}

// Key returns the key of a section's shared record.
func Key(name string) string { return keyPrefix + name }

// Of returns the named section.
func Of(s *raftfsm.State, name string) Section { return Decode(s.SharedRecord(Key(name)).Text) }

// Names lists the sections that are set.
func Names(s *raftfsm.State) (names []string) {
	for _, r := range s.SharedRecords {
		if name, ok := strings.CutPrefix(r.Key, keyPrefix); ok {
			names = append(names, name)
		}
	}
	return names
}

// Decode parses the text of a section's shared record.
func Decode(text string) (s Section) {
	_ = json.Unmarshal([]byte(text), &s) // fails for the empty text of a section that is not set
	return s
}

// Encode returns the text of the section's shared record.
func (s Section) Encode() (string, error) {
	if len(s.Values) == 0 {
		return "", nil
	}
	text, err := json.Marshal(s)
	return string(text), err
}

// ErrOtherSecret means that the cluster's secret was replaced by other means than `ha secret rotate`.
var ErrOtherSecret = errors.New("the stored credentials were encrypted with another secret of the cluster")

// Seal replaces the section's credentials.
func (s *Section) Seal(secrets wire.Secrets, credentials any) error {
	plain, err := json.Marshal(credentials)
	s.Sealed = nil
	if err != nil || string(plain) == "null" {
		return err
	}
	for _, c := range ciphers(secrets) {
		s.Sealed = append(s.Sealed, c.Seal(nil, nil, plain, nil))
	}
	return nil
}

// Unseal decrypts the section's credentials. It leaves them unchanged if there are none.
func (s Section) Unseal(secrets wire.Secrets, credentials any) (err error) {
	for _, sealed := range s.Sealed {
		for _, c := range ciphers(secrets) {
			if plain, err := c.Open(nil, nil, sealed, nil); err == nil {
				return json.Unmarshal(plain, credentials)
			}
		}
		err = ErrOtherSecret
	}
	return err
}

// Opens reports whether the secrets decrypt the section's credentials, if it has any.
func (s Section) Opens(secrets wire.Secrets) bool {
	return s.Unseal(secrets, new(json.RawMessage)) == nil
}

// Reseal returns a section's text with the credentials encrypted for next instead of now. It leaves credentials
// alone that cannot be decrypted, because they are lost either way.
func Reseal(text string, now, next wire.Secrets) (string, error) {
	s := Decode(text)
	var credentials json.RawMessage
	if _ = s.Unseal(now, &credentials); credentials == nil {
		return text, nil
	}
	if err := s.Seal(next, credentials); err != nil {
		return "", err
	}
	return s.Encode()
}

func ciphers(secrets wire.Secrets) (out []cipher.AEAD) {
	for _, key := range secrets.SettingsKeys() {
		block, _ := aes.NewCipher(key)                // the key has a valid length
		gcm, _ := cipher.NewGCMWithRandomNonce(block) // the cipher is AES
		out = append(out, gcm)
	}
	return out
}
