package statefile

import (
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the tables in docs/reference/files.md")

// directWrites counts the places that create a file without [Path.Write].
var directWrites = map[string]int{
	// Declared files that are written in place or with another owner.
	"agent/node/lease/lease.go":    1,
	"raftnode/mark.go":             1,
	"raftnode/watchdog.go":         1,
	"mysqlctl/logstore/marks.go":   1,
	"mysqlctl/source_scheduler.go": 1,
	"xtra/journal.go":              3,

	// Configuration, data, logs, locks and input for other programs.
	"agent/localdb/server.go":        1,
	"agent/secrets/secrets.go":       1,
	"backup/archive/cut.go":          3,
	"internal/apparmor/apparmor.go":  1,
	"health/doctor/host.go":          1,
	"mysqlctl/binlog/compress.go":    1,
	"mysqlctl/binlog/replay.go":      2,
	"mysqlctl/binlog_location.go":    1,
	"mysqlctl/replay/replay.go":      1,
	"mysqlctl/binlog_rewrite.go":     2,
	"mysqlctl/binlog_truncate.go":    1,
	"mysqlctl/datadir/persisted.go":  2,
	"mysqlctl/process_initfile.go":   1,
	"mysqlctl/process_initialize.go": 1,
	"mysqlctl/process_initresult.go": 1,
	"mysqlctl/process_start.go":      1,
	"mysqlctl/status_disk.go":        1,
	"xtra/lock.go":                   1,
	"xtra/manifest.go":               1,
	"xtra/stream.go":                 1,
}

// The other packages of backup and commands mostly write their users' files, and are not searched.
func TestNoUndeclaredFile(t *testing.T) {
	creates := regexp.MustCompile(`fsutil\.(Replace|Install)|os\.(WriteFile|O_CREATE|Create\()`)
	exempt := regexp.MustCompile(`_test\.go$|test/|^internal/(fsutil|statefile)/`)
	t.Chdir("../..")
	for top := range strings.FieldsSeq("agent backup/archive backup/scheduler gossip internal mysqlctl router vip xtra") {
		err := filepath.WalkDir(top, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || filepath.Ext(path) != ".go" || exempt.MatchString(path) {
				return err
			}
			text, err := os.ReadFile(path)
			if len(creates.FindAll(text, -1)) > directWrites[path] {
				t.Errorf("%s creates a file: declare it in files.go, or add it to directWrites if it holds no state", path)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// The page has one generated table for each place, in their order.
func TestReferencePage(t *testing.T) {
	const (
		page   = "../../docs/reference/files.md"
		header = "| File | Contents | If it is damaged |\n|---|---|---|\n"
	)
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	tables := regexp.MustCompile(regexp.QuoteMeta(header) + `(\|.*\n)*`)
	place := Agent
	want := tables.ReplaceAllStringFunc(string(text), func(string) string {
		table := header
		for _, f := range All() {
			if f.Place == place {
				table += fmt.Sprintf("| `%s` | %s | %s |\n", f.Name, f.Holds, strings.TrimSuffix(f.IfDamaged+": "+f.Remedy, ": "))
			}
		}
		place++
		return table
	})
	switch {
	case place != Elsewhere+1:
		t.Errorf("the page has %d tables", place)
	case *rewrite:
		if err := os.WriteFile(page, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	case want != string(text):
		t.Error("files.md is out of date: go test ./internal/statefile -rewrite")
	}
}
