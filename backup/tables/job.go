package tables

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"ha/api/stream"
	"ha/backup/tables/tablecopy"
	"ha/internal/coded"
	"ha/internal/size"
	"ha/internal/wait"
)

const (
	// DefaultRate limits the load, in bytes per second, unless the operator sets a rate.
	DefaultRate = 20_000_000

	maxLag          = 2 * time.Second  // the load pauses while a replica is further behind
	lagInterval     = time.Second      // between two checks of the lag
	lagTimeout      = 15 * time.Minute // the longest pause
	cleanupTimeout  = 30 * time.Second // includes the wait for a new primary
	primaryInterval = 2 * time.Second  // between two checks for a new primary
	probeTimeout    = 3 * time.Second
)

// Cluster is the running cluster.
type Cluster interface {
	// Connect opens a session on the current primary.
	Connect(ctx context.Context) (*tablecopy.Session, error)
	// Primary returns the name of the primary.
	Primary(ctx context.Context) (string, error)
	// Lag returns the replica that is furthest behind, and its lag.
	Lag(ctx context.Context) (node string, lag time.Duration, err error)
}

// Job restores tables into a cluster.
type Job struct {
	// Items may be empty if there is a Mistake, whose tables are then used.
	Items []Item
	// Mistake is nil if the restore point is not a transaction.
	Mistake *Mistake
	Cluster Cluster
	Rate    int64 // bytes per second; 0 means no limit
	// Progress is called often with the current step, such as "loading shop.orders", and its details.
	Progress func(step, detail string)

	wholeMistake bool              // the operator named no tables, so a copy alone is not what was asked for
	journalsOnly bool              // only the rows that the mistake changed are copied
	triggering   []tablecopy.Name  // the tables whose triggers may have made changes that the log does not show
	effects      tablecopy.Effects // what the log and the foreign keys say about the mistake
	pace         stream.Pace
	lagChecked   time.Time
	alterSQL     func(string) string // lets tests put faults into the SQL
}

// work is one table on its way into the cluster.
type work struct {
	*tablecopy.Table
	schemaOptions string
	result        Table
	journal       *tablecopy.Journal // nil unless a mistake was applied
	journalName   tablecopy.Name     // on the primary
	live          *tablecopy.Table   // nil until it is compared
}

func includes(all []*work, n tablecopy.Name) bool {
	return slices.ContainsFunc(all, func(w *work) bool { return w.Name == n })
}

// Check refuses names that are taken. It changes nothing.
func (j *Job) Check(ctx context.Context) error {
	primary, err := j.Cluster.Connect(ctx)
	if err != nil {
		return err
	}
	defer primary.Close()
	left, err := primary.Leftovers(ctx, "")
	if err != nil {
		return coded.Failed("list the primary's tables: %w", err)
	}
	return j.checkNames(ctx, primary, left)
}

// checkNames refuses names that are taken, except for a schema that will be dropped with the leftovers.
func (j *Job) checkNames(ctx context.Context, primary *tablecopy.Session, left []tablecopy.Leftover) error {
	if j.journalsOnly {
		return nil
	}
	for _, it := range j.Items {
		taken, err := primary.Exists(ctx, it.To)
		if err != nil {
			return coded.Failed("look for %s on the primary: %w", it.To, err)
		}
		ours := func(l tablecopy.Leftover) bool { return l.OwnSchema && it.To == tablecopy.Name{Schema: l.Schema} }
		if taken && !slices.ContainsFunc(left, ours) {
			return coded.Refused(coded.CodeTableExists, "%s already exists, and a restore never overwrites anything", it.To).
				WithHint("choose another name with --as")
		}
	}
	return nil
}

// Run copies the tables from the restored server to the primary, and compares the copies with the live tables.
// The copies get their names together, once all are verified. The test of the SQL changes the restored server's tables.
func (j *Job) Run(ctx context.Context, source *tablecopy.Session) (Result, error) {
	var result Result
	if err := j.inspectMistake(ctx, source); err != nil {
		return result, err
	}
	if len(j.Items) == 0 {
		j.wholeMistake = true
		if err := j.findItems(ctx, source); err != nil {
			return result, err
		}
	}
	all, err := j.list(ctx, source, &result)
	if err != nil {
		return result, err
	}
	ctx, stop := j.whileSamePrimary(ctx)
	defer stop()
	primary, err := j.Cluster.Connect(ctx)
	if err != nil {
		return result, err
	}
	defer primary.Close()
	if err := j.dropLeftovers(ctx, primary, ""); err != nil {
		return result, coded.Failed("drop the tables of an interrupted restore: %w", err)
	}
	if err := j.checkNames(ctx, primary, nil); err != nil {
		return result, err
	}
	stage, err := primary.NewStage(ctx)
	if err != nil {
		return result, coded.Failed("prepare the session on the primary: %w", err)
	}
	j.pace.Limit = j.Rate
	for _, w := range all {
		if j.journalsOnly {
			break
		}
		if err := j.load(ctx, source, primary, stage, w); err != nil {
			return result, j.abandon(ctx, primary, stage, err, "no table was restored")
		}
	}
	if j.Mistake.reversible() {
		if err := j.loadJournals(ctx, source, primary, stage, all); err != nil {
			return result, j.abandon(ctx, primary, stage, err, "no table was restored; "+copyHint)
		}
	}
	if j.journalsOnly && !slices.ContainsFunc(all, (*work).changed) {
		return result, coded.Refused(coded.CodeNoTable, "%s changed no row, or is an XA transaction, which commits later", j.Mistake.GTID).
			WithHint("to get a table as it was before, name it with --table")
	}
	if err := stage.Publish(ctx); err != nil {
		return result, j.abandon(ctx,
			primary, stage, fmt.Errorf("rename the copies: %w", err), "either all copies are complete and have their names, or none exists")
	}
	j.compare(ctx, primary, all, &result)
	if j.alterSQL != nil {
		result.SQL = j.alterSQL(result.SQL)
	}
	if err = j.prove(ctx, source, primary, all, &result); err != nil {
		err = j.withhold(&result, err)
	}
	if ctx.Err() != nil {
		j.endComparison(ctx, stage)
	}
	return result, cmp.Or(context.Cause(ctx), err)
}

// endComparison stops an interrupted comparison on the primary.
func (j *Job) endComparison(ctx context.Context, stage *tablecopy.Stage) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	if primary, err := j.Cluster.Connect(ctx); err == nil {
		_ = primary.EndStage(ctx, stage.ID) // if this fails, the query ends by itself
		primary.Close()
	}
}

var errPrimaryChanged = errors.New("the primary changed")

// whileSamePrimary returns a context that ends when another server becomes the primary, because a
// statement on a frozen or unreachable primary would never return.
func (j *Job) whileSamePrimary(ctx context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	first, _ := j.Cluster.Primary(ctx) // if this fails, the first later answer counts
	go func() {
		for wait.Sleep(ctx, primaryInterval) {
			now, _ := j.Cluster.Primary(ctx)
			if first = cmp.Or(first, now); now != "" && now != first {
				cancel(errPrimaryChanged)
			}
		}
	}()
	return ctx, func() { cancel(nil) }
}

// list reads the definitions of the tables to restore.
func (j *Job) list(ctx context.Context, source *tablecopy.Session, result *Result) (all []*work, err error) {
	items, whole := j.Items, j.Items[0].From.Table == ""
	if whole {
		from, to := items[0].From.Schema, items[0].To.Schema
		var names []string
		names, result.NotRestored, err = source.Contents(ctx, from)
		if err != nil {
			return nil, coded.Failed("list the tables of %s: %w", from, err)
		}
		items = nil
		for _, name := range names {
			items = append(items, Item{tablecopy.Name{Schema: from, Table: name}, tablecopy.Name{Schema: to, Table: name}})
		}
	}
	const earlier = "check the name, or give an earlier --until: the GTID of a DROP restores the moment before it"
	const rescue = "read it in a temporary copy: `ha restore --rescue`"
	for _, it := range items {
		w := &work{result: Table{Item: it}}
		w.Table, err = source.DescribeExactly(ctx, it.From)
		if err == nil {
			w.schemaOptions, err = source.SchemaOptions(ctx, it.From.Schema)
		}
		switch {
		case err != nil:
			return nil, coded.Failed("read the restored data: %w", err)
		case w.Table == nil:
			return nil, coded.Refused(coded.CodeNoTable, "%s did not exist at that moment", it.From).WithHint(earlier)
		case w.Uncopyable() != "" && whole:
			result.NotRestored = append(result.NotRestored, fmt.Sprintf("%s `%s`", w.Uncopyable(), it.From.Table))
		case w.Uncopyable() != "":
			return nil, coded.Refused(coded.CodeNoTable, "%s was a %s, which cannot be copied", it.From, w.Uncopyable()).WithHint(rescue)
		case w.Engine == "InnoDB":
			all = append(all, w)
		case whole:
			result.NotRestored = append(result.NotRestored, fmt.Sprintf("%s table `%s`", w.Engine, it.From.Table))
		case source.BacksUpAllEngines():
			return nil, coded.Refused(coded.CodeNoTable, "%s was a view or a table outside InnoDB, which cannot be copied", it.From).WithHint(rescue)
		default:
			return nil, coded.Refused(coded.CodeNoTable, "%s was a view or a table outside InnoDB, whose rows are not in a backup", it.From).
				WithHint("`ha restore --rescue` shows its definition")
		}
	}
	if len(all) == 0 {
		return nil, coded.Refused(coded.CodeNoTable, "the schema %s did not exist at that moment, or had no InnoDB tables", j.Items[0].From).WithHint(earlier)
	}
	return all, nil
}

// load copies one table to the stage and verifies it.
func (j *Job) load(ctx context.Context, source, primary *tablecopy.Session, stage *tablecopy.Stage, w *work) error {
	r := &w.result
	staged, err := stage.Add(ctx, w.Table, r.To, w.schemaOptions)
	if err != nil {
		return fmt.Errorf("create the copy of %s: %w", r.From, err)
	}
	err = primary.Copy(ctx, source, w.Table, staged, func(rows, bytes int) error {
		r.Rows, r.Bytes = r.Rows+int64(rows), r.Bytes+int64(bytes)
		j.Progress("loading "+r.From.String(), fmt.Sprintf("%d of about %d rows, %s", r.Rows, max(r.Rows, w.Rows), size.Text(r.Bytes)))
		if err := j.pace.Wait(ctx, bytes); err != nil {
			return err
		}
		return j.awaitReplicas(ctx)
	})
	if err != nil {
		return fmt.Errorf("load %s: %w", r.From, err)
	}
	var verified int64
	r.Regenerated, err = primary.Verify(ctx, source, w.Table, staged, func() {
		if verified%1000 == 0 {
			j.Progress("verifying "+r.From.String(), fmt.Sprintf("%d of %d rows", verified, r.Rows))
		}
		verified++
	})
	if err == nil {
		r.InexactJSON, err = source.InexactJSON(ctx, w.Table)
	}
	if err != nil {
		return fmt.Errorf("verify the copy of %s: %w", r.From, err)
	}
	return nil
}

// awaitReplicas waits while a replica lags, or while the lag is unknown.
func (j *Job) awaitReplicas(ctx context.Context) error {
	if time.Since(j.lagChecked) < lagInterval {
		return nil
	}
	for began := time.Now(); ; {
		node, lag, err := j.Cluster.Lag(ctx)
		if err == nil && lag <= maxLag {
			j.lagChecked = time.Now()
			return nil
		}
		if err == nil {
			err = fmt.Errorf("%s is %s behind", node, lag.Round(time.Second))
		}
		if time.Since(began) > lagTimeout {
			return fmt.Errorf("waited %s for the replicas: %w", lagTimeout, err)
		}
		j.Progress("waiting for the replicas", err.Error())
		if err := wait.For(ctx, lagInterval); err != nil {
			return err
		}
	}
}

func (j *Job) dropLeftovers(ctx context.Context, primary *tablecopy.Session, own string) error {
	left, err := primary.Leftovers(ctx, own)
	for _, l := range left {
		j.Progress("dropping the unfinished copy "+l.String(), "")
		err = errors.Join(err, primary.Drop(ctx, l))
	}
	return err
}

// abandon drops the stage's tables on whichever server is the primary now, and explains the failure.
func (j *Job) abandon(ctx context.Context, primary *tablecopy.Session, stage *tablecopy.Stage, cause error, outcome string) error {
	cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	probe, cancelProbe := context.WithTimeout(cleanup, probeTimeout)
	defer cancelProbe()
	hint := []string{outcome}
	switch {
	case errors.Is(context.Cause(ctx), errPrimaryChanged):
		cause, hint = errPrimaryChanged, append(hint, "run the command again")
	case ctx.Err() != nil:
		cause = ctx.Err()
	case tablecopy.IsDenied(cause):
		hint = append(hint, "the account needs the privileges SELECT, INSERT, CREATE, ALTER and DROP")
	case !primary.Writable(probe):
		cause = fmt.Errorf("the primary changed, or the connection to it was lost: %w", cause)
		hint = append(hint, "run the command again")
	}
	primary.Close()
	for {
		now, err := j.Cluster.Connect(cleanup)
		if err == nil {
			err = j.dropLeftovers(cleanup, now, stage.ID)
			now.Close()
		}
		if err == nil {
			break
		}
		if tablecopy.IsDenied(err) || !wait.Sleep(cleanup, time.Second) {
			hint = append(hint, "the next table restore drops any tables named *"+stage.ID+"_* that remain")
			break
		}
	}
	return j.failure(cause, strings.Join(hint, "; "))
}
