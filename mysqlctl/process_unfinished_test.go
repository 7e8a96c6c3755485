package mysqlctl

import (
	"os"
	"testing"
	"testing/fstest"

	"ha/internal/fsutil"
)

func TestOnlyAnUnfinishedServerIsDiscarded(t *testing.T) {
	for name, tc := range map[string]struct {
		files fstest.MapFS
		kept  bool
	}{
		"interrupted":            {fstest.MapFS{"ibdata1": {}, "mysql/a": {}, initializingFile: {}}, false},
		"finished":               {fstest.MapFS{"ibdata1": {}, "mysql/a": {}}, true},
		"data were copied there": {fstest.MapFS{"ibdata1": {}, "shop/a": {}, initializingFile: {}}, true},
	} {
		s := New(Config{DataDir: t.TempDir()}, nil)
		if err := os.CopyFS(s.cfg.DataDir, tc.files); err != nil {
			t.Fatal(err)
		}
		if ok, err := s.Initialized(); err != nil || ok != tc.kept {
			t.Errorf("%s: initialized: %v, %v", name, ok, err)
		}
		if err := s.discardUnfinished(); err != nil || fsutil.Exists(s.Files.inDir("ibdata1")) != tc.kept {
			t.Errorf("%s: want kept=%v: %v", name, tc.kept, err)
		}
	}
}
