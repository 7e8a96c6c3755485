package tablecopy

import (
	"slices"
	"testing"
)

func TestDirectoryIsRemoved(t *testing.T) {
	got := directory.ReplaceAllString(`ENGINE=InnoDB DATA DIRECTORY='/a''b/' (PARTITION p DATA DIRECTORY = '/c' COMMENT 'd')`, "")
	if got != "ENGINE=InnoDB (PARTITION p COMMENT 'd')" {
		t.Errorf("got %s", got)
	}
}

func TestStatements(t *testing.T) {
	got := statements("DO ';'; DO `a;` /*M! , 1 */;\n-- it's;\nDO \"\\\";\";\nDELIMITER ;;$\nBEGIN DO 1;; END\n;;$\nDELIMITER ;\nDO 2;\n-- end;\n")
	want := []string{"DO ';'", "DO `a;` /*M! , 1 */", "-- it's;\nDO \"\\\";\"", "BEGIN DO 1;; END", "DO 2"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}
