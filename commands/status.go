package commands

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/urfave/cli/v2"

	"ha/agent/unattended"
	"ha/api/locate"
	"ha/internal/coded"
)

// watchPeriod is the refresh interval of `ha status --watch`.
const watchPeriod = time.Second

func statusCommand() *cli.Command {
	return &cli.Command{
		Name:  "status",
		Usage: "show the state of the cluster and what to do about problems",
		Description: "Any agent can report the state of the whole cluster.\n" +
			"Exit codes: 0 ok, 7 degraded, 8 no writable primary, 4 no quorum, 6 no agent answers.",
		Flags: clientFlags(
			outputFlag("table", "wide", "json"),
			&cli.BoolFlag{Name: "watch", Aliases: []string{"w"}, Usage: "refresh every second until interrupted"},
		),
		Action: func(c *cli.Context) error {
			cluster, err := findCluster(c)
			if err != nil {
				return err
			}
			return showStatus(c, cluster)
		},
	}
}

// showStatus fetches and prints a cluster's status. The exit code reflects its health.
func showStatus(c *cli.Context, cluster locate.Cluster) error {
	client, err := cluster.Client()
	if err != nil {
		return err
	}
	show := func(ctx context.Context, w io.Writer) error {
		st, err := fetchStatus(ctx, client, c.Duration("timeout"))
		if err != nil {
			return withLocalServer(c, err)
		}
		if wantsJSON(c) {
			err = printJSON(w, st)
		} else {
			_, err = io.WriteString(raw(w), renderStatus(cleaned(st), c.String("output") == "wide", colourful(c.App.Writer)))
		}
		if err != nil {
			return err
		}
		if code := st.Health.ExitCode(); code != coded.ExitOK {
			return healthCode(code)
		}
		return nil
	}
	if !c.Bool("watch") {
		return show(c.Context, c.App.Writer)
	}
	faults := c.App.ErrWriter // keep errors out of JSON output
	if !wantsJSON(c) {
		faults = nil
	}
	return watch(c.Context, c.App.Writer, faults, show)
}

// withLocalServer adds what happens to commits to the error that no agent answers.
func withLocalServer(c *cli.Context, err error) error {
	silent, ok := errors.AsType[*coded.Error](err)
	if !ok || silent.Exit != coded.ExitUnreachable {
		return err
	}
	commits := ""
	if cfg, err := hostConfig(c); err == nil {
		commits = unattended.Describe(c.Context, &cfg)
	}
	commits = cmp.Or(commits, "Without agents, commits may wait: `ha status` on the primary's host says whether they do. Then "+unattended.HangAdvice+".")
	return silent.WithHint("%s\n%s", silent.Hint, commits)
}

// watch prints the status repeatedly until interrupted, redrawing the screen on a terminal.
// Errors are written to faults, or shown in place of the status if faults is nil.
func watch(ctx context.Context, w, faults io.Writer, show func(context.Context, io.Writer) error) error {
	clear := ""
	if isTerminal(w) {
		clear = "\x1b[H\x1b[2J"
	}
	ticker := time.NewTicker(watchPeriod)
	defer ticker.Stop()
	for {
		var p bytes.Buffer
		err := show(ctx, &p)
		var health healthCode
		if err != nil && !errors.As(err, &health) {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			if usage, ok := errors.AsType[*coded.Error](err); ok && usage.Exit == coded.ExitUsage {
				return err
			}
			if faults == nil {
				printError(&screen{to: &p}, err, coded.ExitFailed)
			} else {
				printError(faults, err, coded.ExitFailed)
			}
		}
		if p.Len() > 0 {
			if _, err := fmt.Fprintf(raw(w), "%s%s\n", clear, &p); err != nil {
				return err
			}
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-ticker.C:
		}
	}
}
