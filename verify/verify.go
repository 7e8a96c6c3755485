// Package verify compares the data of nodes while clients write. Each piece of a table is
// summed up on the primary and, once they have executed what that had, on the others. What
// differs may only have been written meanwhile: it is halved until some rows are left, and
// only these are held at the primary, for as long as the others need to get there.
package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"ha/api"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
)

const (
	pieceTime  = 100 * time.Millisecond // what the primary may take for one piece
	firstPiece = 1000                   // rows
	mostPiece  = 1 << 20
	fewRows    = 20 // they are held, and not halved further
	quickTries = 3  // before a piece is halved
	// holdBound is how long clients may have to wait for a few rows, or for a table without
	// a key. It is tried holdTries times.
	holdBound = 300 * time.Millisecond
	holdTries = 6
	holdPause = 500 * time.Millisecond
	// settleBound is how long the rows may take to be seen in the set of what was executed
	// once they are locked: a commit lets go of them a moment earlier.
	settleBound = 10 * time.Millisecond
	// mostRanges of a table are named on each node; there may be more.
	mostRanges = 5
	noteEvery  = 500 * time.Millisecond
)

// Reference is the server that others are compared with: the primary, or an outside source.
type Reference interface {
	Reader(ctx context.Context) (*mysqlctl.Reader, error)
}

// Comparer compares the data of a primary with others'.
type Comparer struct {
	Primary string
	Own     Reference
	Others  []Remote
	Tables  []string // patterns; none: all
	Share   float64  // of the time, in which tables are read
	Tell    func(api.VerifyNote)

	r       *mysqlctl.Reader
	result  api.VerifyResult
	total   int
	showAll bool // all agents know it
	told    time.Time
	found   map[string]int // ranges, by node and table
}

// Run compares all that is wanted.
func (c *Comparer) Run(ctx context.Context) (api.VerifyResult, error) {
	c.result = api.VerifyResult{Primary: c.Primary, Nodes: []string{}, Differences: []api.Difference{}, Open: []api.Difference{}}
	for _, o := range c.Others {
		c.result.Nodes = append(c.result.Nodes, o.Name)
	}
	c.found, c.total = make(map[string]int), 0
	if c.Share <= 0 || c.Share > 1 {
		c.Share = 0.5
	}
	var err error
	if c.r, err = c.Own.Reader(ctx); err != nil {
		return c.result, err
	}
	defer func() { c.r.Close() }()
	schemas, err := c.schemas(ctx)
	if err != nil {
		return c.result, err
	}
	type work struct {
		table mysqlctl.Table
		with  []Remote
	}
	var tables []work
	for _, schema := range schemas {
		c.tell(schema, false)
		alike, err := c.definitions(ctx, schema)
		if err != nil {
			return c.result, err
		}
		if schema == mysqlctl.AccountSchema {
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
		c.tell(w.table.String(), false)
		if err := c.table(ctx, w.table, w.with); err != nil {
			return c.result, fmt.Errorf("%s: %w", w.table, err)
		}
		c.result.Tables++
	}
	return c.result, nil
}

func (c *Comparer) tell(what string, often bool) {
	if often && time.Since(c.told) < noteEvery {
		return
	}
	c.told = time.Now()
	c.Tell(api.VerifyNote{Table: what, Done: c.result.Tables, Total: c.total, Rows: c.result.Rows})
}

// wanted says whether a table was asked for.
func (c *Comparer) wanted(schema, table string) bool {
	return len(c.Tables) == 0 || slices.ContainsFunc(c.Tables, func(p string) bool {
		ok, err := path.Match(p, schema+"."+table)
		return ok && err == nil
	})
}

// ask asks some nodes the same at once.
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

// schemas lists those that any node has.
func (c *Comparer) schemas(ctx context.Context) ([]string, error) {
	own, err := c.r.Schemas(ctx)
	if err != nil {
		return nil, err
	}
	answers, err := ask(ctx, c.Others, api.AskData{Schema: "*"}, func() {})
	if err != nil {
		return nil, err
	}
	c.showAll = true
	for _, a := range answers {
		maps.Copy(own, a.Definitions)
		c.showAll = c.showAll && a.Version != ""
	}
	if c.showAll {
		own[mysqlctl.AccountSchema] = ""
		err = c.r.ShowAll(ctx)
	}
	return slices.Sorted(maps.Keys(own)), err
}

// excuseAccounts removes from an answer the differences that a replica may have.
func (c *Comparer) excuseAccounts(own map[string]string, a api.DataNote) {
	otherVersion := a.Version != c.r.Version()
	maps.DeleteFunc(a.Definitions, func(object, _ string) bool {
		_, here := own[object]
		return !here && (object == mysqlctl.TimeZoneTables || strings.HasPrefix(object, mysqlctl.LocalAccount) ||
			otherVersion && strings.HasPrefix(object, mysqlctl.DynamicPrivileges))
	})
	for object, sum := range own {
		if otherVersion && a.Definitions != nil && strings.HasPrefix(object, mysqlctl.DynamicPrivileges) {
			a.Definitions[object] = sum
		}
	}
}

// Patterns returns the patterns that select exactly the tables of the given differences.
func Patterns(all []api.Difference) []string {
	escape := strings.NewReplacer(`\`, `\\`, "*", `\*`, "?", `\?`, "[", `\[`)
	var patterns []string
	for _, d := range all {
		patterns = append(patterns, escape.Replace(d.Schema+"."+strings.TrimPrefix(d.Object, "table ")))
	}
	return patterns
}

// definitions compares what defines a schema. alike gives the nodes on which an object of it
// is as on the primary.
func (c *Comparer) definitions(ctx context.Context, schema string) (alike func(object string) []Remote, err error) {
	var own map[string]string
	var answers []api.DataNote
	differs := func(i int, object string) bool { return answers[i].Definitions[object] != own[object] }
	var objects []string
	for try := range quickTries { // one may be changed right now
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
			if schema == mysqlctl.AccountSchema {
				c.excuseAccounts(own, a)
			}
			maps.Copy(all, a.Definitions)
		}
		objects = slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(object string) bool {
			kind, name, _ := strings.Cut(object, " ")
			return len(c.Tables) > 0 && (kind != "table" && kind != "view" || !c.wanted(schema, name))
		})
		if !slices.ContainsFunc(objects, func(o string) bool {
			return slices.ContainsFunc(answers, func(a api.DataNote) bool { return a.Definitions[o] != own[o] })
		}) {
			break
		}
		if try < quickTries-1 {
			if err := rest(ctx, holdPause); err != nil {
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
				c.differ(n, schema, o, "", "it is defined otherwise", "")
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

// table compares the rows of a table, piece by piece.
func (c *Comparer) table(ctx context.Context, t mysqlctl.Table, with []Remote) error {
	t, err := c.r.Describe(ctx, t)
	if err != nil || len(t.Columns) == 0 { // dropped meanwhile
		return err
	}
	rows, from := int64(firstPiece), mysqlctl.Bound(nil)
	for {
		began := time.Now()
		to, err := c.r.Bound(ctx, t, mysqlctl.Range{From: from}, rows)
		if err == nil {
			err = c.piece(ctx, t, mysqlctl.Range{From: from, To: to}, with)
		}
		if missing(err) {
			if now, again := c.r.Describe(ctx, t); again == nil && len(now.Columns) > 0 {
				c.altered(t, with)
			}
			return nil // or dropped meanwhile
		}
		if err != nil || to == nil {
			return err
		}
		took := max(time.Since(began), time.Millisecond)
		c.tell(t.String(), true)
		rows = min(max(int64(float64(rows)*min(float64(pieceTime)/float64(took), 4)), fewRows), mostPiece)
		if err := rest(ctx, time.Duration(float64(took)*(1/c.Share-1))); err != nil {
			return err
		}
		from = to
		with = slices.DeleteFunc(slices.Clone(with), func(n Remote) bool { return c.found[n.Name+" "+t.String()] >= mostRanges })
		if len(with) == 0 {
			return nil
		}
	}
}

// piece compares a range of rows, and halves it until it is known which of them differ.
func (c *Comparer) piece(ctx context.Context, t mysqlctl.Table, g mysqlctl.Range, with []Remote) error {
	var own mysqlctl.Sum
	for try := range quickTries {
		var at gtid.Set
		var err error
		if own, err = c.r.Sum(ctx, t, g); err == nil {
			at, err = c.r.Executed(ctx)
		}
		if err != nil {
			return err
		}
		if try == 0 {
			c.result.Rows += own.Rows
		}
		answers, err := ask(ctx, with, api.AskData{Table: &t, Range: g, Await: at}, func() {})
		if err != nil {
			return err
		}
		if with = others(with, answers, own); len(with) == 0 {
			return nil
		}
	}
	if own.Rows > fewRows {
		middle, err := c.r.Bound(ctx, t, g, own.Rows/2)
		if err != nil {
			return err
		}
		if middle != nil {
			if err := c.piece(ctx, t, mysqlctl.Range{From: g.From, To: middle}, with); err != nil {
				return err
			}
			with = slices.DeleteFunc(with, func(n Remote) bool { return c.found[n.Name+" "+t.String()] >= mostRanges })
			if len(with) == 0 {
				return nil
			}
			return c.piece(ctx, t, mysqlctl.Range{From: middle, To: g.To}, with)
		}
	}
	return c.held(ctx, t, g, with)
}

// others are those whose answer is another one.
func others(with []Remote, answers []api.DataNote, own mysqlctl.Sum) []Remote {
	var left []Remote
	for i, n := range with {
		if a := answers[i]; a.Sum == nil || *a.Sum != own {
			left = append(left, n)
		}
	}
	return left
}

// held compares rows that nobody can change meanwhile. A difference counts if it is found
// twice.
func (c *Comparer) held(ctx context.Context, t mysqlctl.Table, g mysqlctl.Range, with []Remote) error {
	var last error
	seen := 0
	for range holdTries {
		own, answers, err := c.hold(ctx, t, g, with)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case missing(err):
			return err
		case err != nil:
			last = err
		default:
			left := others(with, answers, own)
			if len(left) == 0 {
				return nil
			}
			if seen++; seen < 2 {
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
		if err := rest(ctx, holdPause); err != nil {
			return err
		}
	}
	for _, n := range with {
		c.found[n.Name+" "+t.String()]++
		c.result.Open = append(c.result.Open, api.Difference{Node: n.Name, Schema: t.Schema, Object: "table " + t.Name, Range: rangeText(t, g), Engine: t.Engine,
			Text: "its rows could not be held for long enough to be compared: " + last.Error()})
	}
	return nil
}

// altered notes that a table was not compared to its end.
func (c *Comparer) altered(t mysqlctl.Table, with []Remote) {
	for _, n := range with {
		c.result.Open = append(c.result.Open, api.Difference{Node: n.Name, Schema: t.Schema, Object: "table " + t.Name, Engine: t.Engine,
			Text: "it was altered while it was compared"})
	}
}

func (c *Comparer) rowsDiffer(n Remote, t mysqlctl.Table, g mysqlctl.Range, own mysqlctl.Sum, a api.DataNote) {
	c.found[n.Name+" "+t.String()]++
	text := a.Missing
	switch {
	case a.Sum == nil:
	case a.Sum.Rows != own.Rows:
		text = fmt.Sprintf("%s, and %d on the primary", plural(int(a.Sum.Rows), "row"), own.Rows)
	default:
		text = fmt.Sprintf("%s with other values", plural(int(own.Rows), "row"))
		if own.Rows > 1 {
			text = fmt.Sprintf("some of %d rows have other values", own.Rows)
		}
	}
	if c.found[n.Name+" "+t.String()] == mostRanges {
		text += "; there may be more behind them"
	}
	c.differ(n, t.Schema, "table "+t.Name, rangeText(t, g), text, t.Engine)
}

var errHeld = errors.New("the replicas did not get there while clients could be kept waiting")

// hold keeps rows as they are at the primary until the others have what it has.
func (c *Comparer) hold(ctx context.Context, t mysqlctl.Table, g mysqlctl.Range, with []Remote) (own mysqlctl.Sum, answers []api.DataNote, err error) {
	limited, cancel := context.WithTimeoutCause(ctx, holdBound, errHeld)
	defer cancel()
	lock, err := c.Own.Reader(limited) // its locks end with the context, whatever happens here
	if err != nil {
		return own, nil, err
	}
	closed := false
	free := func() {
		if !closed {
			closed = true
			lock.Close()
		}
	}
	defer free()
	if err := lock.Hold(limited, t, g); err != nil {
		return own, nil, err
	}
	if err := rest(limited, settleBound); err != nil {
		return own, nil, err
	}
	at, err := lock.Executed(limited)
	if err != nil {
		return own, nil, err
	}
	reading := ctx
	if !t.Snapshots() { // its lock is held for as long as it reads
		reading = limited
	}
	view, err := c.Own.Reader(reading)
	if err != nil {
		return own, nil, err
	}
	defer view.Close()
	if t.Snapshots() {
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
		case err := <-done: // without snapshots they answer at once
			if err == nil && t.Snapshots() { // so quickly that nobody has looked at their being ready
				own, err = view.Sum(ctx, t, g)
			}
			return own, answers, err
		case <-limited.Done():
			stop(errHeld)
			<-done
			return own, nil, context.Cause(limited)
		}
	}
	free()
	if own, err = view.Sum(ctx, t, g); err != nil {
		stop(err)
	}
	err = errors.Join(err, <-done)
	return own, answers, err
}

// rangeText names rows by the table's key.
func rangeText(t mysqlctl.Table, g mysqlctl.Range) string {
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

// rest waits, unless ctx ends first.
func rest(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return cmp.Or(context.Cause(ctx), ctx.Err())
	case <-t.C:
		return nil
	}
}
