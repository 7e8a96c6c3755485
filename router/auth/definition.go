// This file reads what a server shows an account about itself.

package auth

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"regexp"
	"slices"

	"ha/router/protocol"
)

// definition is an account's CREATE USER statement. MariaDB includes the hashes of its passwords.
type definition []byte

var (
	nativeHash  = regexp.MustCompile(`'\*([0-9A-Fa-f]{40})'`)
	ed25519Key  = regexp.MustCompile(` ed25519 USING '([\w+/]{43})'`)
	parsecKey   = regexp.MustCompile(` parsec USING 'P(\d):([\w+/]{24}):([\w+/]{43})'`)
	fewAttempts = regexp.MustCompile(` FAILED_LOGIN_ATTEMPTS [12] `)
	// listsAll matches MariaDB's syntax. MySQL never shows a retained password.
	listsAll = regexp.MustCompile(` IDENTIFIED (BY PASSWORD|VIA) `)
)

// readDefinition returns nil if the server does not show it, as when the password has expired.
func readDefinition(server *protocol.Conn) definition {
	replies, err := server.Do(protocol.Query("SHOW CREATE USER CURRENT_USER()"))
	if err != nil || len(replies[0].Rows) == 0 {
		return nil
	}
	return replies[0].Rows[0][0]
}

func (d definition) nativeHashes() (hashes [][]byte) {
	for _, match := range nativeHash.FindAllSubmatch(d, -1) {
		hash, _ := hex.DecodeString(string(match[1]))
		hashes = append(hashes, hash)
	}
	return hashes
}

// recoverDigest derives the secret from a proof of mysql_native_password, as the server does to check the proof. It
// returns nil if no hash matches.
func (d definition) recoverDigest(p proof) *secret {
	for _, stored := range d.nativeHashes() {
		var s secret
		copy(s.digest[:], nativeXOR(p.response, p.nonce, stored))
		if s.produces(p) {
			return &s
		}
	}
	return nil
}

// worthTrying reports whether an earlier password may still be valid, and the account can afford a refusal. newer is the
// number of passwords that clients have used since. A MySQL account has at most two.
func (d definition) worthTrying(s *secret, newer int) bool {
	if listsAll.Match(d) {
		return slices.ContainsFunc(d.nativeHashes(), func(hash []byte) bool { return bytes.Equal(hash, s.nativeHash()) })
	}
	return newer < 2 && !fewAttempts.Match(d)
}

// publicKey returns the stored form of an ed25519 or parsec password, as the client's plugin computes it, or nil.
func (d definition) publicKey(plugin string) []byte {
	decode := func(text []byte) []byte {
		data, _ := base64.RawStdEncoding.AppendDecode(nil, text)
		return data
	}
	if m := ed25519Key.FindSubmatch(d); m != nil && plugin == ed25519 {
		return decode(m[1])
	}
	if m := parsecKey.FindSubmatch(d); m != nil && plugin == parsec { // iterations, salt and key
		return slices.Concat([]byte{'P', m[1][0] - '0'}, decode(m[2]), decode(m[3]))
	}
	return nil
}
