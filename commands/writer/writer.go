package writer

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/go-sql-driver/mysql"

	"ha/coded"
	"ha/internal/wait"
)

const (
	connectBound = time.Second
	writeBound   = 10 * time.Second
	dropBound    = 5 * time.Second
	pace         = 5 * time.Millisecond // between two writes
	again        = 2 * time.Millisecond // after one that failed
	// beginBound is how long a server may take to let the writer begin.
	beginBound = 10 * time.Second
)

// readOnly are MySQL's numbers for a server that takes no writes.
var readOnly = []uint16{1290, 1836}

// Writer writes until it is closed.
type Writer struct {
	login Login
	addrs []string
	table string
	stop  context.CancelFunc
	done  chan struct{}

	mu    sync.Mutex
	last  time.Time     // of the last write that was acknowledged
	worst time.Duration // between two of them since it was last asked
}

// Begin makes a table of its own in the schema of the login, and writes to whichever of these
// servers takes writes. It returns when the first write has succeeded.
func Begin(ctx context.Context, login Login, addrs []string) (*Writer, error) {
	if login.Addr != "" {
		addrs = []string{login.Addr}
	}
	if login.Schema == "" {
		return nil, coded.Usage("--login: no database is named to write to").WithHint("Write `database=NAME` below [client], or use --database NAME.")
	}
	w := &Writer{login: login, addrs: addrs, table: "ha_drill_" + strings.ToLower(rand.Text()[:8]), done: make(chan struct{})}
	bctx, cancel := context.WithTimeout(ctx, beginBound)
	defer cancel()
	if err := w.anywhere(bctx, "CREATE TABLE "+w.table+" (id INT PRIMARY KEY, n BIGINT NOT NULL)"); err != nil {
		return nil, w.cannot(err)
	}
	ctx, w.stop = context.WithCancel(ctx)
	w.last = time.Now()
	go w.write(ctx)
	if _, err := w.Waited(bctx); err != nil {
		return nil, errors.Join(w.cannot(err), w.Close())
	}
	w.Reset()
	return w, nil
}

func (w *Writer) cannot(err error) error {
	return coded.Failed("--login: nothing can be written to the database %s: %w", w.login.Schema, err).
		WithHint("The account needs CREATE, INSERT, UPDATE and DROP there.")
}

// Table is the one that the writer has made and removes.
func (w *Writer) Table() string { return w.login.Schema + "." + w.table }

// anywhere carries out a statement on the first server that takes writes.
func (w *Writer) anywhere(ctx context.Context, statement string) error {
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
		if refused := errors.As(err, &no) && no.Number != readOnly[0] && no.Number != readOnly[1]; first == nil || refused {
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
				break // the next server may do
			}
			w.acknowledged(time.Now())
			_ = wait.For(ctx, pace)
		}
		_ = db.Close()
		_ = wait.For(ctx, again)
	}
}

func (w *Writer) acknowledged(at time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.worst, w.last = max(w.worst, at.Sub(w.last)), at
}

// Reset leaves out what was waited for until now.
func (w *Writer) Reset() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.worst = 0
}

// Waited is the longest time between two writes since the last Reset, once one has succeeded
// that ended after the call.
func (w *Writer) Waited(ctx context.Context) (time.Duration, error) {
	asked := time.Now()
	for {
		w.mu.Lock()
		worst, last := w.worst, w.last
		w.mu.Unlock()
		if last.After(asked) {
			return worst, nil
		}
		if err := wait.For(ctx, pace); err != nil {
			return 0, fmt.Errorf("the client has written nothing since: %w", err)
		}
	}
}

// Close ends the writing and removes the table.
func (w *Writer) Close() error {
	w.stop()
	<-w.done
	ctx, cancel := context.WithTimeout(context.Background(), dropBound)
	defer cancel()
	if err := w.anywhere(ctx, "DROP TABLE "+w.table); err != nil {
		return coded.Failed("the table %s remains: %w", w.Table(), err).WithHint("DROP TABLE %s", w.Table())
	}
	return nil
}
