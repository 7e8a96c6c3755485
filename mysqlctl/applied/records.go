// This file keeps what the checks have found, and how far they have got, across restarts of the agent.

package applied

import (
	"context"
	"fmt"
	"os"

	"ha/internal/fsutil"
	"ha/internal/statefile"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

// Mismatch says that the binary log has other transactions than the source has under the same GTIDs.
type Mismatch struct {
	Why string `json:"why"`
	// Shared means that other members may have replicated from that log, as they do during a change of primary.
	Shared bool `json:"shared,omitempty"`
}

// Mismatch returns the recorded mismatch, if there is one.
func (c *Checker) Mismatch() (Mismatch, bool) {
	m, found, err := statefile.ReadJSON[Mismatch](c.mismatch)
	if err != nil {
		return Mismatch{Why: err.Error(), Shared: true}, true
	}
	return m, found
}

func (c *Checker) recordMismatch(a flavor.ApplierStatus, detail string) error {
	why := "it has logged other transactions than it received: " + detail
	if err := c.server.Distrust(why); err != nil {
		return err
	}
	earlier, _ := c.Mismatch()
	return c.mismatch.WriteJSON(Mismatch{Why: why, Shared: earlier.Shared || a.EnforcesOrder})
}

// Clear ends a mismatch once the data are known to be right. It calls purge, which must delete all binary logs, because a
// replica or an archive that read them would repeat or miss transactions.
func (c *Checker) Clear(ctx context.Context, purge func(context.Context) error) error {
	if _, found := c.Mismatch(); !found {
		return nil
	}
	a, err := c.server.Applier(ctx)
	if err != nil {
		return err
	}
	if open := unrecorded(a); !open.IsEmpty() {
		return fmt.Errorf("its binary log ends with %s, which it has not applied yet; the primary's next transaction ends that", open)
	}
	if err := c.Check(ctx); err != nil {
		return err
	}
	if err := purge(ctx); err != nil {
		return fmt.Errorf("its binary logs differ from the primary's, and cannot be purged: %w", err)
	}
	return os.Remove(c.mismatch.String())
}

// progress is where a restarted agent resumes the checks.
type progress struct {
	File string `json:"file"`
	// Ordered means that ha makes the applier keep the order between domains whenever it starts it.
	Ordered  bool   `json:"ordered,omitempty"`
	Reported string `json:"reported,omitempty"` // see logScan.reported
	Streamed string `json:"streamed,omitempty"` // see streamStart.after
}

func (c *Checker) loadProgress() {
	if c.loaded {
		return
	}
	saved, _, err := statefile.ReadJSON[progress](c.progress)
	if err != nil {
		saved.File = "unknown"
	}
	c.loaded, c.saved = true, saved
	c.scan.file, c.ordered = saved.File, saved.Ordered
	c.scan.reported, _ = gtid.Parse(saved.Reported) // without it, the statements are reported again
	c.stream.after, _ = gtid.Parse(saved.Streamed)
	c.stream.saved = saved.Streamed != ""
}

// Save records how far the logs were checked, if that has changed by more than an offset, or a rebuild has removed the record.
func (c *Checker) Save(ctx context.Context) error {
	missing := !fsutil.MayExist(c.progress.String())
	var now progress
	var changed bool
	err := c.locked(ctx, func() error {
		now = progress{File: c.scan.file, Ordered: c.ordered, Reported: c.scan.reported.String()}
		if c.stream.saved {
			now.Streamed = c.stream.after.String()
		}
		changed = (now != c.saved || missing) && c.scan.found == (findings{})
		if changed {
			c.saved = now // after a failed write, more is checked again
		}
		return nil
	})
	if err != nil || !changed {
		return err
	}
	return c.progress.WriteJSON(now) // without the lock, because the disk may hang
}

// NoteOrdered records that the applier keeps the order between domains from now on.
func (c *Checker) NoteOrdered(ctx context.Context) error {
	return c.locked(ctx, func() error {
		c.ordered = true
		return nil
	})
}
