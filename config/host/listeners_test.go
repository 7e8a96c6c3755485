package host

import (
	"net/netip"
	"testing"
)

//ha:package mysql=test mariadb=long mysql-9=release

func TestListeners(t *testing.T) {
	v4 := tempFile(t, `  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
   0: 0100000A:0CEA 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 1
   1: 0200000A:0CEA 0300000A:C000 01 00000000:00000000 00:00000000 00000000     0        0 1
   2: 00000000:0016 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 1
`)
	v6 := tempFile(t, `  sl  local_address                         remote_address                        st
   0: 00000000000000000000000000000000:0CEB 00000000000000000000000000000000:0000 0A
   1: 000000FD000000000000000001000000:0CEA 00000000000000000000000000000000:0000 0A
`)
	on := readListeners(v4, v6, "/nonexistent")
	for _, c := range []struct {
		port int
		addr string
		want bool
	}{
		{3306, "10.0.0.1", true}, {3306, "10.0.0.2", false}, {3306, "fd00::1", true}, {3306, "fd00::2", false},
		{22, "10.0.0.9", true}, {22, "fd00::9", false}, {3307, "10.0.0.9", true}, {3307, "fd00::9", true}, {80, "10.0.0.1", false},
	} {
		if got := Accepts(on[c.port], netip.MustParseAddr(c.addr)); got != c.want {
			t.Errorf("%s port %d: %v, with %v", c.addr, c.port, got, on[c.port])
		}
	}
}
