package archive

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ha/backup/objects"
	"ha/internal/history"
	"ha/mysqlctl/gtid"
)

func indexOf(t *testing.T, logs Logs) *Index {
	t.Helper()
	x, err := new(Indexer).Read(t.Context(), logs)
	ok(t, err)
	return &x
}

func upTo(n int64) gtid.Set {
	return gtid.MustParse(fmt.Sprintf("3e11fa47-71ca-11e1-9e33-c80aa9429562:1-%d", n))
}

func nthPiece(n int64) string { return piece{1, 100 * (n - 1), 100 * n}.name() }

// putHeader writes the header of an archive's nth piece, which has the transaction n+1.
func putHeader(t *testing.T, dir string, n int64, of history.History) {
	t.Helper()
	h := header{Format: pieceFormat, Cluster: of.Cluster, History: of.ID, Before: upTo(n), After: upTo(n + 1)}
	text, err := h.line()
	ok(t, err)
	ok(t, objects.Write(t.Context(), Dir(dir).stored("").pieces, nthPiece(n), text))
}

func TestIndexNamesUnusablePieces(t *testing.T) {
	own := history.First("c")
	for name, c := range map[string]struct {
		piece int64
		want  string
	}{
		"lost":           {2, "is missing"},
		"newest lost":    {3, "is missing"},
		"damaged":        {2, "is damaged"},
		"newest damaged": {3, "is damaged"},
		"foreign":        {1, "belongs to the history x-1"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			for n := range int64(3) {
				putHeader(t, dir, n+1, own)
			}
			text, err := json.Marshal(state{Last: nthPiece(3), After: upTo(4), Line: history.Line{own}})
			ok(t, err)
			ok(t, os.WriteFile(filepath.Join(dir, PiecesDir, stateFile), text, 0o600))
			switch path := filepath.Join(dir, PiecesDir, nthPiece(c.piece)); c.want {
			case "is missing":
				ok(t, os.Remove(path))
			case "is damaged":
				ok(t, os.Truncate(path, 20))
			default:
				putHeader(t, dir, c.piece, history.First("x"))
			}
			var indexer Indexer
			x, err := indexer.Read(t.Context(), Open(dir, ""))
			if err != nil || len(x.Logs) != 3 || !x.Logs[2].After.Equal(upTo(4)) {
				t.Fatalf("%+v, %v", x.Logs, err)
			}
			for _, l := range x.Logs {
				if bad := l.Name == nthPiece(c.piece); bad != (l.Damage != "") || bad && (!strings.Contains(l.Damage, c.want) || l.Missing != (c.want == "is missing")) {
					t.Errorf("%+v", l)
				}
			}
			putHeader(t, dir, c.piece, own)
			if x, err = indexer.Read(t.Context(), Open(dir, "")); err != nil || x.Logs[c.piece-1].Damage != "" {
				t.Errorf("after the piece was put back: %+v, %v", x.Logs, err)
			}
		})
	}
}
