package writer

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/go-sql-driver/mysql"

	"ha/internal/coded"
	"ha/internal/wait"
)

const (
	connectTimeout = time.Second
	writeTimeout   = 10 * time.Second
	dropTimeout    = 5 * time.Second
	writeInterval  = 5 * time.Millisecond // between two writes
	retryInterval  = 2 * time.Millisecond // after a failed write
	// beginTimeout is the time allowed for creating the test table and writing its first row.
	beginTimeout = 10 * time.Second
)

// readOnly lists the error numbers that MySQL returns for a write to a read-only server.
var readOnly = []uint16{1290, 1836}

// Writer is the test client of `ha drill`. It updates one row repeatedly until it is closed.
type Writer struct {
	login Login
	addrs []string
	table string
	stop  context.CancelFunc
	done  chan struct{}

	mu    sync.Mutex
	last  time.Time     // time of the last acknowledged write
	worst time.Duration // longest gap between acknowledged writes since Reset
}

// Begin creates a table in the login's schema and starts writing to whichever of addrs is
// writable. It returns when the first write has succeeded.
func Begin(ctx context.Context, login Login, addrs []string) (*Writer, error) {
	if login.Addr != "" {
		addrs = []string{login.Addr}
	}
	if login.Schema == "" {
		return nil, coded.Usage("--login: no database is specified").WithHint("Write `database=NAME` below [client], or use --database NAME.")
	}
	w := &Writer{login: login, addrs: addrs, table: "ha_drill_" + strings.ToLower(rand.Text()[:8]), done: make(chan struct{})}
	bctx, cancel := context.WithTimeout(ctx, beginTimeout)
	defer cancel()
	if err := w.execOnWritable(bctx, "CREATE TABLE "+w.table+" (id INT PRIMARY KEY, n BIGINT NOT NULL)"); err != nil {
		return nil, w.writeError(err)
	}
	ctx, w.stop = context.WithCancel(ctx)
	w.last = time.Now()
	go w.write(ctx)
	if _, err := w.LongestGap(bctx); err != nil {
		return nil, errors.Join(w.writeError(err), w.Close())
	}
	w.Reset()
	return w, nil
}

func (w *Writer) writeError(err error) error {
	return coded.Failed("--login: cannot write to the database %s: %w", w.login.Schema, err).
		WithHint("The account needs CREATE, INSERT, UPDATE and DROP privileges on that database.")
}

// Table returns the qualified name of the writer's temporary table.
func (w *Writer) Table() string { return w.login.Schema + "." + w.table }

// execOnWritable executes a statement on the first server that accepts it.
func (w *Writer) execOnWritable(ctx context.Context, statement string) error {
	var first error
	for _, addr := range w.addrs {
		db, err := w.open(addr)
		if err != nil {
			return err
		}
		_, err = db.ExecContext(ctx, statement)
		_ = db.Close()
		if err == nil {
			return nil
		}
		var no *mysql.MySQLError
		if refused := errors.As(err, &no) && !slices.Contains(readOnly, no.Number); first == nil || refused {
			first = fmt.Errorf("%s: %w", addr, err)
		}
	}
	return first
}

func (w *Writer) open(addr string) (*sql.DB, error) {
	connector, err := mysql.NewConnector(w.login.config(addr))
	if err != nil {
		return nil, err
	}
	db := sql.OpenDB(connector)
	db.SetMaxOpenConns(1)
	return db, nil
}

func (w *Writer) write(ctx context.Context) {
	defer close(w.done)
	statement := "INSERT INTO " + w.table + " VALUES (1, 0) ON DUPLICATE KEY UPDATE n = n + 1"
	for i := 0; ctx.Err() == nil; i++ {
		db, err := w.open(w.addrs[i%len(w.addrs)])
		if err != nil {
			return
		}
		for ctx.Err() == nil {
			if _, err := db.ExecContext(ctx, statement); err != nil {
				break // try the next server
			}
			w.acknowledged(time.Now())
			_ = wait.For(ctx, writeInterval)
		}
		_ = db.Close()
		_ = wait.For(ctx, retryInterval)
	}
}

func (w *Writer) acknowledged(at time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.worst, w.last = max(w.worst, at.Sub(w.last)), at
}

// Reset discards the gaps measured so far.
func (w *Writer) Reset() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.worst = 0
}

// LongestGap waits for the next successful write and returns the longest gap between writes since Reset.
func (w *Writer) LongestGap(ctx context.Context) (time.Duration, error) {
	asked := time.Now()
	for {
		w.mu.Lock()
		worst, last := w.worst, w.last
		w.mu.Unlock()
		if last.After(asked) {
			return worst, nil
		}
		if err := wait.For(ctx, writeInterval); err != nil {
			return 0, fmt.Errorf("wait for the test client's next successful write: %w", err)
		}
	}
}

// Close stops writing and drops the table.
func (w *Writer) Close() error {
	w.stop()
	<-w.done
	ctx, cancel := context.WithTimeout(context.Background(), dropTimeout)
	defer cancel()
	if err := w.execOnWritable(ctx, "DROP TABLE "+w.table); err != nil {
		return coded.Failed("cannot drop the table %s: %w", w.Table(), err).WithHint("DROP TABLE %s", w.Table())
	}
	return nil
}
