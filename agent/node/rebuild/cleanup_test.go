package rebuild

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ha/mysqlctl/gtid"
	"ha/raftfsm"
	"ha/xtra"
)

func TestOldDataAreReportedInEveryRole(t *testing.T) {
	const source, own = "aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa", "bbbbbbbb-bbbb-bbbb-bbbb-bbbbbbbbbbbb"
	old := xtra.Replaced{Known: true, Position: source + ":1-9," + own + ":1"}
	behind := gtid.MustParse(source + ":1-5")
	for role, r := range map[string]raftfsm.Report{
		"replica":              {SuperReadOnly: true, Executed: behind, Replica: &raftfsm.ReplicaReport{SourceUUID: source, IORunning: true}},
		"disconnected replica": {SuperReadOnly: true, Executed: behind, Replica: &raftfsm.ReplicaReport{SourceUUID: source}},
		"primary":              {Executed: gtid.MustParse(source + ":1-9")},
	} {
		r.Mysqld = raftfsm.MysqldRunning
		if why := whyKept(old, true, &r); !strings.HasSuffix(why, "lacks: "+own+":1") {
			t.Errorf("%s: %q", role, why)
		}
	}
}

func TestOldDataAreReportedAfterAnotherRebuild(t *testing.T) {
	p := xtra.Place{DataDir: filepath.Join(t.TempDir(), "data")}
	if err := os.Mkdir(p.Old(), 0o750); err != nil {
		t.Fatal(err)
	}
	if text := describeKept(p, ""); text != "" {
		t.Errorf("with nothing to keep: %q", text)
	}
	if err := p.KeepOld(); err != nil {
		t.Fatal(err)
	}
	if text := describeKept(p, ""); !strings.HasSuffix(text, "data.kept-1") {
		t.Errorf("%q does not name the directory", text)
	}
}
