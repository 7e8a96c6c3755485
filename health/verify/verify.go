// Package verify compares the data of nodes while clients write. Each chunk of a table is
// checksummed on the primary, then on the other nodes once they have caught up. A mismatch may be
// due to a concurrent write, so the chunk is halved until few rows are left. Only those rows are
// locked on the primary, for as long as the other nodes need to catch up.
//
// It implements `ha verify --data`, and a cheap comparison of table names (outline.go). Start at verify.go. The
// checksum queries are in mysqlctl/compare, and agent/integrity decides when to compare and records the result.
package verify

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"ha/api"
	"ha/internal/wait"
	"ha/mysqlctl/compare"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/ownschema"
)

const (
	chunkTime    = 100 * time.Millisecond // target time to checksum one chunk on the primary
	firstChunk   = 1000                   // number of rows in a table's first chunk
	maxChunkRows = 1 << 20
	fewRows      = 20 // a mismatching range with at most this many rows is locked and compared instead of being halved
	quickTries   = 3  // how often a mismatching chunk is compared before it is halved
	// lockTimeout limits how long a comparison keeps rows locked on the primary. lockTries is how often it
	// tries to compare the locked rows.
	lockTimeout = 300 * time.Millisecond
	lockTries   = 6
	retryPause  = 500 * time.Millisecond
	// gtidWaitTimeout is the pause between locking rows and reading gtid_executed. A commit releases its
	// row locks slightly before its GTID appears there.
	gtidWaitTimeout = 10 * time.Millisecond
	// maxRanges is the maximum number of differing ranges reported per table and node.
	maxRanges        = 5
	progressInterval = 500 * time.Millisecond
)

// Reference is the server that others are compared with: the primary, or an external source.
type Reference interface {
	Reader(ctx context.Context) (*compare.Reader, error)
}

// Comparer compares the data of a primary with that of other nodes.
type Comparer struct {
	Primary  string
	Own      Reference
	Others   []Remote
	Tables   []string // schema.table patterns to compare; empty selects all tables
	Share    float64  // fraction of the time spent reading tables; the comparison sleeps for the rest
	Progress func(api.VerifyNote)

	r            *compare.Reader
	result       api.VerifyResult
	total        int
	showAll      bool // all agents support AskData.ShowAll
	lastProgress time.Time
	summing      time.Duration  // how long the primary has computed checksums for the current chunk
	ranges       map[string]int // number of differing row ranges found, by rangeKey
}

// Run compares all selected schemas and tables.
func (c *Comparer) Run(ctx context.Context) (api.VerifyResult, error) {
	c.result = api.VerifyResult{Primary: c.Primary, Nodes: []string{}, Differences: []api.Difference{}, Open: []api.Difference{}}
	for _, o := range c.Others {
		c.result.Nodes = append(c.result.Nodes, o.Name)
	}
	c.ranges, c.total = make(map[string]int), 0
	if c.Share <= 0 || c.Share > 1 {
		c.Share = 0.5
	}
	var err error
	c.r, err = c.Own.Reader(ctx)
	if err != nil {
		return c.result, err
	}
	defer func() { c.r.Close() }()
	schemas, err := c.schemas(ctx)
	if err != nil {
		return c.result, err
	}
	type work struct {
		table compare.Table
		with  []Remote
	}
	var tables []work
	for _, schema := range schemas {
		c.reportProgress(schema, false)
		alike, err := c.definitions(ctx, schema)
		if err != nil {
			return c.result, err
		}
		if schema == compare.AccountSchema {
			continue
		}
		all, err := c.r.Tables(ctx, schema)
		if err != nil {
			return c.result, err
		}
		for _, t := range all {
			if with := alike("table " + t.Name); c.wanted(schema, t.Name) && len(with) > 0 {
				tables = append(tables, work{t, with})
			}
		}
	}
	c.total = len(tables)
	for _, w := range tables {
		c.reportProgress(w.table.String(), false)
		if err := c.table(ctx, w.table, w.with); err != nil {
			return c.result, fmt.Errorf("%s: %w", w.table, err)
		}
		c.result.Tables++
	}
	return c.result, nil
}

// reportProgress reports what is being compared. If throttled is true, it reports at most once per progressInterval.
func (c *Comparer) reportProgress(what string, throttled bool) {
	if throttled && time.Since(c.lastProgress) < progressInterval {
		return
	}
	c.lastProgress = time.Now()
	c.Progress(api.VerifyNote{Table: what, Done: c.result.Tables, Total: c.total, Rows: c.result.Rows})
}

// wanted reports whether a table matches the patterns in c.Tables. Without patterns, all of the user's tables match.
func (c *Comparer) wanted(schema, table string) bool {
	if ownschema.Owns(schema, table) {
		return false
	}
	return len(c.Tables) == 0 || slices.ContainsFunc(c.Tables, func(p string) bool {
		ok, err := path.Match(p, schema+"."+table)
		return ok && err == nil
	})
}

// ask sends the same request to several nodes concurrently.
func ask(ctx context.Context, nodes []Remote, q api.AskData, ready func()) ([]api.DataNote, error) {
	answers := make([]api.DataNote, len(nodes))
	group, ctx := errgroup.WithContext(ctx)
	for i, n := range nodes {
		group.Go(func() (err error) {
			answers[i], err = n.Ask(ctx, q, ready)
			return err
		})
	}
	return answers, group.Wait()
}

// schemas lists the schemas that exist on any node.
func (c *Comparer) schemas(ctx context.Context) ([]string, error) {
	own, err := definitions(ctx, c.r, api.AskData{Schema: "*"})
	if err != nil {
		return nil, err
	}
	answers, err := ask(ctx, c.Others, api.AskData{Schema: "*"}, func() {})
	if err != nil {
		return nil, err
	}
	own.Definitions[ownschema.Name] = own.SharedSchema
	c.showAll = true
	for _, a := range answers {
		c.showAll = c.showAll && a.Version != ""
	}
	if c.showAll {
		own.Definitions[compare.AccountSchema] = ""
		err = c.r.ShowAll(ctx)
	}
	return realSchemas(append(answers, own)...), err
}

// ignoreAccountDifferences edits a replica's answer so that expected differences in accounts are not reported.
func (c *Comparer) ignoreAccountDifferences(own map[string]string, a api.DataNote) {
	otherVersion := a.Version != c.r.Version()
	maps.DeleteFunc(a.Definitions, func(object, _ string) bool {
		_, here := own[object]
		return !here && (object == compare.TimeZoneTables || strings.HasPrefix(object, compare.LocalAccount) ||
			otherVersion && strings.HasPrefix(object, compare.DynamicPrivileges))
	})
	for object, sum := range own {
		if otherVersion && a.Definitions != nil && strings.HasPrefix(object, compare.DynamicPrivileges) {
			a.Definitions[object] = sum
		}
	}
}

// Patterns returns schema.table patterns, for Comparer.Tables, that match exactly the tables with these differences.
func Patterns(all []api.Difference) []string {
	escape := strings.NewReplacer(`\`, `\\`, "*", `\*`, "?", `\?`, "[", `\[`)
	var patterns []string
	for _, d := range all {
		patterns = append(patterns, escape.Replace(d.Schema+"."+strings.TrimPrefix(d.Object, "table ")))
	}
	return patterns
}

// definitions compares the object definitions of a schema. The returned function alike lists the
// nodes on which an object has the same definition as on the primary.
func (c *Comparer) definitions(ctx context.Context, schema string) (alike func(object string) []Remote, err error) {
	var own map[string]string
	var answers []api.DataNote
	differs := func(i int, object string) bool { return answers[i].Definitions[object] != own[object] }
	var objects []string
	for try := range quickTries { // a definition may be changing concurrently
		var at gtid.Set
		if own, err = c.r.Definitions(ctx, schema); err == nil {
			at, err = c.r.Executed(ctx)
		}
		if err == nil {
			answers, err = ask(ctx, c.Others, api.AskData{Schema: schema, Await: at, ShowAll: c.showAll}, func() {})
		}
		if err != nil {
			return nil, err
		}
		all := maps.Clone(own)
		for _, a := range answers {
			if schema == compare.AccountSchema {
				c.ignoreAccountDifferences(own, a)
			}
			maps.Copy(all, a.Definitions)
		}
		objects = slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(object string) bool {
			kind, name, _ := strings.Cut(object, " ")
			if kind == "table" || kind == "view" {
				return !c.wanted(schema, name)
			}
			return len(c.Tables) > 0
		})
		if schema == ownschema.Name && slices.Equal(objects, []string{"schema"}) { // the user has nothing in it
			objects = nil
		}
		if !slices.ContainsFunc(objects, func(o string) bool {
			return slices.ContainsFunc(answers, func(a api.DataNote) bool { return a.Definitions[o] != own[o] })
		}) {
			break
		}
		if try < quickTries-1 {
			if err := sleep(ctx, retryPause); err != nil {
				return nil, err
			}
		}
	}
	c.result.Objects += len(objects)
	for i, n := range c.Others {
		if _, there := answers[i].Definitions["schema"]; !there && own["schema"] != "" {
			if len(objects) > 0 {
				c.differ(n, schema, "schema", "", fmt.Sprintf("it is missing, with %s", plural(len(own)-1, "object")), "")
			}
			continue
		}
		for _, o := range objects {
			_, here := own[o]
			_, there := answers[i].Definitions[o]
			switch {
			case !differs(i, o) && here == there:
			case !there:
				c.differ(n, schema, o, "", "it is missing", "")
			case !here:
				c.differ(n, schema, o, "", "the primary does not have it", "")
			default:
				c.differ(n, schema, o, "", "its definition differs", "")
			}
		}
	}
	return func(object string) []Remote {
		var same []Remote
		for i, n := range c.Others {
			if !differs(i, object) {
				same = append(same, n)
			}
		}
		return same
	}, nil
}

func (c *Comparer) differ(n Remote, schema, object, rows, text, engine string) {
	c.result.Differences = append(c.result.Differences, api.Difference{Node: n.Name, Schema: schema, Object: object, Range: rows, Text: text, Engine: engine})
}

// table compares the rows of a table, chunk by chunk.
func (c *Comparer) table(ctx context.Context, t compare.Table, with []Remote) error {
	t, err := c.r.Describe(ctx, t)
	if err != nil || len(t.Columns) == 0 { // a table without columns was dropped during the comparison
		return err
	}
	rows, from := int64(firstChunk), compare.Bound(nil)
	for {
		began := time.Now()
		c.summing = time.Millisecond
		to, err := c.r.Bound(ctx, t, compare.Range{From: from}, rows)
		if err == nil {
			err = c.chunk(ctx, t, compare.Range{From: from, To: to}, with)
		}
		if missing(err) {
			if now, again := c.r.Describe(ctx, t); again == nil && len(now.Columns) > 0 {
				c.altered(t, with)
			}
			return nil // the table was altered or dropped during the comparison
		}
		if err != nil || to == nil {
			return err
		}
		took := time.Since(began)
		c.reportProgress(t.String(), true)
		// Each chunk waits for the replicas' lag, so that wait must not make the chunks smaller.
		rows = min(max(int64(float64(rows)*min(float64(chunkTime)/float64(c.summing), 4)), fewRows), maxChunkRows)
		if err := sleep(ctx, time.Duration(float64(took)*(1/c.Share-1))); err != nil {
			return err
		}
		from = to
		if with = c.belowMaxRanges(with, t); len(with) == 0 {
			return nil
		}
	}
}

func rangeKey(n Remote, t compare.Table) string { return n.Name + " " + t.String() }

// belowMaxRanges returns the nodes on which fewer than maxRanges differences have been found in a table.
func (c *Comparer) belowMaxRanges(nodes []Remote, t compare.Table) []Remote {
	return slices.DeleteFunc(slices.Clone(nodes), func(n Remote) bool { return c.ranges[rangeKey(n, t)] >= maxRanges })
}

// chunk compares a range of rows, halving it to narrow down the rows that differ.
func (c *Comparer) chunk(ctx context.Context, t compare.Table, g compare.Range, with []Remote) error {
	var own, first compare.Sum
	for try := range quickTries {
		var at gtid.Set
		var err error
		began := time.Now()
		if own, err = c.r.Sum(ctx, t, g); err == nil {
			at, err = c.r.Executed(ctx)
		}
		if err != nil {
			return err
		}
		c.summing += time.Since(began)
		if try == 0 {
			first = own
			c.result.Rows += own.Rows
		}
		answers, err := ask(ctx, with, api.AskData{Table: &t, Range: g, Await: at}, func() {})
		if err != nil {
			return err
		}
		if with = mismatched(with, answers, own); len(with) == 0 {
			return nil
		}
	}
	if own.Rows <= fewRows {
		return c.compareLocked(ctx, t, g, with)
	}
	// Halving would chase the end of a growing table forever. Its newest rows are compared first instead, under a lock.
	split, growing := own.Rows/2, g.To == nil && own.Rows > first.Rows
	if growing {
		split = own.Rows
	}
	middle, err := c.r.Bound(ctx, t, g, split)
	if err == nil && middle == nil && growing { // rows were deleted too
		growing = false
		middle, err = c.r.Bound(ctx, t, g, own.Rows/2)
	}
	if err != nil {
		return err
	}
	if middle == nil {
		return c.compareLocked(ctx, t, g, with)
	}
	part, rest, comparePart := compare.Range{From: g.From, To: middle}, compare.Range{From: middle, To: g.To}, c.chunk
	if growing {
		part, rest, comparePart = rest, part, c.compareLocked
	}
	if err := comparePart(ctx, t, part, with); err != nil {
		return err
	}
	if with = c.belowMaxRanges(with, t); len(with) == 0 {
		return nil
	}
	return c.chunk(ctx, t, rest, with)
}

// mismatched returns the nodes whose checksum differs from the checksum on the primary.
func mismatched(with []Remote, answers []api.DataNote, own compare.Sum) []Remote {
	var left []Remote
	for i, n := range with {
		if a := answers[i]; a.Sum == nil || *a.Sum != own {
			left = append(left, n)
		}
	}
	return left
}

// compareLocked compares rows while they are locked. A difference counts only if it is found twice.
func (c *Comparer) compareLocked(ctx context.Context, t compare.Table, g compare.Range, with []Remote) error {
	var last error
	seen, checksum := 0, c.checksumLocked
	if t.Kind == compare.Sequence {
		checksum = c.checksumSequence
	}
	for range lockTries {
		own, answers, err := checksum(ctx, t, g, with)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case missing(err):
			return err
		case err != nil:
			last = err
		default:
			left := mismatched(with, answers, own)
			if len(left) == 0 {
				return nil
			}
			seen++
			if seen < 2 {
				with = left
				continue
			}
			for i, n := range with {
				if a := answers[i]; a.Sum == nil || *a.Sum != own {
					c.rowsDiffer(n, t, g, own, a)
				}
			}
			return nil
		}
		if err := sleep(ctx, retryPause); err != nil {
			return err
		}
	}
	for _, n := range with {
		c.ranges[rangeKey(n, t)]++
		c.result.Open = append(c.result.Open, api.Difference{
			Node:   n.Name,
			Schema: t.Schema,
			Object: "table " + t.Name,
			Range:  rangeText(t, g),
			Engine: t.Engine,
			Text:   "its rows could not be locked long enough to be compared: " + last.Error(),
		})
	}
	return nil
}

// altered records that a table was altered before its comparison finished.
func (c *Comparer) altered(t compare.Table, with []Remote) {
	for _, n := range with {
		c.result.Open = append(c.result.Open, api.Difference{Node: n.Name, Schema: t.Schema, Object: "table " + t.Name, Engine: t.Engine,
			Text: "the table was altered during the comparison"})
	}
}

func (c *Comparer) rowsDiffer(n Remote, t compare.Table, g compare.Range, own compare.Sum, a api.DataNote) {
	c.ranges[rangeKey(n, t)]++
	text := a.Missing
	switch {
	case a.Sum == nil:
	case a.Sum.Rows != own.Rows:
		text = fmt.Sprintf("%s, and %d on the primary", plural(int(a.Sum.Rows), "row"), own.Rows)
	case own.Rows > 1:
		text = fmt.Sprintf("some of %d rows have different values", own.Rows)
	default:
		text = plural(int(own.Rows), "row") + " with different values"
	}
	if c.ranges[rangeKey(n, t)] == maxRanges {
		text += "; later rows may differ too"
	}
	c.differ(n, t.Schema, "table "+t.Name, rangeText(t, g), text, t.Engine)
}

var errLockTimeout = errors.New("the replicas did not catch up before the row locks on the primary had to be released")

// checksumLocked locks rows on the primary until the other nodes have caught up, and returns all checksums.
func (c *Comparer) checksumLocked(ctx context.Context, t compare.Table, g compare.Range, with []Remote) (own compare.Sum, answers []api.DataNote, err error) {
	locking, release := context.WithCancel(ctx)
	defer release()
	lock, err := c.Own.Reader(locking) // canceling the context always releases the locks
	if err != nil {
		return own, nil, err
	}
	unlock := sync.OnceFunc(lock.Close)
	defer unlock()
	reading := ctx
	if !t.SupportsSnapshots() { // the table stays locked while it is read
		reading = locking
	}
	view, err := c.Own.Reader(reading)
	if err != nil {
		return own, nil, err
	}
	defer view.Close()

	// The limit begins after the logins, which can be slow and block nobody.
	limited, cancel := context.WithTimeoutCause(ctx, lockTimeout, errLockTimeout)
	defer cancel()
	defer context.AfterFunc(limited, release)()
	defer func() {
		if limited.Err() != nil { // only this kills a statement that still waits, and it must precede Close
			release()
		}
	}()
	if err := lock.LockRange(limited, t, g); err != nil {
		return own, nil, err
	}
	if err := sleep(limited, gtidWaitTimeout); err != nil {
		return own, nil, err
	}
	at, err := lock.Executed(limited)
	if err != nil {
		return own, nil, err
	}
	if t.SupportsSnapshots() {
		if err := view.Snapshot(limited); err != nil {
			return own, nil, err
		}
	} else if own, err = view.Sum(limited, t, g); err != nil {
		return own, nil, err
	}

	asking, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	there := make(chan struct{}, len(with))
	done := make(chan error, 1)
	go func() {
		var err error
		answers, err = ask(asking, with, api.AskData{Table: &t, Range: g, Await: at, Held: true}, func() { there <- struct{}{} })
		done <- err
	}()
	for ready := 0; ready < len(with); {
		select {
		case <-there:
			ready++
		case err := <-done: // without snapshots, the nodes send the result without signaling ready
			if err == nil && t.SupportsSnapshots() { // the result arrived before the ready signal was read
				own, err = view.Sum(ctx, t, g)
			}
			return own, answers, err
		case <-limited.Done():
			stop(errLockTimeout)
			_ = <-done // the cause of the stop says more than its error
			return own, nil, context.Cause(limited)
		}
	}
	unlock()
	if own, err = view.Sum(ctx, t, g); err != nil {
		stop(err)
	}
	err = errors.Join(err, <-done)
	return own, answers, err
}

// rangeText describes a range of rows by the table's key.
func rangeText(t compare.Table, g compare.Range) string {
	var columns []string
	for _, k := range t.Key {
		columns = append(columns, k.Name)
	}
	key := strings.Join(columns, ", ")
	switch from, to := t.BoundText(g.From), t.BoundText(g.To); {
	case from == "" && to == "":
		return ""
	case to == "":
		return fmt.Sprintf("%s > %s", key, from)
	case from == "":
		return fmt.Sprintf("%s <= %s", key, to)
	default:
		return fmt.Sprintf("%s > %s and <= %s", key, from, to)
	}
}

func plural(n int, word string) string {
	if n == 1 {
		return "1 " + word
	}
	return fmt.Sprintf("%d %ss", n, word)
}

func sleep(ctx context.Context, d time.Duration) error {
	if !wait.Sleep(ctx, d) {
		return context.Cause(ctx)
	}
	return nil
}
