package agent

import (
	"os"
	"testing"

	"ha/agent/archive"
	"ha/agent/logstore"
	"ha/coded"
)

func TestArchiveDoesNotSpanAReset(t *testing.T) {
	dir := t.TempDir()
	if err := beganAfterReset(dir, "first"); err != nil {
		t.Fatalf("an empty archive: %v", err)
	}
	if err := os.WriteFile(logstore.Name(dir, 1), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := beganAfterReset(dir, "first"); err != nil {
		t.Errorf("an archive that began after the reset: %v", err)
	}
	if err := beganAfterReset(dir, "second"); coded.Word(err) != archive.CodeDiverged {
		t.Errorf("an archive from before the reset: %v", err)
	}
}
