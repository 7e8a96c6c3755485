package commands

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/urfave/cli/v2"

	"ha/api"
	"ha/api/locate"
	"ha/coded"
)

// watchPeriod is the refresh interval of `ha status --watch`.
const watchPeriod = time.Second

// clientFlags returns the flags shared by all commands that contact the cluster.
func clientFlags(more ...cli.Flag) []cli.Flag { return timeoutFlags(locate.DefaultTimeout, more...) }

func timeoutFlags(timeout time.Duration, more ...cli.Flag) []cli.Flag {
	return append(more,
		&cli.StringFlag{Name: "addr", Usage: "`ADDRESS` of the agent to contact first, host[:port]"},
		&cli.StringFlag{Name: "config", Usage: "configuration `FILE` with the cluster's secret", EnvVars: []string{"HA_CONFIG"}},
		&cli.DurationFlag{Name: "timeout", Usage: "`TIME` to wait for an answer", Value: timeout},
	)
}

func statusCommand() *cli.Command {
	return &cli.Command{
		Name:  "status",
		Usage: "show the state of the cluster and what to do about problems",
		Description: "Any agent answers for the whole cluster.\n" +
			"Exit codes: 0 ok, 7 degraded, 8 no writable primary, 4 no quorum, 6 no agent answers.",
		Flags: clientFlags(
			outputFlag("table", "wide", "json"),
			&cli.BoolFlag{Name: "watch", Aliases: []string{"w"}, Usage: "refresh every second until interrupted"},
		),
		Action: func(c *cli.Context) error {
			if err := noArguments(c); err != nil {
				return err
			}
			cluster, err := locate.Find(locate.Options{Config: c.String("config"), Addr: c.String("addr")})
			if err != nil {
				return err
			}
			return showStatus(c, cluster)
		},
	}
}

// showStatus fetches and prints a cluster's status. The exit code reflects its health.
func showStatus(c *cli.Context, cluster locate.Cluster) error {
	format, err := output(c, "table", "wide", "json")
	if err != nil {
		return err
	}
	if err := checkTimeout(c); err != nil {
		return err
	}
	client, err := cluster.Client()
	if err != nil {
		return err
	}
	show := func(ctx context.Context, w io.Writer) error {
		st, err := fetchStatus(ctx, client, c.Duration("timeout"))
		if err != nil {
			return err
		}
		if format == "json" {
			err = printJSON(w, st)
		} else {
			err = printStatus(w, st, format == "wide", colourful(c.App.Writer))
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
	if format != "json" {
		faults = nil
	}
	return watch(c.Context, c.App.Writer, faults, show)
}

// printStatus prints a status, escaping any control sequences in its texts.
func printStatus(w io.Writer, st api.Status, wide, colours bool) error {
	_, err := io.WriteString(raw(w), renderStatus(cleaned(st), wide, colours))
	return err
}

func fetchStatus(ctx context.Context, client *api.Client, timeout time.Duration) (api.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var st api.Status
	_, err := client.Get(ctx, api.PathStatus, &st)
	return st, err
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
		var p screenBuffer
		err := show(ctx, &p)
		var health healthCode
		if err != nil && !errors.As(err, &health) {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			if usage, ok := errors.AsType[*coded.Error](err); ok && usage.Code == coded.ExitUsage {
				return err
			}
			if faults == nil {
				printError(&screen{to: &p}, err, coded.ExitFailed)
			} else {
				printError(faults, err, coded.ExitFailed)
			}
		}
		if len(p) > 0 {
			if _, err := fmt.Fprintf(raw(w), "%s%s\n", clear, p); err != nil {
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

// screenBuffer buffers one screen of output.
type screenBuffer []byte

func (t *screenBuffer) Write(p []byte) (int, error) {
	*t = append(*t, p...)
	return len(p), nil
}
