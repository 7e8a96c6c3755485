package load

import (
	"context"
	"database/sql"
	"strings"
	"sync"
	"testing"
	"time"

	"ha/internal/polltest"
	"ha/mysqlctl/mysqltest"
)

// The check accepts what the writers wrote directly, and notices each mistake that a proxy could make.
//
//ha:run mysql=long mariadb=long
func TestSessionsCheck(t *testing.T) {
	node := mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...)
	node.Exec("CREATE DATABASE sessions")
	dsn := "root@unix(" + node.Config.Socket + ")/sessions"
	db, err := sql.Open("mysql", dsn)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	db.SetMaxOpenConns(1) // so that the check sees uncommitted mistakes
	ctx := mysqltest.Ctx(t, time.Minute)
	s, err := NewSessions(ctx, db)
	if err != nil {
		t.Fatal(err)
	}
	writing, stop := context.WithCancel(ctx)
	var writers sync.WaitGroup
	for _, style := range Styles {
		writers.Go(func() { s.Write(writing, dsn, style, time.Millisecond) })
	}
	polltest.Eventually(t, 30*time.Second, "rows of all writers", func() bool {
		acked, _ := s.Counts()
		return acked > 100 && s.AllWroteSince(time.Time{}) == nil
	})
	stop()
	writers.Wait()
	if err := s.Check(ctx, db); err != nil {
		t.Fatal(err)
	}
	if s.AllWroteSince(time.Now()) == nil {
		t.Error("stopped writers count as writing")
	}
	s.rolledBack = []Row{{0, 0}}
	for mistake, want := range map[string]string{
		"INSERT INTO session_rows (writer, seq) VALUES (0, 0)":       "got error 1213",
		"INSERT INTO session_rows (writer, seq) VALUES (0, 1)":       "written 2 times",
		"INSERT INTO session_rows (writer, seq) VALUES (@writer, 1)": "lost its variable",
		"DELETE FROM session_rows WHERE seq = -1":                    "half of a transaction",
		"DELETE FROM session_rows WHERE ABS(seq) = 1":                "is missing",
	} {
		for _, statement := range []string{"ROLLBACK", "BEGIN", mistake} {
			if _, err := db.ExecContext(ctx, statement); err != nil {
				t.Fatal(err)
			}
		}
		if err := s.Check(ctx, db); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("after %s: got %v, want %q", mistake, err, want)
		}
	}
}
