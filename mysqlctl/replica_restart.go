// This file finds out, around a start of a MariaDB replica, what a crash or a run without ha has done to it.

package mysqlctl

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"ha/internal/fsutil"
	"ha/internal/statefile"
	"ha/internal/wait"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/datadir"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/option"
)

// unmanagedFile exists from the time at which ha learns that a replica has run without it, until its binary log is known
// to have no gap. It is empty until a gap is found.
var unmanagedFile = statefile.Unmanaged.Name

// replicatesByServerID reports whether this is a replica that ha identifies by its server_id.
func (s *Files) replicatesByServerID() bool {
	_, byServerID := s.identityServerID()
	return byServerID && !s.cfg.InspectOnly && fsutil.MayExist(s.inDir("master.info"))
}

// checkStoppedReplica reads the traces that a start would remove.
func (s *Server) checkStoppedReplica(userOpts option.Set) error {
	if !s.Files.replicatesByServerID() {
		return nil
	}
	if s.replicatedUnmanaged(cmp.Or(userOpts.Text("relay_log_info_file"), "relay-log.info")) {
		return s.Files.distrustUnmanaged()
	}
	return s.Files.distrustUnsynced()
}

// checkStartedReplica runs before ha starts replication, which would hide the difference between the binary log and the
// applier's position. An agent that adopts the server repeats it, because the previous one may have died during the start.
func (s *Server) checkStartedReplica(ctx context.Context) error {
	if !s.Files.replicatesByServerID() || !s.Process.StartedByAgent() {
		return nil
	}
	fl := s.Connections.flavor()
	if err := s.distrustInterrupted(ctx, fl); err != nil {
		return fmt.Errorf("check the last transaction that was applied: %w", err)
	}
	if err := s.purgeGap(ctx, fl); err != nil {
		return fmt.Errorf("purge the binary logs that lack what was replicated without ha: %w", err)
	}
	return nil
}

// distrustInterrupted marks the data as unverified if the applier died between logging a change and completing it,
// and crash recovery does not complete such a change. For InnoDB rows, it reads no log.
func (s *Server) distrustInterrupted(ctx context.Context, fl flavor.Flavor) error {
	set, err := fl.Interrupted(ctx, s.Connections.read)
	if err != nil || set.IsEmpty() {
		return err
	}
	files, filesErr := s.Files.binlogFiles()
	memory, memoryErr := s.Files.MemoryTables()
	if safe, err := binlog.SurviveCrash(files, set, oneOf(memory)); safe && cmp.Or(filesErr, memoryErr, err) == nil {
		return nil
	}
	return s.Files.markCrashed(set)
}

// distrustUnsynced marks the data as unverified if MyISAM or Aria rows were changed shortly before a crash, because a
// power loss can undo that even after the commit. A difference is left to an operator: if the primary has lost power
// too, the replica's rows may be the right ones.
func (s *Files) distrustUnsynced() error {
	changed, err := s.changedUnsynced()
	if !changed && err == nil {
		return nil
	}
	const why = "mysqld crashed, and may have lost its last changes to MyISAM or Aria tables"
	s.log.Warn("this server's data must be compared with the primary's", "why", why, "err", err)
	_, err = s.markUnverified(datadir.Other, why)
	return err
}

// changedUnsynced reports whether a stopped server has changed MyISAM or Aria rows shortly before a crash.
func (s *Files) changedUnsynced() (bool, error) {
	paths, _ := filepath.Glob(filepath.Join(fsutil.GlobQuoted(s.cfg.DataDir), "*", "*.M[AY]D"))
	tables, undecoded := map[[2]string]bool{}, false
	for _, path := range paths {
		if schema, name, ok := tableOfFile(path); ok {
			tables[[2]string{schema, name}] = true
			undecoded = undecoded || strings.Contains(schema+name, "@")
		}
	}
	if len(tables) == 0 {
		return false, nil
	}
	files, _ := s.binlogFiles() // a copy has none
	return binlog.ChangedBeforeCrash(files, func(schema, table string) bool {
		return tables[[2]string{schema, table}] || undecoded && strings.ContainsFunc(schema+table, func(r rune) bool { return r > '~' })
	})
}

// replicatedUnmanaged reports whether a stopped server has replicated since ha last ran it. The relay log in its saved
// position then begins with the server_id of my.cnf.
func (s *Server) replicatedUnmanaged(positionFile string) bool {
	const serverIDAt = 9 // in the header of the first event
	uuid, _ := s.Files.ServerUUIDOnDisk()
	if _, ok := s.Monitor.skips.recorded(uuid); !ok { // the relay log may be from before the server got this identity
		return false
	}
	text, _ := os.ReadFile(s.Files.inDir(positionFile))
	_, rest, _ := strings.Cut(string(text), "\n")
	name, _, _ := strings.Cut(rest, "\n")
	f, err := os.Open(s.Files.inDir(name))
	if err != nil {
		return false
	}
	defer f.Close()
	var field [4]byte
	_, err = f.ReadAt(field[:], serverIDAt)
	own, _ := s.Files.identityServerID()
	id := binary.LittleEndian.Uint32(field[:])
	return err == nil && id != 0 && id != own // a power loss can leave zeros
}

// distrustUnmanaged handles a replica that was started without ha's options. Such a server starts to replicate at once,
// and so discards a relay log that may have held acknowledged transactions. It gets a new identity for its next start,
// so that no failover takes it for the acker that it was.
func (s *Files) distrustUnmanaged() error {
	s.log.Warn("this replica was started without ha and may have discarded its relay log: it gets a new server_id at its next start, and its data are compared")
	_, err := s.markUnverified(datadir.Other, "it replicated without ha, and may have skipped transactions")
	if name := s.inDir(unmanagedFile); !fsutil.MayExist(name) {
		err = errors.Join(err, statefile.Unmanaged.At(name).Write(nil))
	}
	return errors.Join(err, s.drawIdentity())
}

// purgeGap turns the transactions that a server has applied without ha and without logging them into purged ones.
// Otherwise it would send its log to a replica or the archive as if they had never existed.
func (s *Server) purgeGap(ctx context.Context, fl flavor.Flavor) error {
	name := s.Files.inDir(unmanagedFile)
	found, marked := statefile.Unmanaged.At(name).Mark()
	if !marked {
		return nil
	}
	unlogged, err := fl.LogPassed(ctx, s.Connections.read)
	if err != nil {
		return err
	}
	if len(unlogged) > 0 || len(found) > 0 {
		s.log.Warn("this replica has applied transactions without logging them: purging its binary logs")
		if err := statefile.Unmanaged.At(name).Write([]byte("gap\n")); err != nil {
			return err
		}
		for _, statement := range append(unlogged, "FLUSH NO_WRITE_TO_BINLOG BINARY LOGS") {
			if err := s.Connections.exec(ctx, statement); err != nil {
				return err
			}
		}
		if err := s.Binlogs.purgeClosed(ctx); err != nil {
			return err
		}
	}
	return errors.Join(os.Remove(name), fsutil.SyncDir(s.cfg.DataDir))
}

// purgeClosed purges all logs but the active one. mysqld keeps a log until crash recovery no longer needs it.
func (s *Binlogs) purgeClosed(ctx context.Context) error {
	for {
		logs, err := s.List()
		if err != nil || len(logs) <= 1 {
			return err
		}
		if err := s.PurgeTo(ctx, logs[len(logs)-1].Name); err != nil {
			return err
		}
		if !wait.Sleep(ctx, readyPoll) {
			return ctx.Err()
		}
	}
}
