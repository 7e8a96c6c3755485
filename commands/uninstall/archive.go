package uninstall

import (
	"context"
	"errors"
	"time"

	"ha/api"
	"ha/internal/history"
	"ha/raftfsm"
)

// awaitArchive waits until the store has what the primary has committed so far, and returns a line for the result.
// A stopping agent stores only what it has read, and it may just have got that work from a replica that has left.
// A broken store does not prevent the uninstall.
func awaitArchive(ctx context.Context, ask func(context.Context) (api.Self, error), progress func(string)) string {
	began := time.Now().UTC().Format(time.RFC3339)
	first, err := ask(ctx)
	if err != nil || first.Report == nil || first.Report.RecoveryPoint == nil && api.BackupDutyOf(&first.State).Store == "" {
		return ""
	}
	progress("waiting for the archive of binary logs")
	var want *raftfsm.Report
	err = retry(ctx, func(ctx context.Context) error {
		self, err := ask(ctx)
		if err != nil {
			return err
		}
		r := self.Report
		// The very next report may have been begun before the first was fetched.
		if want == nil && r != nil && r.Mysqld == raftfsm.MysqldRunning && (r.Run != first.Report.Run || r.Seq >= first.Report.Seq+2) {
			want = r
		}
		if want == nil || r == nil || r.RecoveryPoint == nil || !history.Within(want.Executed, r.RecoveryPoint.Logs) {
			return errors.New("it did not catch up in time")
		}
		return nil
	})
	if err != nil {
		return "warning: the archive may lack the last writes: " + err.Error() + ". Take a backup with another tool.\n"
	}
	return "the writes made before " + began + " are archived; later ones need backups of your own\n"
}
