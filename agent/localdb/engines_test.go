package localdb

import "testing"

//ha:run none=test
func TestMissingEngines(t *testing.T) {
	own := map[string]string{enginesKey: "CSV INNODB"}
	for theirs, want := range map[string]string{"ARCHIVE CSV INNODB ROCKSDB": "ARCHIVE, ROCKSDB", "INNODB": "", "": ""} {
		if got := missingEngines(map[string]string{enginesKey: theirs}, own); got != want {
			t.Errorf("%q: got %q", theirs, got)
		}
	}
}
