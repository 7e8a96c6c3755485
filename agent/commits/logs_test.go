package commits

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestHeldLogs(t *testing.T) {
	var h heldLogs
	defer h.close()
	now, path := time.Now(), filepath.Join(t.TempDir(), "relay-bin.000001")
	for i, step := range []struct {
		size  int64 // of a file that replaces the previous one
		after time.Duration
		want  int
	}{{1, 0, 1}, {1, 0, 2}, {1, keepFor, 3}, {1, time.Second, 2}, {longTail, 0, 1}, {1, 0, 2}} {
		must(t, errors.Join(os.RemoveAll(path), os.WriteFile(path, nil, 0o600), os.Truncate(path, step.size)))
		now = now.Add(step.after)
		for range 2 {
			if h.update(now, []string{path + ".missing", path}); len(h.files) != step.want {
				t.Fatalf("step %d: %d files are open, want %d", i, len(h.files), step.want)
			}
		}
	}
}
