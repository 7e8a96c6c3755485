package membership

import (
	"strings"
	"testing"
)

// An address with a leading + has answered.
func TestEveryAddressOfANameMustAnswer(t *testing.T) {
	for list, want := range map[string]string{
		"+10.0.0.1:1 +10.0.0.2:1":             "",
		"+10.0.0.1:1 10.0.0.2:1":              "10.0.0.2:1 (db:1)",
		"10.0.0.1:1 10.0.0.2:1":               "db:1",
		"db:1":                                "db:1",
		"+10.0.0.1:1 [fd00::1]:1 127.0.1.1:1": "",
		"+127.0.1.1:1 10.0.0.1:1 10.0.0.2:1":  "10.0.0.1:1 (db:1), 10.0.0.2:1 (db:1)",
	} {
		addrs, answered := strings.Fields(strings.ReplaceAll(list, "+", "")), map[string]bool{}
		for _, addr := range addrs {
			answered[addr] = strings.Contains(list, "+"+addr)
		}
		if got := strings.Join(unanswered("db:1", addrs, answered), ", "); got != want {
			t.Errorf("%s: waits for %q, want %q", list, got, want)
		}
	}
}
