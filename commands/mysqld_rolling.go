package commands

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"ha/api"
	"ha/internal/coded"
	"ha/internal/wait"
)

const (
	// rollingWait is the default of --wait.
	rollingWait = 10 * time.Minute
	// rollingTimeout is how long the command follows a rolling restart without --timeout.
	rollingTimeout = 24 * time.Hour
	// rollingSilence is how long the command keeps trying while no agent answers.
	rollingSilence = time.Minute

	watchHint = "The agents continue it. Follow it with `ha mysqld restart --watch`, or end it with `ha mysqld restart --cancel`."
)

// withRolling extends `ha mysqld restart NODE` to the whole cluster.
func withRolling(restart *cli.Command) *cli.Command {
	restart.ArgsUsage, restart.Action = "[NODE]", runRestart
	restart.Description += "\nWith --all or --pending, the agents check every node's configuration, restart the replicas one\n" +
		"at a time, switch over once, and restart the former primary. They stop at the first node that\n" +
		"does not return, and continue if this command ends. The command follows them to the end, unless\n" +
		"--timeout is given. It is refused if too few replicas would acknowledge commits."
	restart.Flags = append([]cli.Flag{
		&cli.BoolFlag{Name: "all", Usage: "restart all nodes, one at a time"},
		&cli.BoolFlag{Name: "pending", Usage: "like --all, for the nodes whose my.cnf or mysqld binary has changed"},
		&cli.BoolFlag{Name: "watch", Usage: "follow the rolling restart, or show how the last one ended"},
		&cli.BoolFlag{Name: "cancel", Usage: "end the rolling restart after the current node, or dismiss one that has failed"},
		&cli.BoolFlag{Name: "dry-run", Usage: "check and show the rolling restart, and change nothing"},
		&cli.BoolFlag{Name: "yes", Usage: "do not ask for confirmation on a terminal"},
		&cli.BoolFlag{Name: "end-blockers", Usage: "if a session blocks the rolling restart's switchover, kill all client sessions on the primary"},
		&cli.DurationFlag{
			Name:  "wait",
			Value: rollingWait,
			Usage: "`TIME` that a rolling restart waits for a node to acknowledge again, or for a backup or rebuild",
		},
	}, restart.Flags...)
	return restart
}

func checkRestartUsage(c *cli.Context) error {
	modes := slices.DeleteFunc([]string{"all", "pending", "watch", "cancel"}, func(name string) bool { return !c.Bool(name) })
	const hint = "Give one of NODE, --all, --pending, --watch and --cancel."
	switch n := len(modes) + c.NArg(); {
	case n == 0:
		return coded.Usage("ha mysqld restart: NODE is missing").WithHint(hint)
	case n > 1:
		return coded.Usage("ha mysqld restart: --%s cannot be combined with a node or another action", modes[0]).WithHint(hint)
	case c.Duration("wait") <= 0:
		return coded.Usage("ha mysqld restart: --wait must be positive")
	}
	for _, name := range []string{"dry-run", "yes", "end-blockers", "wait"} {
		if c.IsSet(name) && !c.Bool("all") && !c.Bool("pending") {
			return coded.Usage("ha mysqld restart: --%s needs --all or --pending", name)
		}
	}
	return nil
}

func runRestart(c *cli.Context) error {
	if err := checkRestartUsage(c); err != nil {
		return err
	}
	if c.NArg() == 1 {
		return doMysqld(c, api.MysqldRestart)
	}
	client, err := clientOf(c)
	if err != nil {
		return err
	}
	limit := rollingTimeout
	if c.IsSet("timeout") {
		limit = c.Duration("timeout")
	}
	ctx, cancel := context.WithTimeout(c.Context, limit)
	defer cancel()
	last, addr, err := fetchRolling(ctx, client)
	for end := time.Now().Add(pollTimeout); coded.ExitCode(err) == coded.ExitNoQuorum && time.Now().Before(end) && wait.Sleep(ctx, mysqldEvery); {
		last, addr, err = fetchRolling(ctx, client) // an election may be in progress
	}
	switch {
	case coded.ExitCode(err) == coded.ExitNoQuorum:
		return err
	case err != nil:
		if _, statusErr := fetchStatus(ctx, client, pollTimeout); statusErr != nil {
			return err
		}
		return coded.Refused(coded.CodeMixedReleases, "the agents do not offer rolling restarts: they run an older release, or are still starting").
			WithHint("Upgrade ha on every node, or run `ha mysqld restart NODE` for one node at a time.")
	case c.Bool("cancel"):
		return cancelRolling(ctx, c, client)
	case c.Bool("watch") && last.ID == "":
		return printResult(c, last, "there has been no rolling restart\n")
	case c.Bool("watch"):
		return watchRolling(ctx, c, client, last)
	}
	return beginRolling(ctx, c, client, addr)
}

func fetchRolling(ctx context.Context, client *api.Client) (r api.Rolling, addr string, err error) {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	addr, err = client.Get(ctx, api.PathRolling, &r)
	return r, addr, err
}

// planRolling asks only the agent at addr, because each request makes every node validate its configuration.
func planRolling(ctx context.Context, c *cli.Context, client *api.Client, addr string) (plan api.Rolling, err error) {
	prog := newProgress(c.App.ErrWriter)
	defer prog.done()
	prog.update("checking the configuration of every node")
	ctx, cancel := context.WithTimeout(ctx, mysqldTimeout)
	defer cancel()
	one := api.Client{HTTP: client.HTTP, Addrs: []string{addr}}
	if _, err := one.Get(ctx, api.PathRollingPlan+"?pending="+strconv.FormatBool(c.Bool("pending")), &plan); err != nil {
		return plan, fmt.Errorf("nothing was restarted: %w", err)
	}
	for _, w := range plan.Warnings {
		prog.line("warning: " + w)
	}
	plan.By, plan.Wait, plan.EndBlockers = operatorName(), c.Duration("wait"), c.Bool("end-blockers")
	return plan, nil
}

func beginRolling(ctx context.Context, c *cli.Context, client *api.Client, addr string) error {
	plan, err := planRolling(ctx, c, client, addr)
	steps := rollingSteps(plan)
	switch {
	case err != nil:
		return err
	case len(plan.Nodes) == 0:
		return printResult(c, plan, "no restart is pending\n")
	case c.Bool("dry-run"):
		return printResult(c, plan, "the rolling restart would take these steps:\n"+steps+"Nothing was changed.\n")
	}
	fmt.Fprint(c.App.ErrWriter, steps)
	if !c.Bool("yes") && isTerminalInput(c.App.Reader) {
		if yes, err := confirmed(ctx, c); !yes {
			return cmp.Or[error](err, coded.Failed("not confirmed: nothing was restarted"))
		}
		if plan, err = planRolling(ctx, c, client, addr); err != nil {
			return err
		}
		if rollingSteps(plan) != steps {
			return coded.Busy("nothing was restarted: the steps have changed since they were shown").WithHint("Run the command again.")
		}
	}
	var begun api.Rolling
	switch err := client.Post(ctx, api.PathRolling, plan, &begun); coded.ExitCode(err) {
	case coded.ExitOK:
		return watchRolling(ctx, c, client, begun)
	case coded.ExitTimeout, coded.ExitUnreachable:
		return coded.Timeout("the rolling restart may have begun: %w", err).WithHint("`ha status` shows whether it has.")
	default:
		return err
	}
}

func rollingSteps(plan api.Rolling) string {
	var steps []string
	for _, n := range plan.Nodes {
		if n.Name == plan.Primary {
			steps = append(steps, "switch over from "+n.Name+" to the best replica")
		}
		steps = append(steps, strings.TrimSuffix("restart "+n.Name+": "+n.Changes.String(), ": "))
	}
	return numbered(steps)
}

func cancelRolling(ctx context.Context, c *cli.Context, client *api.Client) error {
	var r api.Rolling
	if err := client.Post(ctx, api.PathRollingCancel, api.CancelRolling{By: operatorName()}, &r); err != nil {
		return err
	}
	if r.State != api.RollingCancelled {
		return printResult(c, r, "no rolling restart is in progress\n")
	}
	return printResult(c, r, "the rolling restart is cancelled; a step that has begun is completed\n")
}

// watchRolling follows a rolling restart to its end, and prints the result.
func watchRolling(ctx context.Context, c *cli.Context, client *api.Client, r api.Rolling) error {
	r, err := awaitRolling(ctx, *client, r, newProgress(c.App.ErrWriter))
	left := strings.Join(r.Remaining(), ", ")
	switch {
	case err != nil:
		return err
	case r.State == api.RollingDone:
		return printResult(c, r, "the rolling restart is complete; "+r.Primary+" is the primary\n")
	case r.Error != nil:
		err = reportedError(coded.ExitFailed,
			cmp.Or(r.Error.Code, coded.CodeRollingStopped), "the rolling restart stopped without finishing "+left+": "+r.Error.Msg,
			cmp.Or(r.Error.Hint, "Correct the cause, then continue with `ha mysqld restart --pending`."))
	default:
		err = coded.Failed("the rolling restart was cancelled without finishing %s", left)
	}
	return cmp.Or(printResult(c, r, ""), err)
}

func awaitRolling(ctx context.Context, client api.Client, r api.Rolling, prog *progress) (api.Rolling, error) {
	defer prog.done()
	for answered := time.Now(); r.State == api.RollingRunning; {
		if r.Doing != "" {
			prog.update(r.Doing)
		}
		if !wait.Sleep(ctx, mysqldEvery) {
			return r, coded.Timeout("the rolling restart is not done yet: %w", ctx.Err()).WithHint(watchHint)
		}
		client.Addrs = slices.Concat(client.Addrs[1:], client.Addrs[:1]) // an isolated agent has an outdated record
		now, _, err := fetchRolling(ctx, &client)
		switch {
		case err != nil && time.Since(answered) > rollingSilence:
			return r, coded.Unreachable("cannot follow the rolling restart: %w", err).WithHint(watchHint)
		case err != nil || now.Revision < r.Revision:
			continue
		case now.ID != r.ID:
			return r, coded.Timeout("the rolling restart has ended, and another one has begun").WithHint("`ha events` shows the result.")
		}
		if now.Primary != r.Primary {
			prog.line(now.Primary + " is the primary")
		}
		for i, n := range now.Nodes {
			if n.State == api.RollingDone && r.Nodes[i].State != api.RollingDone {
				prog.line(fmt.Sprintf("%s is back in service (%d of %d)", n.Name, i+1, len(now.Nodes)))
			}
		}
		r, answered = now, time.Now()
	}
	return r, nil
}
