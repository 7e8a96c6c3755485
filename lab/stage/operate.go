package stage

import (
	"context"
	"database/sql"
	"fmt"
	"time"

	"ha/commands/sandbox"
	"ha/internal/polltest"
)

// Await is [polltest.Until] for a try that may block: its context ends after limit.
func Await(ctx context.Context, limit time.Duration, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	_, err := polltest.Until(ctx, limit, func() error { return try(ctx) })
	return err
}

// HealthyPrimary waits until the cluster is healthy, and returns its primary.
func (st *Stage) HealthyPrimary(ctx context.Context) (sandbox.Node, error) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	status, err := st.AwaitHealthy(ctx, nil)
	if err != nil {
		return sandbox.Node{}, err
	}
	return st.Node(status.Primary)
}

// Revive kills what is left of a failed node, and starts it. An agent that kept running would wait longer after each
// crash before it starts mysqld.
func (st *Stage) Revive(ctx context.Context, node string) error {
	for _, what := range []string{sandbox.KillAgent, sandbox.KillMysqld} { // the agent may just have started another
		if _, err := st.Kill(node, what); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	_, err := st.Start(ctx, node)
	return err
}

// Switchover runs `ha switchover` and returns its output.
func (st *Stage) Switchover(ctx context.Context, args ...string) (string, error) {
	return Output(Command(ctx, st.Binary,
		append([]string{"switchover", "--config", st.ClientConfig(), "--addr", st.Nodes[0].Agent, "--timeout", "1m"}, args...)...))
}

// OnPrimary calls f with a connection to the primary as root, and gives it a minute.
func (st *Stage) OnPrimary(ctx context.Context, f func(context.Context, *sql.DB) error) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	name, err := st.Primary(ctx)
	if err != nil {
		return err
	}
	db, err := st.Root(name)
	if err != nil {
		return err
	}
	defer db.Close()
	return f(ctx, db)
}

// Exec executes statements on the primary as root.
func (st *Stage) Exec(ctx context.Context, statements ...string) error {
	return st.OnPrimary(ctx, func(ctx context.Context, db *sql.DB) error {
		for _, statement := range statements {
			if _, err := db.ExecContext(ctx, statement); err != nil {
				return fmt.Errorf("%s: %w", statement, err)
			}
		}
		return nil
	})
}

// PrintVersion prints the version of the servers.
func (st *Stage) PrintVersion(ctx context.Context) error {
	return st.OnPrimary(ctx, func(ctx context.Context, db *sql.DB) error {
		var version string
		if err := db.QueryRowContext(ctx, "SELECT @@version").Scan(&version); err != nil {
			return err
		}
		fmt.Println("server version:", version)
		return nil
	})
}
