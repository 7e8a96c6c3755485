package mysqlctl

import "testing"

// MySQL 8.0 allows IGNORE_SERVER_IDS with GTIDs, and acknowledges what it ignores.
func TestIgnoringTheSourceIsAFilter(t *testing.T) {
	for ignored, want := range map[string]bool{"": false, "12": false, "1": true, "7, 1": true} {
		channel := row{"Source_Server_Id": "1", "Replicate_Ignore_Server_Ids": ignored}
		if got := new(Server).replicaStatus([]row{channel}, nil).Filtered; got != want {
			t.Errorf("IGNORE_SERVER_IDS=(%s): filtered is %v", ignored, got)
		}
	}
}

func TestBlackholeByDefaultIsAFilter(t *testing.T) {
	for engine, want := range map[string]int{"InnoDB": 0, "BLACKHOLE": 1} {
		found := problems(serverInfo{source: true, replica: true}, map[string]string{"default_storage_engine": engine}, &ReplicaStatus{AutoPos: true})
		if len(found) != want || want == 1 && found[0].Code != "HA-FILTER" {
			t.Errorf("%s: %v", engine, found)
		}
	}
}
