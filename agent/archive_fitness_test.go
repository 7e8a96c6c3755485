package agent

import (
	"context"
	"os"
	"testing"
	"time"

	"ha/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/logstore"
	"ha/raftfsm"
)

func TestArchiveDoesNotSpanAReset(t *testing.T) {
	dir := t.TempDir()
	if err := beganAfterReset(dir, "first"); err != nil {
		t.Fatalf("an empty archive: %v", err)
	}
	if err := os.WriteFile(logstore.Name(dir, 1), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := beganAfterReset(dir, "first"); err != nil {
		t.Errorf("an archive that began after the reset: %v", err)
	}
	if err := beganAfterReset(dir, "second"); coded.Word(err) != coded.CodeArchiveDiverged {
		t.Errorf("an archive from before the reset: %v", err)
	}
}

// twoCommits is a server that sends two transactions. Its gtid_purged changes between them.
type twoCommits struct{ purged, later gtid.Set }

func (s *twoCommits) History(context.Context) (executed, purged gtid.Set, err error) {
	return s.purged, s.purged, nil
}

func (s *twoCommits) Dump(_ context.Context, _ gtid.Set, each func(mysqlctl.Sent) error) error {
	for range 2 {
		if err := each(mysqlctl.Sent{Begins: &mysqlctl.Begun{}}); err != nil {
			return err
		}
		s.purged = s.later
		time.Sleep(2 * archiveCheckEvery)
	}
	return nil
}

func TestArchiveDoesNotSpanAnImport(t *testing.T) {
	const own, imported = "11111111-1111-1111-1111-111111111111:1-5", "22222222-2222-2222-2222-222222222222:1-9"
	for later, want := range map[string]int{own: 2, own + "," + imported: 1} {
		source := fitSource{Source: &twoCommits{later: gtid.MustParse(later)}, state: func() raftfsm.State { return raftfsm.State{} },
			fitness: func(raftfsm.Use) raftfsm.Refusal { return raftfsm.Refusal{} }}
		got := 0
		err := source.Dump(t.Context(), gtid.MustParse(own), func(s mysqlctl.Sent) error {
			if s.Begins != nil {
				got++
			}
			return nil
		})
		if got != want || (err == nil) != (want == 2) {
			t.Errorf("gtid_purged %s: %d transactions and %v, want %d", later, got, err, want)
		}
	}
}
