package applied

import (
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/go-mysql-org/go-mysql/replication"

	"ha/internal/statefile"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

// fakeServer has log files but no mysqld. The tests in package mysqlctl show that real servers get into these states.
type fakeServer struct {
	t           *testing.T
	dir         string
	status      flavor.ApplierStatus
	logs, relay []string
	doubts      []string
}

func (s *fakeServer) Applier(context.Context) (flavor.ApplierStatus, error) { return s.status, nil }

func (s *fakeServer) RelayLogs() ([]string, error) { return s.relay, nil }

func (s *fakeServer) WithBinaryLogs(_ context.Context, read func([]string) error) error {
	return read(s.logs)
}

func (*fakeServer) LacksPrimaryKey(context.Context, string, string) (bool, error) { return false, nil }

func (s *fakeServer) NoteSkip(how string) error { return s.Distrust(how) }

func (s *fakeServer) Distrust(why string) error {
	s.doubts = append(s.doubts, why)
	return nil
}

func event(kind replication.EventType, serverID uint32, body []byte) []byte {
	header := make([]byte, replication.EventHeaderSize)
	header[4] = byte(kind)
	binary.LittleEndian.PutUint32(header[5:], serverID)
	binary.LittleEndian.PutUint32(header[9:], uint32(len(header)+len(body)))
	return append(header, body...)
}

// write creates a log with transactions of the form GTID=ROW, and returns its path and its GTIDs.
func (s *fakeServer) write(name, transactions string) (path string, set gtid.Set) {
	log := slices.Clone(replication.BinLogFileHeader)
	for tx := range strings.FieldsSeq(transactions) {
		id, row, _ := strings.Cut(tx, "=")
		g := gtid.MustParse(id).State()[0]
		set = set.Union(g.Through())
		start := binary.LittleEndian.AppendUint64(nil, g.Number)
		start = binary.LittleEndian.AppendUint32(start, g.Domain)
		log = append(log, event(replication.MARIADB_GTID_EVENT, g.ServerID, append(start, 0))...)
		log = append(log, event(replication.WRITE_ROWS_EVENTv1, g.ServerID, fmt.Appendf(nil, "%-8.8s%s", name, row))...)
		log = append(log, event(replication.XID_EVENT, g.ServerID, []byte(name))...)
	}
	path = filepath.Join(s.dir, name)
	must(s.t, os.WriteFile(path, log, 0o600))
	return path, set
}

// newServer returns a replica with the server_id 9.
func newServer(t *testing.T, received, logged, applied string, running int) *fakeServer {
	s := &fakeServer{t: t, dir: t.TempDir()}
	relay, inRelay := s.write("relay.1", received)
	log, inLog := s.write("binlog.1", logged)
	s.relay, s.logs = []string{relay}, []string{log}
	position := gtid.MustParse(applied)
	s.status = flavor.ApplierStatus{Channels: 1, Running: running, Receivers: running, ServerID: 9,
		Logged: inLog, Applied: position, Executed: position, Received: inRelay.Pending(position)}
	return s
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestMismatches(t *testing.T) {
	const stopped, running = 0, 1
	for _, c := range []struct {
		name, received, logged, applied string
		appliers                        int
		mismatched                      bool
		resumeAt                        string
	}{
		{"in step", "0-1-1=a 0-1-2=b", "0-1-1=a 0-1-2=b", "0-1-2", running, false, ""},
		{"committing", "0-1-1=a 0-1-2=b", "0-1-1=a 0-1-2=b", "0-1-1", running, false, ""},
		{"one changed nothing", "0-1-1=a 0-1-2= 0-1-3=c", "0-1-1=a 0-1-3=c", "0-1-3", running, false, ""},
		{"its own statement", "0-1-1=a 0-1-2=b", "0-1-1=a 0-9-2=flush 0-1-2=b", "0-1-2", running, false, ""},
		{"logged but not recorded", "0-1-1=a 0-1-2=b", "0-1-1=a 0-1-2=b", "0-1-1", stopped, false, "0-1-2"},
		{"split, and idle", "0-1-1=ab", "0-1-1=a 0-1-2=b", "0-1-1", running, true, ""},
		{"split, and passed", "0-1-1=ab 0-1-2=c", "0-1-1=a 0-1-2=b 0-1-2=c", "0-1-2", running, true, ""},
		{"split, and stopped", "0-1-1=ab 0-1-2=c", "0-1-1=a 0-1-2=b", "0-1-1", stopped, true, ""},
		{"stopped within a split", "0-1-1=a 0-1-2=bc", "0-1-1=a 0-1-2=b", "0-1-1", stopped, true, ""},
		{"no relay log", "", "0-1-1=a 0-1-2=b", "0-1-1", stopped, true, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newServer(t, c.received, c.logged, c.applied, c.appliers)
			resumeAt, err := New(s, s.dir).CheckStopped(t.Context())
			must(t, err)
			_, recorded := New(s, s.dir).Mismatch()
			if recorded != c.mismatched || (len(s.doubts) > 0) != c.mismatched || resumeAt.String() != c.resumeAt {
				t.Errorf("recorded: %v, doubts: %q, resumes at %q", recorded, s.doubts, resumeAt)
			}
		})
	}
}

func TestReorderedDomains(t *testing.T) {
	for _, c := range []struct {
		name, received, logged, applied string
		reorders, doubted               bool
	}{
		{"in order", "", "0-1-1=a 7-1-1=b", "0-1-1,7-1-1", false, false},
		{"in any order", "", "0-1-1=a 7-1-1=b", "0-1-1,7-1-1", true, true},
		{"a domain that is no longer written", "0-1-3=c", "0-1-1=a 0-1-2=b", "0-1-2,7-1-1", true, false},
		{"the overtaken transaction still waits", "0-1-2=a 7-1-1=b", "7-1-1=b", "0-1-1,7-1-1", true, true},
	} {
		s := newServer(t, c.received, c.logged, c.applied, 1)
		s.status.ReordersDomains = c.reorders
		must(t, New(s, s.dir).Check(t.Context()))
		if (len(s.doubts) > 0) != c.doubted {
			t.Errorf("%s: %q", c.name, s.doubts)
		}
	}
}

func TestRestartedAgentChecksRotatedLogs(t *testing.T) {
	for _, damaged := range []bool{false, true} {
		s := newServer(t, "", "0-1-1=a", "0-1-1", 1)
		first := New(s, s.dir)
		must(t, first.Check(t.Context()))
		must(t, first.Save(t.Context()))
		if damaged {
			must(t, statefile.LogChecked.In(s.dir).Write(nil))
		}
		split, _ := s.write("binlog.2", "0-1-2=b 0-1-3=c 0-1-3=d")
		active, _ := s.write("binlog.3", "")
		s.logs = append(s.logs, split, active)
		must(t, New(s, s.dir).Check(t.Context()))
		if len(s.doubts) != 1 {
			t.Errorf("damaged record: %v, doubts: %q", damaged, s.doubts)
		}
	}
}

// A rebuild replaces the data directory, whose binary log often has the same name as the old one.
func TestProgressIsSavedAgainAfterARebuild(t *testing.T) {
	s := newServer(t, "", "0-1-1=a", "0-1-1", 1)
	c, record := New(s, s.dir), statefile.LogChecked.In(s.dir).String()
	for range 2 {
		must(t, c.Check(t.Context()))
		must(t, c.Save(t.Context()))
		must(t, os.Remove(record))
	}
}

func TestDamagedMismatchStillCounts(t *testing.T) {
	s := newServer(t, "", "0-1-1=a", "0-1-1", 1)
	must(t, statefile.Mismatched.In(s.dir).Write(nil))
	if _, err := New(s, s.dir).Confirm(t.Context(), s.status.Logged); err == nil {
		t.Error("the log is confirmed")
	}
}

// While the next GTID is logged but not applied, it may be the second half of the last transaction.
func TestConfirmWaitsForTheEndOfTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, "0-1-1=a 0-1-2=b", "0-1-1=a 0-1-2=b", "0-1-1", 1)
		checker, first := New(s, s.dir), s.status.Applied
		if set, err := checker.Confirm(t.Context(), first); err == nil {
			t.Errorf("confirmed too early: %s", set)
		}
		s.status.Applied, s.status.Executed = s.status.Logged, s.status.Logged
		if set, err := checker.Confirm(t.Context(), first); err != nil || !set.Equal(s.status.Logged) {
			t.Errorf("confirmed %s: %v", set, err)
		}
	})
}
