package auth

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"ha/router/protocol"
)

func TestDriversThatRefuseByDefault(t *testing.T) {
	for _, c := range []struct {
		name, version string
		want          bool
	}{
		{"Node-MySQL-2", "3.25.0", false}, {"Node-MySQL-2", "3.26.6", true}, {"Node-MySQL-2", "4.0.0", true},
		{"MariaDB Connector/J", "2.7.6", true}, {"libmysql", "8.4.2", true}, {"pymysql", "1.1", false}, {"", "", false},
	} {
		attributes := fmt.Appendf(nil, "\x0c_client_name%c%s\x0f_client_version%c%s", len(c.name), c.name, len(c.version), c.version)
		if got := refusesByDefault(protocol.Login{Attributes: attributes}); got != c.want {
			t.Errorf("%s %s: got %v", c.name, c.version, got)
		}
	}
}

func TestWillingClientsAreAskedAfterARestart(t *testing.T) {
	file, kind := filepath.Join(t.TempDir(), "clients"), clientKind{"u", "d"}
	if err := os.WriteFile(file, []byte("[{"), 0o600); err != nil {
		t.Fatal(err)
	}
	for run, want := range []bool{false, true, false} {
		v := emptyVault(t)
		v.RememberClients(file)
		if v.clients.mayAsk(kind, true) != want || v.clients.mayAsk(clientKind{"other", "d"}, true) {
			t.Errorf("run %d: asks %v", run, v.clients.willing)
		}
		v.clients.setWilling(kind, !want)
	}
}
