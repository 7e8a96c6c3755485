package nodetest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
)

var errNoData = errors.New("fake mysqld: no data")

// Data is the content of a data directory. In a group it moves with the directory's files.
type Data struct {
	UUID     string
	Executed gtid.Set          // in the engine
	Logged   gtid.Set          // in the binary log
	Received gtid.Set          // by the replication channel
	Source   mysqlctl.Source   // of the replication channel; without a Host there is no channel
	Rows     map[string]string // content of the executed transactions, by GTID

	sourceUUID string
	next       uint64 // the last GTID number that this server assigned
	binlog     []loggedTxn
	fileAt     int         // index at which the last binary log file begins
	purged     gtid.Set    // executed and not in the binary log
	relay      []loggedTxn // received and not applied
	unsynced   int         // how many of the last received transactions a power loss can take
	accounts   map[string]account
	cluster    string
}

// txn is a transaction with its content, because equal GTIDs do not prove equal rows.
type txn struct {
	key  string // GTID
	set  gtid.Set
	body string
}

type loggedTxn struct {
	*txn
	at time.Time // when it was logged, or when the applier can begin a received transaction
}

// setOf returns the GTID set of some transactions.
func setOf(log []loggedTxn) (set gtid.Set) {
	for _, t := range log {
		set = set.Union(t.set)
	}
	return set
}

func newData() *Data { return &Data{Rows: map[string]string{}, accounts: map[string]account{}} }

// has reports whether the transaction was received or executed.
func (d *Data) has(t *txn) bool { return d.Executed.Contains(t.set) || d.Received.Contains(t.set) }

// execute commits in the engine. Some bodies have side effects.
func (d *Data) execute(t *txn) {
	d.Executed = d.Executed.Union(t.set)
	d.Rows[t.key] = t.body
	switch words := strings.Fields(t.body); {
	case len(words) == 3 && words[0] == "account":
		d.accounts[words[1]] = account{password: words[2], locked: d.accounts[words[1]].locked}
	case len(words) == 2 && words[0] == "unlock":
		d.accounts[words[1]] = account{password: d.accounts[words[1]].password}
	case len(words) == 2 && words[0] == "cluster":
		d.cluster = words[1]
	}
}

func (d *Data) writeBinlog(t *txn) {
	d.binlog = append(d.binlog, loggedTxn{t, time.Now()})
	d.Logged = d.Logged.Union(t.set)
}

// CloneFiles writes the files that a server from [New] clones. Each contains the word "new".
func CloneFiles(dir string) error { return writeFiles(dir, "new") }

func writeFiles(dir, content string) error {
	if err := os.MkdirAll(filepath.Join(dir, "mysql"), 0o750); err != nil {
		return err
	}
	return errors.Join(os.WriteFile(filepath.Join(dir, "ibdata1"), []byte(content), 0o640),
		os.WriteFile(filepath.Join(dir, "mysql.ibd"), []byte(content), 0o640))
}

// fileContent returns what writeFiles wrote to the data directory, or "".
func (s *State) fileContent() string {
	content, err := os.ReadFile(filepath.Join(s.Dir, "ibdata1"))
	if err != nil {
		return ""
	}
	return string(content)
}

// store writes files that represent d.
func (g *Group) store(dir string, d *Data) error {
	key := fmt.Sprintf("data %d", len(g.data)+1)
	g.data[key] = d
	return writeFiles(dir, key)
}

// load finds the data of a stopped server in a group, whose directory may have been swapped or wiped.
func (s *State) load() error {
	if s.Running || !s.networked() {
		return nil
	}
	s.Data = s.group.data[s.fileContent()]
	s.Empty = s.Data == nil
	if s.Empty {
		s.Data = newData()
		return errNoData
	}
	return nil
}

// ServerID returns the configured server_id.
func (s *Server) ServerID() (id uint32, kept bool, err error) {
	defer s.lock()()
	return s.ID, false, nil
}

// ServerUUIDOnDisk returns "" for a clone that was never started.
func (s *Server) ServerUUIDOnDisk() (string, error) {
	defer s.lock()()
	if err := s.load(); err != nil || !s.copyStarted && s.fileContent() == "new" {
		return "", err
	}
	return s.UUID, nil
}

// OfflinePosition returns what a stopped server will have executed after crash recovery.
func (s *Server) OfflinePosition() (gtid.Set, error) {
	defer s.lock()()
	if s.Running {
		return gtid.Set{}, mysqlctl.ErrRunning
	}
	if err := s.load(); err != nil {
		return gtid.Set{}, err
	}
	s.Log = append(s.Log, "OfflinePosition")
	return s.Executed.Union(s.Logged), s.Fail["OfflinePosition"]
}

// OfflineReceived returns the received transactions.
func (s *Server) OfflineReceived() (gtid.Set, error) {
	defer s.lock()()
	return s.Received, s.Fail["OfflineReceived"]
}

// TruncateBinlog removes the transactions that are not in keep from the end of the last binary log file, provided that
// the engine has not committed them. The server then gets a new UUID.
func (s *Server) TruncateBinlog(ctx context.Context, keep gtid.Set) (mysqlctl.Truncation, error) {
	defer s.lock()()
	s.Log = append(s.Log, "cut")
	if s.Running {
		return mysqlctl.Truncation{}, fmt.Errorf("%w: %w", mysqlctl.ErrNoTruncation, mysqlctl.ErrRunning)
	}
	if err := s.load(); err != nil {
		return mysqlctl.Truncation{}, err
	}
	if at := slices.IndexFunc(s.binlog, func(t loggedTxn) bool { return !keep.Contains(t.set) }); at >= 0 {
		for _, t := range s.binlog[at:] {
			committed := at < s.fileAt || s.Executed.Contains(t.set) || strings.Contains(t.body, Nontransactional)
			if committed || keep.Contains(t.set) {
				return mysqlctl.Truncation{}, fmt.Errorf("%w: %s", mysqlctl.ErrNoTruncation, t.key)
			}
		}
		s.binlog = s.binlog[:at]
	}
	removed := s.Logged.Beyond(keep)
	if removed.Count() > 0 {
		s.Logged, s.UUID, s.next = s.Logged.Intersect(keep), s.group.newUUID(), 0
		s.rollBackLastCommit()
	}
	return mysqlctl.Truncation{Removed: removed, Transactions: int(removed.Count())}, ctx.Err()
}

// Clone copies the donor's data, without its identity and its logs, to dir.
func (s *Server) Clone(ctx context.Context, donor mysqlctl.Source, dir string, _ int64, progress func(mysqlctl.CloneProgress)) error {
	s.delay(time.Second)
	var onClone func(context.Context, string) error
	if err := s.read(ctx, "Clone", func() { s.Log, onClone = append(s.Log, "Clone"), s.OnClone }); err != nil {
		return err
	}
	progress(mysqlctl.CloneProgress{Done: 5, Estimate: 10})
	switch {
	case onClone != nil:
		return onClone(ctx, dir)
	case !s.networked():
		return CloneFiles(dir)
	}
	defer s.lock()()
	d := s.group.at(donor.Host)
	if d == nil || !s.group.net.Reaches(s.host, d.host) || !s.group.net.Reaches(d.host, s.host) {
		return errors.New("fake clone: the donor does not answer")
	}
	return s.group.store(dir, &Data{Executed: d.Executed, purged: d.Executed, Source: d.Source, cluster: d.cluster,
		Rows: maps.Clone(d.Rows), accounts: maps.Clone(d.accounts)})
}
