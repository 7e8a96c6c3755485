package stage

import (
	"os"
	"path/filepath"
	"testing"
)

func TestCheckKills(t *testing.T) {
	for line, ok := range map[string]bool{
		`level=INFO msg="mysqld started" pid=7`:                                          true,
		`level=WARN msg="killing mysqld" pid=7 reason=not-fenced cause="a commit waits"`: true,
		`level=WARN msg="killing mysqld" pid=7 reason=slow cause="it is slow"`:           false,
		`level=WARN msg="killing mysqld" pid=7`:                                          false,
	} {
		log := filepath.Join(t.TempDir(), "agent.log")
		if err := os.WriteFile(log, []byte(line+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := CheckKills([]string{log}); (err == nil) != ok {
			t.Errorf("%s: %v", line, err)
		}
	}
}

func TestOnlyEarlyAgentsMayKillWithoutAReason(t *testing.T) {
	for line, ok := range map[string]bool{
		`level=WARN msg="killing mysqld" pid=7`:                                true,
		`level=WARN msg="killing mysqld" pid=7 reason=slow cause="it is slow"`: false,
	} {
		log := filepath.Join(t.TempDir(), "agent.log")
		if err := os.WriteFile(log, []byte(line+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := checkKills([]string{log}, true); (err == nil) != ok {
			t.Errorf("%s: %v", line, err)
		}
	}
}
