package e2e

import (
	"os"
	"strings"
	"testing"

	"ha/internal/coded"
)

// A rebuilt server has new certificates, and can be a donor at once.
//
//ha:run mysql=long mariadb=ci mysql-9=long mariadb-11.8=long
func TestRebuildFromRebuiltDonor(t *testing.T) {
	e := newE2E(t, "127.0.233.0")
	donor := e.healthy().Primary
	primary := donor
	for _, n := range e.Nodes {
		if n.Name == primary {
			continue
		}
		if code, out := e.try("rebuild", "--node", n.Name, "--from", donor); code != coded.ExitOK {
			t.Fatalf("rebuild of %s from %s: exit %d\n%s", n.Name, donor, code, out)
		}
		log, err := os.ReadFile(e.AgentLog(n.Name))
		e.must(err)
		for line := range strings.Lines(string(log)) {
			if strings.Contains(line, "rebuild failed") {
				t.Errorf("the first attempt to rebuild %s from %s failed: %s", n.Name, donor, line)
			}
		}
		donor = n.Name
	}
	e.healthy()
	e.check()
}
