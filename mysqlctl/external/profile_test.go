package external

import (
	"maps"
	"slices"
	"testing"
)

func TestCompareSeparatesLossesFromChanges(t *testing.T) {
	now := Profile{
		Variables: map[string]string{"lower_case_table_names": "1", "event_scheduler": "ON", "character_set_server": "utf8mb3"},
		Logins:    map[string]string{"used": "app@%", "unused": ""},
	}
	next := Profile{Variables: map[string]string{"lower_case_table_names": "0", "event_scheduler": "OFF", "character_set_server": "utf8"}}
	lost, changed := now.Compare(next, true, []string{"event_scheduler"})
	if got := slices.Sorted(maps.Keys(lost)); !slices.Equal(got, []string{"lower_case_table_names", "used"}) {
		t.Errorf("lost: %v", lost)
	}
	if !slices.Equal(changed, []string{`event_scheduler from "ON" to "OFF"`}) {
		t.Errorf("changed: %v", changed)
	}
}
