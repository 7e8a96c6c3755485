package doctor

import (
	"strings"
	"testing"
)

func TestDifferences(t *testing.T) {
	findings, advice := Differences(map[string]map[string]string{
		"n1": {"sql_mode": "ANSI", "max_connections": "100", "time_zone": "+00:00", "system_time_zone": "UTC"},
		"n2": {"sql_mode": "", "max_connections": "200", "time_zone": "+00:00", "system_time_zone": "CET"},
		"n3": {"sql_mode": "ANSI", "binlog_encryption": "1"},
		"n4": nil,
	})
	if len(findings) != 1 || !strings.HasPrefix(findings[0].Text, `sql_mode is "" on n2 but "ANSI" on n1, n3:`) {
		t.Errorf("findings: %v", findings)
	}
	if len(advice) != 1 || !strings.HasPrefix(advice[0].Text, "max_connections") {
		t.Errorf("advice: %v", advice)
	}
}
