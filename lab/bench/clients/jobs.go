// This file changes the primary in the middle of a migration or an import.

package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"

	"ha/commands/sandbox"
	"ha/lab/stage"
)

const (
	jobSchema  = "job"
	jobTimeout = 3 * time.Minute
)

// job is a program that fills jobSchema. It must either do that correctly or exit with an error.
type job struct {
	name    string
	command func(context.Context, stage.Login) *exec.Cmd
	// summary, followed by a table, is a query whose two columns are the same after every correct run.
	summary string
}

var migration = job{"Django's migrations", func(ctx context.Context, l stage.Login) *exec.Cmd {
	cmd := l.Command(ctx, "/usr/bin/python3", programs+"django_site.py", "migrate")
	cmd.Env = append(cmd.Env, "DB_NAME="+jobSchema)
	return cmd
}, "SELECT 'rows', COUNT(*) FROM"}

// interruptJobs runs each job n times through the router with a switchover, and n times with a crash.
func interruptJobs(ctx context.Context, st *stage.Stage, routerAddr string, n int) error {
	if n == 0 {
		return nil
	}
	login, err := st.NewLogin(ctx, routerAddr, "jobs")
	if err = errors.Join(err, st.Exec(ctx, "GRANT ALL ON "+jobSchema+".* TO jobs")); err != nil {
		return err
	}
	dump, err := newImport(ctx, st, login)
	if err != nil {
		return err
	}
	fmt.Println()
	return errors.Join(migration.measure(ctx, st, login, n), dump.measure(ctx, st, login, n))
}

func (j job) measure(ctx context.Context, st *stage.Stage, login stage.Login, n int) error {
	want, err := j.runDirectly(ctx, st, login)
	if err != nil {
		return fmt.Errorf("%s without the router: %w", j.name, err)
	}
	s := series{st: st}
	for _, kind := range []struct {
		name   string
		inject injector
	}{{"switchovers", s.switchOver}, {"crashes", s.crash}} {
		var stopped []string
		for range n {
			message, err := j.interrupt(ctx, st, login, kind.inject, want)
			if err != nil {
				return fmt.Errorf("%s with %s: %w", j.name, kind.name, err)
			}
			if message != "" {
				stopped = append(stopped, "    "+message+"\n")
			}
		}
		fmt.Printf("%s, %d %s: %d finished correctly, %d stopped with an error\n%s",
			j.name, n, kind.name, n-len(stopped), len(stopped), strings.Join(stopped, ""))
	}
	return nil
}

// emptyJobSchema waits for a healthy cluster, and returns its primary.
func emptyJobSchema(ctx context.Context, st *stage.Stage) (sandbox.Node, error) {
	primary, err := st.HealthyPrimary(ctx)
	if err != nil {
		return primary, err
	}
	return primary, st.Exec(ctx, "DROP DATABASE IF EXISTS "+jobSchema, "CREATE DATABASE "+jobSchema+" CHARACTER SET utf8mb4")
}

func (j job) runDirectly(ctx context.Context, st *stage.Stage, login stage.Login) (tables []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, jobTimeout)
	defer cancel()
	primary, err := emptyJobSchema(ctx, st)
	if err != nil {
		return nil, err
	}
	login.Addr = primary.MySQL
	if _, err := stage.Output(j.command(ctx, login)); err != nil {
		return nil, err
	}
	return j.describe(ctx, st)
}

// interrupt causes an event once the job has created some of its tables. If the job then fails, it returns its last line.
func (j job) interrupt(ctx context.Context, st *stage.Stage, login stage.Login, inject injector, want []string) (message string, err error) {
	ctx, cancel := context.WithTimeout(ctx, jobTimeout)
	defer cancel()
	primary, err := emptyJobSchema(ctx, st)
	if err != nil {
		return "", err
	}
	done := make(chan error, 1)
	go func() {
		_, err := stage.Output(j.command(ctx, login))
		done <- err
	}()
	if err := awaitTables(ctx, st, 1+rand.N(len(want)/2)); len(done) > 0 {
		return "", errors.Join(errors.New("it ended before the event"), <-done)
	} else if err != nil {
		return "", err
	}
	if err := inject(ctx, primary, new(event)); err != nil {
		return "", err
	}
	if failure := <-done; ctx.Err() != nil {
		return "", fmt.Errorf("it did not end: %w", ctx.Err())
	} else if failure != nil {
		output := strings.TrimSpace(failure.Error())
		return output[strings.LastIndexByte(output, '\n')+1:], nil
	}
	if _, err := st.HealthyPrimary(ctx); err != nil {
		return "", err
	}
	got, err := j.describe(ctx, st)
	if err == nil && !slices.Equal(got, want) {
		err = fmt.Errorf("it reported success, but left\n%s\ninstead of\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	return "", err
}

func jobTables(ctx context.Context, db *sql.DB) ([]string, error) {
	var names sql.NullString
	err := db.QueryRowContext(ctx, "SELECT GROUP_CONCAT(TABLE_NAME ORDER BY TABLE_NAME SEPARATOR ' ') FROM information_schema.TABLES "+
		"WHERE TABLE_SCHEMA = '"+jobSchema+"'").Scan(&names)
	return strings.Fields(names.String), err
}

func awaitTables(ctx context.Context, st *stage.Stage, n int) error {
	return st.OnPrimary(ctx, func(ctx context.Context, db *sql.DB) error {
		for {
			if tables, err := jobTables(ctx, db); err != nil || len(tables) >= n {
				return err
			}
			time.Sleep(5 * time.Millisecond)
		}
	})
}

var nextID = regexp.MustCompile(` AUTO_INCREMENT=\d+`)

// describe returns the definition and the summary of each table on the primary.
func (j job) describe(ctx context.Context, st *stage.Stage) (tables []string, err error) {
	err = st.OnPrimary(ctx, func(ctx context.Context, db *sql.DB) error {
		names, err := jobTables(ctx, db)
		for _, name := range names {
			var definition, summary string
			err = errors.Join(err, db.QueryRowContext(ctx, "SHOW CREATE TABLE "+jobSchema+"."+name).Scan(new(string), &definition),
				db.QueryRowContext(ctx, j.summary+" "+jobSchema+"."+name).Scan(new(string), &summary))
			tables = append(tables, nextID.ReplaceAllString(definition, "")+" "+summary)
		}
		return err
	})
	return tables, err
}
