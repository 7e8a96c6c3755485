package backup

import (
	"maps"
	"strings"
	"testing"

	"ha/config/settings"
	"ha/mysqlctl"
	"ha/xtra"
)

func TestRestoreSaysWhichValuesItReplaces(t *testing.T) {
	original := ClusterRecord{
		Format:   recordFormat,
		Settings: map[string]map[string]string{settings.Hosts: {"mysql.options.innodb_lock_wait_timeout": "17"}},
		Server: &mysqlctl.Behaviour{
			Options: map[string]string{"event_scheduler": "ON", "innodb_lock_wait_timeout": "33", "default_time_zone": "+02:00"},
		},
	}
	notes := ""
	r := Restore{
		Server:  mysqlctl.Config{Options: []string{"--event-scheduler=OFF", "--default-time-zone=+00:00"}},
		Note:    func(text string) { notes += text + "\n" },
		catalog: &Catalog{records: map[string]ClusterRecord{"": original}},
	}
	if err := r.checkOptions(t.Context(), &xtra.Manifest{}); err != nil {
		t.Fatal(err)
	}
	got := r.inheritedRecord(t.Context(), &Restored{}).Settings[settings.Hosts]
	want := map[string]string{"mysql.options.innodb_lock_wait_timeout": "17", "mysql.options.default_time_zone": "+02:00"}
	if !maps.Equal(got, want) {
		t.Errorf("the settings are %v, want %v", got, want)
	}
	for _, named := range []string{"innodb_lock_wait_timeout=33", "+00:00", "event_scheduler"} {
		if !strings.Contains(notes, named) {
			t.Errorf("no note names %s:\n%s", named, notes)
		}
	}
}
