// This file decides what a cluster that is bootstrapped on restored data inherits, and passes that to its first agent.

package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"time"

	"ha/backup/plan"
	"ha/internal/coded"
	"ha/internal/history"
	"ha/internal/statefile"
	"ha/internal/wait"
	"ha/raftfsm"
)

// OriginFile is next to RestoredFile, and holds an origin.
var OriginFile = statefile.Origin.Name

// origin is what a new cluster begins with.
type origin struct {
	Parent history.Line `json:"parent"`
	// History lacks the ID and the time, which the bootstrap decides.
	History history.History        `json:"history"`
	Policy  *raftfsm.Policy        `json:"policy,omitempty"`
	Records []raftfsm.SharedRecord `json:"records,omitempty"`
}

// Inherit completes the command that bootstraps a cluster on the data in dir, if `ha restore` has put them there.
func Inherit(dir string, c *raftfsm.Command) error {
	o, found, err := statefile.ReadJSON[origin](statefile.Origin.In(dir))
	if !found {
		return nil
	}
	if err != nil {
		return coded.Failed("%w", err)
	}
	o.History.ID, o.History.Cluster, o.History.Began = history.First(c.Cluster).ID, c.Cluster, time.UnixMilli(c.At).UTC()
	c.Histories, c.Records = o.Parent.With(o.History), o.Records
	if o.Policy != nil {
		c.Policy = o.Policy
	}
	return nil
}

// writeOrigin records where the restored data leave their history.
func (r *Restore) writeOrigin(ctx context.Context, m *Restored) (err error) {
	o := origin{Parent: r.chosen.Line, History: history.History{Cause: history.Restore, RestoredTo: r.restoredTo(m), Beside: r.beside, Replaces: r.replaces}}
	// The parent leads to these data only if any of its backups would give the same rows and GTIDs.
	if m.Unlogged == nil && m.Abandoned == "" && len(m.Without) == 0 && (m.Set.State() != nil || m.Set.Contains(r.executed)) {
		o.History.Fork = m.Set
	}
	if m.Reached {
		o.History.RestoredBefore = r.Until.Transaction()
	}
	record := r.inheritedRecord(ctx, m)
	if record.Format != 0 {
		policy := record.Policy.ForNewHosts()
		o.Policy = &policy
	}
	m.Replaces = r.replaces
	if r.Replace != nil {
		o.Records, err = r.Replace(record, r.catalog.stores[m.Where], m.Manifest)
	} else {
		o.Records, err = record.travellingOptions()
	}
	if err != nil {
		return err
	}
	text, err := json.Marshal(o)
	if err != nil {
		return err
	}
	return r.writeMarker(OriginFile, string(text), 0o600)
}

func (r *Restore) restoredTo(m *Restored) time.Time {
	times := []time.Time{m.Moment, r.chosen.Backup.Copied}
	switch {
	case m.LogDamage != "" || !r.Until.GTID.IsEmpty():
	case r.Until.Time.IsZero():
		times = append(times, r.chosen.Moment)
	default:
		return r.Until.Time.UTC()
	}
	return slices.MaxFunc(times, time.Time.Compare).UTC()
}

const (
	// quietPeriod is how long a cluster must write nothing to its store to count as lost. A release before 0.4.0 writes
	// no record, and an idle archive writes less often.
	quietPeriod        = 2*RecordEvery + 5*time.Second
	quietWithoutRecord = time.Minute
	// longDead is the silence after which the store is not watched. It allows for clocks that differ.
	longDead = 15 * time.Minute
)

// checkOriginal finds out whether the original cluster is running, and refuses to replace it if so.
func (r *Restore) checkOriginal(ctx context.Context) error {
	if r.checked {
		return nil
	}
	clusters := plan.Related(&r.catalog.Contents, r.chosen.Cluster)
	alive := r.answering(ctx, clusters)
	if r.Replace == nil {
		r.checked, r.beside = true, alive != ""
		return nil
	}
	if r.catalog.records[r.chosen.Cluster].Format == 0 {
		r.note("warning: an earlier release stored no addresses, so ha cannot ask whether the cluster " + r.chosen.Cluster +
			" still runs: make sure that its hosts are down")
	}
	if alive == "" {
		var err error
		if alive, err = r.writing(ctx, clusters); err != nil {
			return err
		}
	}
	if alive != "" {
		return coded.Refused(coded.CodeClusterLives, "the cluster %s cannot be replaced, because %s", r.chosen.Cluster, alive).
			WithHint("stop all of its agents and servers first; or omit --replace to restore a copy beside it")
	}
	r.checked, r.replaces = true, clusters
	return nil
}

// answering says which agents of the clusters answer, or returns "".
func (r *Restore) answering(ctx context.Context, clusters []string) string {
	var addrs []string
	for _, id := range clusters {
		addrs = append(addrs, r.catalog.records[id].Agents...)
	}
	slices.Sort(addrs)
	addrs = slices.Compact(addrs)
	var wg sync.WaitGroup
	for i, addr := range addrs {
		wg.Go(func() {
			if r.Answers == nil || !r.Answers(ctx, addr, clusters) {
				addrs[i] = ""
			}
		})
	}
	wg.Wait()
	if addrs = slices.DeleteFunc(addrs, func(addr string) bool { return addr == "" }); len(addrs) == 0 {
		return ""
	}
	return "an agent answers at " + strings.Join(addrs, ", ")
}

// writing watches the stores, and says so if one of the clusters still writes to them.
func (r *Restore) writing(ctx context.Context, clusters []string) (string, error) {
	from := r.From
	if own := r.catalog.stores[r.chosen.Backup.Where]; !slices.Contains(from.Stores, own) {
		from.Stores = append(slices.Clip(from.Stores), own)
	}
	first := from.Read(ctx)
	seen := plan.LastSeen(&first.Contents, clusters)
	watched := r.QuietSince != nil && r.QuietSince.Equal(seen) && (first.Unread == nil || errors.Is(first.Unread, fs.ErrNotExist))
	if watched || time.Since(seen) > longDead {
		return "", nil
	}
	quiet := quietPeriod
	if r.catalog.records[r.chosen.Cluster].Format == 0 {
		quiet = quietWithoutRecord
	}
	r.note(fmt.Sprintf("watching the store for %s, in case the cluster %s still writes to it", quiet, r.chosen.Cluster))
	for deadline := time.Now().Add(quiet); time.Now().Before(deadline); {
		if err := wait.For(ctx, RecordEvery/2); err != nil {
			return "", err
		}
		c := from.Read(ctx)
		if now := plan.LastSeen(&c.Contents, clusters); now.After(seen) {
			return "it still writes to its store, last at " + stamp(now), nil
		}
		if c.Unread != nil && !errors.Is(c.Unread, fs.ErrNotExist) && !r.Fallback {
			return "", c.Unread
		}
	}
	if r.QuietSince != nil {
		*r.QuietSince = seen
	}
	return "", nil
}
