// This file finds out whether the crash of a MariaDB primary may have lost a change that its binary log has. If such a
// server becomes a replica, it is marked as unverified. If it keeps its role, the replicas are compared with it instead.

package mysqlctl

import (
	"cmp"
	"context"

	"ha/internal/fsutil"
	"ha/internal/statefile"
	"ha/mysqlctl/binlog"
)

// checkStoppedPrimary reads the traces of a crash, which a start would remove. It never prevents that start.
func (s *Files) checkStoppedPrimary(ctx context.Context) {
	_, byServerID := s.identityServerID()
	replicates := fsutil.MayExist(s.inDir("master.info"))
	if !byServerID || replicates || s.cfg.InspectOnly || s.rollback.Load().valid() {
		return
	}
	lost := s.lostInCrash(ctx)
	if lost == "" {
		return
	}
	if err := statefile.CrashDoubt.In(s.cfg.DataDir).Write([]byte(lost)); err != nil {
		s.log.Error("the crash may have lost a change: if this server stays the primary, run `ha verify --data`", "lost", lost, "err", err)
	}
}

func (s *Files) lostInCrash(ctx context.Context) string {
	files, _ := s.binlogFiles()   // a copy has none
	memory, _ := s.MemoryTables() // without that list, more changes are doubted
	unfinished, err := binlog.UnfinishedAtCrash(ctx, files, oneOf(memory))
	if err != nil {
		return "its last changes, because its binary log cannot be read"
	}
	if !unfinished.IsEmpty() {
		return "the change " + unfinished.String()
	}
	if changed, err := s.changedUnsynced(); changed || err != nil {
		return "its last changes to MyISAM or Aria tables"
	}
	return ""
}

// CrashDoubt returns what a former primary may have lost in a crash although it has the GTIDs, or "".
func (s *Binlogs) CrashDoubt() string {
	lost, marked := statefile.CrashDoubt.In(s.files.cfg.DataDir).Mark()
	if !marked {
		return ""
	}
	return cmp.Or(lost, "its last changes")
}

// ForgetCrashDoubt is called once a comparison is arranged.
func (s *Binlogs) ForgetCrashDoubt() error {
	return removeIfExists(statefile.CrashDoubt.In(s.files.cfg.DataDir).String())
}
