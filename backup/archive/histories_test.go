package archive

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"ha/internal/fsutil"
	"ha/internal/history"
)

func TestDirFor(t *testing.T) {
	own, other := history.Line{history.First("c")}, history.Line{history.First("x")}
	for name, c := range map[string]struct {
		label, piece     history.Line
		continues, apart bool
	}{
		"empty":                          {},
		"own":                            {label: own, piece: own},
		"another history":                {label: other, continues: true, apart: true},
		"own, with the label lost":       {piece: own},
		"another, with the label lost":   {piece: other, continues: true, apart: true},
		"own, of an earlier release":     {piece: history.Line{{}}, continues: true},
		"another, of an earlier release": {piece: history.Line{{}}, apart: true},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			ok(t, errors.Join(Dir(root).label(t.Context(), c.label), os.WriteFile(filepath.Join(root, resetFile), []byte("reset"), 0o600)))
			if c.piece != nil {
				putHeader(t, root, 1, c.piece.Current())
			}
			want := root
			if c.apart {
				want = filepath.Join(root, historiesDir, "c-1")
			}
			for _, continues := range []bool{c.continues, true} { // the cluster may later reach the other history's GTIDs
				got, err := DirFor(t.Context(), root, own, func(end Log, reset string) (bool, error) {
					return continues && end.After.Equal(upTo(2)) && reset == "reset", nil
				})
				if err != nil || got != want {
					t.Errorf("got %s, want %s: %v", got, want, err)
				}
			}
			if all, err := All(root, ""); err != nil || string(dirOf(all[len(all)-1])) != want {
				t.Errorf("the archives are %v: %v", all, err)
			}
		})
	}
	unmounted := filepath.Join(t.TempDir(), "none")
	if _, err := DirFor(t.Context(), unmounted, own, nil); err == nil || fsutil.Exists(unmounted) {
		t.Errorf("a missing directory: %v", err)
	}
}
