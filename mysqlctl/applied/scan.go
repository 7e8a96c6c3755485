// This file follows the binary logs from one file to the next.

package applied

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"ha/internal/platform"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

// findings describes a part of the binary logs.
type findings struct {
	newFile      bool
	last         gtid.DomainGTID
	reused       string // the first GTID that was logged twice
	recomputed   string // a statement that may have given other rows than on the primary
	skipped      string // a transaction that a client has committed as an empty one
	counters     bool   // see logScan.counters
	mixesDomains bool
	unreadable   string
}

type logScan struct {
	file     string // the name of the current log; "" selects the newest, and an unknown name the oldest
	fileID   string
	gtids    binlog.GTIDScanner
	damaged  bool // the rest of the current log cannot be read
	previous gtid.DomainGTID
	found    findings
	// reported has the recomputed statements and the skipped transactions, so that a second scan of a file does not report that again.
	reported gtid.Set
	// counters await a look at their tables. examined has all that were put there.
	counters []binlog.Counter
	examined gtid.Set
}

// advance reads what was added to the logs, which are given oldest first.
func (s *logScan) advance(files []string) error {
	first := len(files) - 1
	if s.file != "" {
		first = slices.IndexFunc(files, func(path string) bool { return filepath.Base(path) == s.file })
	}
	for _, path := range files[max(first, 0):] {
		switch err := s.read(path); {
		case errors.Is(err, fs.ErrNotExist): // it has just been purged
		case errors.Is(err, binlog.ErrUnreadable):
			s.damaged = true
			s.found.unreadable = s.file + ": " + err.Error()
		case err != nil:
			return err
		}
	}
	return nil
}

func (s *logScan) read(path string) error {
	id, err := platform.FileID(path)
	if err != nil {
		return err
	}
	name := filepath.Base(path)
	if name != s.file || id != s.fileID {
		s.file, s.fileID = name, id
		s.gtids, s.damaged = binlog.GTIDScanner{}, false
		s.found.newFile = true
	}
	if s.damaged {
		return nil
	}
	err = s.gtids.Scan(path, s.note)
	if errors.Is(err, binlog.ErrUnreadable) { // the file may have been truncated or replaced since the last scan
		s.gtids = binlog.GTIDScanner{}
		err = s.gtids.Scan(path, s.note)
	}
	for _, tx := range s.gtids.Recomputed {
		s.noteRecomputed(tx)
	}
	for _, tx := range s.gtids.Emptied {
		s.noteEmptied(tx)
	}
	s.gtids.Emptied = nil
	for _, c := range s.gtids.Counters {
		if !s.reported.Union(s.examined).Has(c.Tx.UUID, c.Tx.Tag, c.Tx.Number) {
			s.counters = append(s.counters, c)
			s.examined = s.examined.Union(c.Tx.GTID())
			s.found.counters = true
		}
	}
	return err
}

func (s *logScan) noteRecomputed(tx binlog.TxHeader) {
	if !s.reported.Has(tx.UUID, tx.Tag, tx.Number) {
		s.report(tx)
	}
}

func (s *logScan) noteEmptied(tx binlog.TxHeader) {
	if !s.reported.Has(tx.UUID, tx.Tag, tx.Number) {
		s.found.skipped = tx.String()
		s.reported = s.reported.Union(tx.GTID())
	}
}

func (s *logScan) report(recomputed binlog.TxHeader) {
	s.found.recomputed = recomputed.String()
	set, _ := gtid.Parse(recomputed.String()) // on MariaDB, that includes the earlier ones
	s.reported = s.reported.Union(set)
}

func (s *logScan) note(g gtid.DomainGTID, reused bool) {
	s.found.last = g
	if reused && s.found.reused == "" {
		s.found.reused = g.String()
	}
	if s.previous.Number != 0 && s.previous.Domain != g.Domain {
		s.found.mixesDomains = true
	}
	s.previous = g
}

// endRun notes that the applier has stopped, so that no later transaction can overtake the logged ones.
func (s *logScan) endRun() { s.previous = gtid.DomainGTID{} }
