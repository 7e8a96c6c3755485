package auth

import (
	"strings"
	"testing"

	"github.com/go-mysql-org/go-mysql/mysql"
)

func TestDefinition(t *testing.T) {
	d := definition("CREATE USER `u`@`%` IDENTIFIED VIA ed25519 USING '" + strings.Repeat("ZWVl", 10) + "ZWU' OR parsec USING 'P1:" +
		strings.Repeat("c3Nz", 6) + ":" + strings.Repeat("a2tr", 10) + "a2s' OR mysql_native_password USING '*e6cc90b878b948c35e92b003c792c46c58c4af40'")
	for plugin, want := range map[string]string{
		ed25519: strings.Repeat("e", 32), parsec: "P\x01" + strings.Repeat("s", 18) + strings.Repeat("k", 32), native: "",
	} {
		if got := d.publicKey(plugin); string(got) != want {
			t.Errorf("%s: got %q, want %q", plugin, got, want)
		}
	}
	nonce := []byte("01234567890123456789")
	for password, want := range map[string]bool{"1": true, "2": false} {
		if s := d.recoverDigest(proof{native, nonce, mysql.CalcNativePassword(nonce, []byte(password))}); (s != nil) != want {
			t.Errorf("password %s: recovered %v", password, s)
		}
	}
}
