// Package load writes rows to a MySQL cluster like an application that tries every server, and
// checks afterwards that no acknowledged row was lost. Start with [Start] and [Check].
package load

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-sql-driver/mysql"

	"ha/internal/polltest"
)

const (
	refusedWait   = 4 * time.Millisecond // before retrying a server that rejected a row
	commitTimeout = 5 * time.Second      // after this, a commit's outcome is unknown
)

// Server is one of the servers to write to.
type Server struct {
	Name string
	DSN  string
	// Commit makes the writers of [Start] send BEGIN and COMMIT, for servers with autocommit off.
	Commit bool
}

// insert writes a row and returns nil if the server acknowledged the commit.
func (s Server) insert(ctx context.Context, db *sql.DB, row Row) error {
	statement := fmt.Sprintf("INSERT INTO load_rows VALUES (%d, %d)", row.Writer, row.Seq)
	if !s.Commit {
		_, err := db.ExecContext(ctx, statement)
		return err
	}
	c, err := db.Conn(ctx) // Tx.Commit takes no deadline and could block forever
	if err != nil {
		return err
	}
	defer c.Close()
	for _, statement := range []string{"BEGIN", statement, "COMMIT"} {
		if _, err := c.ExecContext(ctx, statement); err != nil {
			_, back := c.ExecContext(ctx, "ROLLBACK")
			return errors.Join(err, back)
		}
	}
	return nil
}

// Row identifies a row. No two attempts write the same row.
type Row struct{ Writer, Seq int64 }

// Ack is a server's OK for a row.
type Ack struct {
	Row      Row
	Server   string
	Sent, At time.Time // when the statement was sent, and when its OK arrived
	First    time.Time // the writer's first attempt since its previous OK
}

// Load is a set of writers, one for each server. All keep trying; only the primary accepts rows.
type Load struct {
	stop   context.CancelFunc
	done   sync.WaitGroup
	count  atomic.Int64
	failed atomic.Int64

	mu   sync.Mutex
	acks []Ack

	gate   sync.RWMutex // held while the writers are paused
	paused atomic.Bool

	warm func(ctx context.Context) error
}

// CreateTable creates an empty table for the rows on whichever server is writable.
func CreateTable(ctx context.Context, servers []Server) error {
	var errs []error
	for _, s := range servers {
		db, err := sql.Open("mysql", s.DSN)
		if err != nil {
			return err
		}
		_, err = db.ExecContext(ctx, "CREATE TABLE IF NOT EXISTS load_rows (writer BIGINT, seq BIGINT, PRIMARY KEY (writer, seq))")
		db.Close()
		if err == nil {
			return nil
		}
		errs = append(errs, fmt.Errorf("create the load's table on %s: %w", s.Name, err))
	}
	return errors.Join(errs...)
}

// Start starts one writer for each server. Each writes at most one row per pace.
func Start(ctx context.Context, servers []Server, pace time.Duration) (*Load, error) {
	ctx, stop := context.WithCancel(ctx)
	l := &Load{stop: stop}
	for i, s := range servers {
		db, err := sql.Open("mysql", s.DSN)
		if err != nil {
			stop()
			return nil, err
		}
		db.SetMaxOpenConns(1)
		l.done.Go(func() {
			defer db.Close()
			l.write(ctx, db, s, time.Now().UnixMicro()*10+int64(i), pace)
		})
	}
	return l, nil
}

// Roam starts writers that stay with a server until it rejects a row and then try the next.
// Each waits pace between rows, on average.
func Roam(ctx context.Context, servers []Server, writers int, pace time.Duration) (*Load, error) {
	ctx, stop := context.WithCancel(ctx)
	l := &Load{stop: stop}
	dbs := make([]*sql.DB, len(servers))
	for i, s := range servers {
		var err error
		dbs[i], err = sql.Open("mysql", s.DSN)
		if err != nil {
			stop()
			return nil, err
		}
		dbs[i].SetMaxOpenConns(writers)
		dbs[i].SetMaxIdleConns(writers)
	}
	l.warm = func(ctx context.Context) error { return warm(ctx, dbs, writers) }
	for i := range writers {
		l.done.Go(func() { l.roam(ctx, servers, dbs, time.Now().UnixMicro()*1000+int64(i), pace) })
	}
	go func() {
		l.done.Wait()
		for _, db := range dbs {
			db.Close()
		}
	}()
	return l, nil
}

// Warm opens a connection to every server for each writer of [Roam], like an application's pool.
// A deposed primary closes its clients' connections.
func (l *Load) Warm(ctx context.Context) error { return l.warm(ctx) }

func warm(ctx context.Context, dbs []*sql.DB, writers int) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	for _, db := range dbs {
		var held []*sql.Conn
		var err error
		// On the primary, the writers hold the remaining connections.
		for db.Stats().OpenConnections < writers && err == nil {
			var c *sql.Conn
			if c, err = db.Conn(ctx); err == nil {
				held = append(held, c)
				err = c.PingContext(ctx)
			}
		}
		for _, c := range held {
			c.Close()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// roam runs one writer of [Roam].
func (l *Load) roam(ctx context.Context, servers []Server, dbs []*sql.DB, writer int64, pace time.Duration) {
	at := 0
	var first time.Time
	for row := (Row{Writer: writer}); ctx.Err() == nil; {
		row.Seq++
		l.gate.RLock()
		cctx, cancel := context.WithTimeout(ctx, commitTimeout)
		sent := time.Now()
		if first.IsZero() {
			first = sent
		}
		_, err := dbs[at].ExecContext(cctx, fmt.Sprintf("INSERT INTO load_rows VALUES (%d, %d)", row.Writer, row.Seq))
		cancel()
		l.gate.RUnlock()
		wait := rand.N(2*pace + 1) // jitter, or all writers would write at once
		if err == nil {
			l.acked(Ack{row, servers[at].Name, sent, time.Now(), first})
			first = time.Time{}
		} else {
			at, wait = (at+1)%len(servers), refusedWait
		}
		select {
		case <-ctx.Done():
		case <-time.After(wait):
		}
	}
}

func (l *Load) write(ctx context.Context, db *sql.DB, server Server, writer int64, pace time.Duration) {
	tick := time.NewTicker(pace)
	defer tick.Stop()
	var first time.Time
	for row := (Row{Writer: writer}); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		row.Seq++
		l.gate.RLock()
		cctx, cancel := context.WithTimeout(ctx, commitTimeout)
		sent := time.Now()
		if first.IsZero() {
			first = sent
		}
		err := server.insert(cctx, db, row)
		cancel()
		l.gate.RUnlock()
		if err == nil {
			l.acked(Ack{row, server.Name, sent, time.Now(), first})
			first = time.Time{}
			continue
		}
		if ctx.Err() == nil {
			l.failed.Add(1)
		}
		wait := refusedWait
		var refused *mysql.MySQLError
		if errors.As(err, &refused) && refused.Number == accessDenied {
			wait = 100 * time.Millisecond // a login costs the server a lot
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
	}
}

// accessDenied is MySQL's error for an account that does not exist (yet).
const accessDenied = 1045

func (l *Load) acked(a Ack) {
	l.count.Add(1)
	l.mu.Lock()
	l.acks = append(l.acks, a)
	l.mu.Unlock()
}

// Count returns the number of rows acknowledged so far.
func (l *Load) Count() int64 { return l.count.Load() }

// Failed returns the number of errors that the writers of [Start] have received.
func (l *Load) Failed() int64 { return l.failed.Load() }

// Pause waits for the statements in flight and pauses the writers until Resume.
func (l *Load) Pause() {
	if l.paused.CompareAndSwap(false, true) {
		l.gate.Lock()
	}
}

// Resume ends a pause, if there is one.
func (l *Load) Resume() {
	if l.paused.CompareAndSwap(true, false) {
		l.gate.Unlock()
	}
}

// Continue adds the acknowledgements of an earlier load on the same table.
func (l *Load) Continue(earlier []Ack) {
	l.mu.Lock()
	l.acks = slices.Concat(earlier, l.acks)
	l.mu.Unlock()
	l.count.Add(int64(len(earlier)))
}

// WroteSince returns the number of writers that received an OK after t.
func (l *Load) WroteSince(t time.Time) int {
	writers := map[int64]bool{}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, a := range slices.Backward(l.acks) {
		if a.At.Before(t.Add(-time.Second)) { // acks are only roughly in time order
			break
		}
		if a.At.After(t) {
			writers[a.Row.Writer] = true
		}
	}
	return len(writers)
}

// Stop stops the writers and returns the acknowledgements in time order.
func (l *Load) Stop() []Ack {
	l.stop()
	l.Resume()
	l.done.Wait()
	return l.Acks()
}

// Acks returns the acknowledgements so far, in time order.
func (l *Load) Acks() []Ack {
	l.mu.Lock()
	acks := slices.Clone(l.acks)
	l.mu.Unlock()
	slices.SortFunc(acks, func(a, b Ack) int { return a.At.Compare(b.At) })
	return acks
}

// noLimit leaves the end of a wait to its context.
const noLimit = time.Duration(math.MaxInt64)

// AwaitOther waits until any server except not acknowledges a row after since.
func (l *Load) AwaitOther(ctx context.Context, not string, since time.Time) (Ack, error) {
	var first Ack
	next := 0
	_, err := polltest.Until(ctx, noLimit, polltest.Described(func() (bool, string) {
		l.mu.Lock()
		fresh := slices.Clone(l.acks[next:])
		l.mu.Unlock()
		next += len(fresh)
		i := slices.IndexFunc(fresh, func(a Ack) bool { return a.Server != not && a.At.After(since) })
		if i >= 0 {
			first = fresh[i]
		}
		return i >= 0, "no other server has acknowledged a row"
	}))
	return first, err
}

// Gap returns the longest interval between consecutive acknowledgements that overlaps from..to.
func Gap(acks []Ack, from, to time.Time) time.Duration {
	longest, _ := LongestGap(acks, from, to)
	return longest
}

// WorstWriter returns the longest wait of a single writer for an OK that overlaps from..to.
func WorstWriter(acks []Ack, from, to time.Time) (worst time.Duration) {
	for _, a := range acks {
		if a.At.After(from) && a.First.Before(to) {
			worst = max(worst, a.At.Sub(a.First))
		}
	}
	return worst
}

// LongestGap is like [Gap] but also returns when the gap began.
func LongestGap(acks []Ack, from, to time.Time) (longest time.Duration, began time.Time) {
	for i := 1; i < len(acks); i++ {
		if acks[i].At.Before(from) {
			continue
		}
		if acks[i-1].At.After(to) {
			break
		}
		if gap := acks[i].At.Sub(acks[i-1].At); gap > longest {
			longest, began = gap, acks[i-1].At
		}
	}
	return longest, began
}

// init silences the driver's log of broken connections, which are expected here.
func init() { _ = mysql.SetLogger(quiet{}) }

type quiet struct{}

func (quiet) Print(...any) {}
