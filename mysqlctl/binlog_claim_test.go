package mysqlctl

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

// The old data and their replacement use the same log location. Whichever is started finds its own
// log there, after a crash at any point of the swap.
func TestClaimAfterCrashes(t *testing.T) {
	for name, crash := range map[string]func(index string) error{
		"before":          func(string) error { return nil },
		"index put aside": func(index string) error { return os.Rename(index, quarantinedIndex(index, "old")) },
		"aside, and claimed": func(index string) error {
			return errors.Join(os.Rename(index, quarantinedIndex(index, "old")), own(index, "new"))
		},
		"begun": func(index string) error {
			return errors.Join(os.Rename(index, quarantinedIndex(index, "old")), own(index, "new"), os.WriteFile(index, []byte("new"), 0o600))
		},
	} {
		for _, next := range []string{"old", "new"} {
			t.Run(name+", "+next+" next", func(t *testing.T) {
				dir := t.TempDir()
				s := New(Config{DataDir: filepath.Join(dir, "data")}, nil)
				index := filepath.Join(dir, "bin.index")
				if err := errors.Join(os.WriteFile(index, []byte("old"), 0o600), own(index, "old"), crash(index)); err != nil {
					t.Fatal(err)
				}
				for _, id := range []string{next, "new", "old", "new", "old"} {
					place := logLocation{Base: filepath.Join(dir, "bin"), Index: index}
					if _, err := os.Stat(quarantinedIndex(index, "new")); id == "new" && errors.Is(err, fs.ErrNotExist) {
						place.Take = beginsLog
					}
					if err := s.Files.claim(place, id); err != nil {
						t.Fatalf("%s: %v", id, err)
					}
					text, err := os.ReadFile(index)
					if id == "new" && (errors.Is(err, fs.ErrNotExist) || len(text) == 0) { // mysqld begins it
						err = os.WriteFile(index, []byte("new"), 0o600)
						text = []byte("new")
					}
					if err != nil || string(text) != id || s.Files.indexOf(place, id) != index {
						t.Fatalf("%s has the log of %q, %v", id, text, err)
					}
				}
			})
		}
	}
}

func own(index, id string) error {
	return os.WriteFile(ownerFile(index), []byte(`{"id":"`+id+`"}`), 0o600)
}
