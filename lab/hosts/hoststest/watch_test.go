package hoststest

import (
	"strings"
	"testing"
)

func TestMemberSocket(t *testing.T) {
	for command, want := range map[string]string{
		"mysqld --port=3306 --socket=/var/run/mysqld/mysqld.sock":    "/run/mysqld/mysqld.sock",
		"mysqld --socket=/var/lib/ha/restore.sock --skip-networking": "",
		"mysqld --version": "",
		"":                 "",
	} {
		cmdline := strings.ReplaceAll(command, " ", "\x00") + "\x00"
		if got := memberSocket(cmdline); got != want {
			t.Errorf("%q has the socket %q, want %q", command, got, want)
		}
	}
}
