package auth

import (
	"crypto/rand"
	"crypto/rsa"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/go-mysql-org/go-mysql/mysql"
)

var testKey = sync.OnceValues(func() (*rsa.PrivateKey, error) { return rsa.GenerateKey(rand.Reader, 1024) })

func emptyVault(t *testing.T) *Vault {
	key, err := testKey()
	if err != nil {
		t.Fatal(err)
	}
	v, err := newVault(key, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func TestProofUnlocksNoMoreThanItShows(t *testing.T) {
	v := emptyVault(t)
	nonce, password := []byte("01234567890123456789"), []byte("pw")
	v.store("u", newSecret(password), Server{}, time.Now())
	digest := v.find("u", proof{native, nonce, mysql.CalcNativePassword(nonce, password)})
	if !digest.supports(native) || digest.supports(cachingSHA2) {
		t.Fatal("a proof of the digest must be good for mysql_native_password, and only for that")
	}
	v.store("u", digest, Server{}, time.Now())
	full := proof{cachingSHA2, nonce, mysql.CalcCachingSha2Password(nonce, password)}
	if !v.find("u", full).supports(cachingSHA2) {
		t.Error("the digest has replaced the password")
	}
	if v.find("other", full) != nil || v.find("u", proof{cachingSHA2, nonce, nil}) != nil || v.find("u", proof{cachingSHA2, nonce[1:], full.response}) != nil {
		t.Error("another user, an empty response or another nonce was accepted")
	}
}
