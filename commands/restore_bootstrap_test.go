package commands

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ha/internal/coded"
)

// With bootstrap_expect every host has a join list, including the host restored for a new cluster.
func TestRestoreForNewClusterWithBootstrapExpect(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "ha.toml")
	text := fmt.Sprintf("join = [\"127.0.0.1\", \"127.0.0.2\"]\nbootstrap_expect = 2\ndata_dir = %q\nruntime_dir = %[1]q\n[mysql]\nmysqld = \"/bin/true\"\n", dir)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	run := func(more ...string) error {
		args := append([]string{"ha", "restore", "--config", file, "--binlogs", dir}, more...)
		return newApp(io.Discard, io.Discard).RunContext(t.Context(), append(args, filepath.Join(dir, "no-backup")))
	}
	if err := run(); coded.ExitCode(err) != coded.ExitUsage || !strings.Contains(err.Error(), "join") {
		t.Errorf("without --found: %v", err)
	}
	if err := run("--found"); coded.CodeOf(err) != coded.CodeBadBackup { // the restore gets as far as reading the backup
		t.Errorf("with --found: %v", err)
	}
}
