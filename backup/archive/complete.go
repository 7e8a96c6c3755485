// This file records up to what time an idle archive is complete, so that a restore can target a quiet period.

package archive

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"time"

	"ha/internal/statefile"
	"ha/internal/wait"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// completeEvery is how often an archive that receives no transactions compares its GTID set with the primary's.
const completeEvery = 10 * time.Second

// Complete records that Set holds all transactions acknowledged before Until. Binary logs alone cannot
// prove this, because a period without writes looks the same as a missing last log file.
type Complete struct {
	Set   gtid.Set  `json:"gtid_executed"`
	Until time.Time `json:"until"`
}

// Complete returns the latest record of the time up to which the archive has every transaction.
func (d Dir) Complete(context.Context) (c Complete, err error) {
	text, err := os.ReadFile(filepath.Join(string(d), statefile.ArchiveComplete.Name))
	if err == nil {
		err = json.Unmarshal(text, &c)
	}
	return c, err
}

// recordComplete periodically records that an idle archive has all of the primary's transactions, until ctx is done.
func (a *Archive) recordComplete(ctx context.Context) {
	var had gtid.Set
	var earlier *raftfsm.Report
	var earlierAt time.Time
	for wait.Idle(ctx, completeEvery) == nil {
		st := a.Status()
		var r *raftfsm.Report
		if st.Code == "" && !st.Has.IsEmpty() && st.Has.Equal(had) {
			r = a.cfg.Primary(ctx)
		}
		// Reports have no timestamp, but one that is two numbers later than earlier must be newer than earlierAt.
		// Require equal GTID sets, because a primary with fewer transactions has been reset and reuses GTID numbers.
		if r != nil && earlier != nil && r.Run == earlier.Run && r.Seq >= earlier.Seq+2 && st.Has.Equal(r.Executed) {
			if err := statefile.ArchiveComplete.In(a.cfg.Dir).WriteJSON(Complete{Set: r.Executed, Until: earlierAt.UTC()}); err != nil {
				a.cfg.Log.Debug("cannot record that the archive has all of the primary's transactions", "err", err)
			}
		}
		had = st.Has
		earlier = r
		earlierAt = time.Now()
	}
}
