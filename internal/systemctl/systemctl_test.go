package systemctl

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestOutputKeepsAnswerAndComplaintApart(t *testing.T) {
	dir := t.TempDir()
	script := "#!/bin/sh\necho inactive\necho \"no $2\" >&2\nexit 3\n"
	if err := os.WriteFile(filepath.Join(dir, "systemctl"), []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir)
	answer, err := Output(t.Context(), "is-active", "ha.service")
	if answer != "inactive" || err == nil || !strings.HasSuffix(err.Error(), "exit status 3: no ha.service") {
		t.Errorf("%q, %v", answer, err)
	}

	t.Setenv("PATH", t.TempDir())
	if value := Property(t.Context(), "ha.service", "User"); value != "" {
		t.Errorf("without systemd: %q", value)
	}
}
