package commands

import (
	"strings"
	"testing"

	"ha/api"
)

func TestStoppedBackupsAllowADrill(t *testing.T) {
	for _, only := range []bool{true, false} {
		st := api.Status{Health: api.HealthDegraded, Verdict: &api.Verdict{OnlyBackups: only}, Nodes: []api.NodeStatus{{Name: "n1"}}}
		if err := checkDrillSafe(st); (err == nil) != only {
			t.Errorf("only backups: %t: %v", only, err)
		}
		if text := renderStatus(st, false, false); strings.Contains(text, "only the backups") != only {
			t.Errorf("only backups: %t:\n%s", only, text)
		}
	}
}
