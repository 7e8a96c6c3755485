package backup

import (
	"encoding/json"
	"strings"
	"testing"
	"time"
	_ "time/tzdata" // the host may have no zone files

	"ha/config/settings"
	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/raftfsm"
	"ha/xtra"
)

func TestRestoreInAnotherZone(t *testing.T) {
	zone := func(name string) *time.Location {
		l, err := time.LoadLocation(name)
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	berlin := mysqlctl.DescribeZone(zone("Europe/Berlin"), 2026)
	for _, c := range []struct {
		name, recorded, host string
		hostOption, setSince string
		differs              bool
	}{
		{name: "other zone", recorded: berlin, host: "UTC", differs: true},
		{name: "same offset only in winter", recorded: berlin, host: "Africa/Lagos", differs: true},
		{name: "other name for the same times", recorded: berlin, host: "Europe/Paris"},
		{name: "zone not recorded", host: "UTC"},
		{name: "host names a zone", recorded: berlin, host: "UTC", hostOption: "+00:00"},
		{name: "host names SYSTEM", recorded: berlin, host: "UTC", hostOption: "SYSTEM", differs: true},
		{name: "cluster has named a zone since", recorded: berlin, host: "UTC", setSince: "+01:00"},
	} {
		t.Run(c.name, func(t *testing.T) {
			record, err := json.Marshal(ClusterRecord{Format: recordFormat, Server: &mysqlctl.Behaviour{HostZone: c.recorded}})
			if err != nil {
				t.Fatal(err)
			}
			m := xtra.Manifest{Began: time.Date(2026, time.March, 1, 0, 0, 0, 0, time.UTC), ClusterRecord: record}
			latest := ClusterRecord{Settings: map[string]map[string]string{settings.Hosts: {"mysql.options.default_time_zone": c.setSince}}}
			notes := ""
			r := Restore{catalog: &Catalog{records: map[string]ClusterRecord{"": latest}}, Note: func(text string) { notes += text }}
			if c.hostOption != "" {
				r.Server = mysqlctl.Config{Options: []string{"--default-time-zone=" + c.hostOption}}
			}
			if err := r.checkZone(t.Context(), m, zone(c.host)); err != nil || strings.Contains(notes, berlin) != c.differs {
				t.Errorf("a copy: %v, with the notes %q", err, notes)
			}
			r.Replace = func(ClusterRecord, Store, xtra.Manifest) ([]raftfsm.SharedRecord, error) { return nil, nil }
			err = r.checkZone(t.Context(), m, zone(c.host))
			if refused := err != nil && coded.CodeOf(err) == coded.CodeSettingsDiffer; refused != c.differs {
				t.Errorf("a replacement: %v", err)
			}
		})
	}
}
