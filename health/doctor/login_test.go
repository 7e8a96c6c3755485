package doctor

import (
	"os"
	"path/filepath"
	"testing"
)

// The X Protocol's socket does not accept a classic client, even if it is listed first.
func TestListensAtSkipsXProtocol(t *testing.T) {
	h := &Host{Root: t.TempDir()}
	fd, net := h.path("/proc/7/fd"), h.path("/proc/7/net")
	const sockets = `Num       RefCount Protocol Flags    Type St Inode Path
0000000000000000: 00000002 00000000 00010000 0001 01 100 /run/another.sock
0000000000000000: 00000002 00000000 00010000 0001 01 101 /tmp/mysqlx.sock
0000000000000000: 00000002 00000000 00010000 0001 01 102 /srv/db.sock
`
	for _, err := range []error{
		os.MkdirAll(fd, 0o700), os.MkdirAll(net, 0o700), os.WriteFile(filepath.Join(net, "unix"), []byte(sockets), 0o600),
		os.Symlink("socket:[101]", filepath.Join(fd, "3")), os.Symlink("socket:[102]", filepath.Join(fd, "4")),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	if got := h.listensAt(7); got != "/srv/db.sock" {
		t.Errorf("got %q", got)
	}
}
