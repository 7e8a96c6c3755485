package stage

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// BuildRelease builds ha as it was at a commit. It skips the test if the clone lacks that commit.
func BuildRelease(t testing.TB, commit string) string {
	t.Helper()
	if err := exec.CommandContext(t.Context(), "git", "cat-file", "-e", commit+"^{commit}").Run(); err != nil {
		t.Skipf("NOT TESTED: an earlier release: this clone lacks %s (git fetch --unshallow gets it)", commit)
	}
	dir := t.TempDir()
	script := `set -o pipefail; git -C "$(git rev-parse --show-toplevel)" archive "$0" | tar -x -C "$1" && cd "$1" && go build -trimpath -o "$1/ha" .`
	build := exec.CommandContext(t.Context(), "bash", "-c", script, commit, dir)
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build %s: %v\n%s", commit, err, out)
	}
	return filepath.Join(dir, "ha")
}
