package mysqlctl

import "testing"

func TestBlackholeByDefaultIsAFilter(t *testing.T) {
	for engine, want := range map[string]int{"InnoDB": 0, "BLACKHOLE": 1} {
		found := problems(true, map[string]string{"default_storage_engine": engine}, &ReplicaStatus{AutoPos: true})
		if len(found) != want || want == 1 && found[0].Code != "HA-FILTER" {
			t.Errorf("%s: %v", engine, found)
		}
	}
}
