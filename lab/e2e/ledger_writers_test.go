package e2e

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-sql-driver/mysql"

	"ha/lab/load"
	"ha/lab/stage"
)

const (
	ledgerDebit  = "INSERT INTO ledger (entry, amount) VALUES (?, -1)"
	ledgerCredit = "INSERT INTO ledger (entry, amount) VALUES (?, 1)"
)

// ledgerStyle is a way to write an entry. Its last statement commits.
type ledgerStyle struct {
	name       string
	options    string // of the driver
	statements []string
}

var ledgerStyles = []ledgerStyle{
	{"BEGIN", "", []string{"BEGIN", ledgerDebit, ledgerCredit, "COMMIT"}},
	{"autocommit=0", "?autocommit=0", []string{ledgerDebit, ledgerCredit, "COMMIT"}},
	{"autocommit", "", []string{ledgerDebit + ", (?, 1)"}},
}

// How a writer uses its connection.
const (
	busyWriter  = "busy"  // writes all the time
	freshWriter = "fresh" // logs in for each crash, which meets its first commit
	idleWriter  = "idle"  // sends nothing for four crashes, and then commits at the fifth
)

// ledgerRound coordinates the writers with one crash.
type ledgerRound struct {
	number   int
	ready    sync.WaitGroup
	imminent chan struct{}
	crashed  atomic.Bool
}

// ledgerWriter never repeats an entry. It keeps its connection after error 1213, and sends no ROLLBACK.
type ledgerWriter struct {
	e          *e2e
	book       *ledger
	style      ledgerStyle
	habit      string
	prepared   bool
	db         *sql.DB
	conn       *sql.Conn
	statements map[string]*sql.Stmt
}

func newLedgerWriters(e *e2e, book *ledger, addr string) (writers []*ledgerWriter) {
	habits := slices.Concat(slices.Repeat([]string{busyWriter}, 10), slices.Repeat([]string{freshWriter}, 3), slices.Repeat([]string{idleWriter}, 3))
	for i, habit := range habits {
		style := ledgerStyles[i%len(ledgerStyles)]
		config, err := mysql.ParseDSN(stage.App(addr).DSN() + style.options)
		e.must(err)
		config.Logger = new(mysql.NopLogger)
		connector, err := mysql.NewConnector(config)
		e.must(err)
		w := &ledgerWriter{e: e, book: book, style: style, habit: habit, prepared: i%2 == 1, db: sql.OpenDB(connector)}
		w.db.SetMaxIdleConns(0)
		e.Cleanup(func() { w.disconnect(); w.db.Close() })
		e.must(w.write(0, func() {}))
		writers = append(writers, w)
	}
	return writers
}

// work writes until an entry that began after the crash has been committed.
func (w *ledgerWriter) work(round *ledgerRound) {
	ready := sync.OnceFunc(round.ready.Done)
	defer ready()
	switch {
	case w.habit == idleWriter && round.number%5 != 3:
		return
	case w.habit == freshWriter:
		w.disconnect()
	}
	beforeCommit := func() {
		if ready(); w.habit != busyWriter {
			<-round.imminent
		}
	}
	for deadline := time.Now().Add(2 * time.Minute); time.Now().Before(deadline); time.Sleep(rand.N(pace)) {
		if crashed := round.crashed.Load(); w.write(round.number, beforeCommit) == nil && crashed {
			return
		}
	}
	w.e.Errorf("%s cannot write after crash %d", w, round.number)
}

func (w *ledgerWriter) String() string {
	return fmt.Sprintf("%s writer (%s, prepared: %t)", w.habit, w.style.name, w.prepared)
}

func (w *ledgerWriter) write(crash int, beforeCommit func()) error {
	ctx, cancel := context.WithTimeout(w.e.Context(), time.Minute)
	defer cancel()
	entry := &ledgerEntry{writer: w.String(), crash: crash, autocommit: len(w.style.statements) == 1}
	id := w.book.add(entry)
	entry.err = w.connect(ctx)
	for i := 0; i < len(w.style.statements) && entry.err == nil; i++ {
		if entry.commitSent = i == len(w.style.statements)-1; entry.commitSent {
			beforeCommit()
		}
		if text := w.style.statements[i]; w.statements[text] != nil {
			_, entry.err = w.statements[text].ExecContext(ctx, slices.Repeat([]any{id}, strings.Count(text, "?"))...)
		} else {
			_, entry.err = w.conn.ExecContext(ctx, strings.ReplaceAll(text, "?", strconv.Itoa(id)))
		}
	}
	if entry.err != nil && !errors.Is(entry.err, load.ErrDeadlock) {
		w.disconnect()
	}
	return entry.err
}

func (w *ledgerWriter) connect(ctx context.Context) (err error) {
	if w.conn != nil {
		return nil
	}
	if w.conn, err = w.db.Conn(ctx); err != nil || !w.prepared {
		return err
	}
	w.statements = map[string]*sql.Stmt{}
	for _, text := range w.style.statements {
		if text == "BEGIN" { // MySQL cannot prepare it
			continue
		}
		if w.statements[text], err = w.conn.PrepareContext(ctx, text); err != nil {
			return err
		}
	}
	return nil
}

func (w *ledgerWriter) disconnect() {
	if w.conn != nil {
		w.conn.Close()
		w.conn = nil
	}
}
