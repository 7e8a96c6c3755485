package stage

import (
	"os"
	"path/filepath"
	"testing"
)

func TestCheckKills(t *testing.T) {
	for line, want := range map[string]struct{ ok, okIfEarly bool }{
		`level=INFO msg="mysqld started" pid=7`:                                          {true, true},
		`level=WARN msg="killing mysqld" pid=7 reason=not-fenced cause="a commit waits"`: {true, true},
		`level=WARN msg="killing mysqld" pid=7 reason=slow cause="it is slow"`:           {false, false},
		`level=WARN msg="killing mysqld" pid=7`:                                          {false, true},
	} {
		log := filepath.Join(t.TempDir(), "agent.log")
		if err := os.WriteFile(log, []byte(line+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := CheckKills([]string{log}); (err == nil) != want.ok {
			t.Errorf("%s: %v", line, err)
		}
		if err := checkKills([]string{log}, true); (err == nil) != want.okIfEarly {
			t.Errorf("%s: with early agents: %v", line, err)
		}
	}
}
