package commands

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"ha/api"
	"ha/api/locate"
	"ha/internal/coded"
	"ha/internal/wait"
)

const (
	// rebuildEvery is the interval for polling a rebuild's progress.
	rebuildEvery = 200 * time.Millisecond
	// propagationTimeout is how long the command waits for a new rebuild request to be replicated
	// to the agent that it polls.
	propagationTimeout = 10 * time.Second
	// minThrottle is the lowest --throttle, in bytes per second.
	minThrottle = 1e6
)

func rebuildCommand() *cli.Command {
	return &cli.Command{
		Name:  "rebuild",
		Usage: "replace a replica's data with a copy from another node",
		Description: "The old data is replaced only once the copy is complete. The agents do the work, so Ctrl-C\n" +
			"stops only this command. CLONE copies InnoDB tables; the other engines need their tool on\n" +
			"both hosts.\n" +
			"Exit codes: 0 done (--detach: started), 1 failed or canceled, 3 refused, 5 not done\n" +
			"within --wait, 9 busy, 130 interrupted (the rebuild continues).",
		Flags: timeoutFlags(locate.DefaultTimeout,
			&cli.StringFlag{Name: "node", Usage: "`NODE` (name or id) to rebuild (default: the node of the contacted agent)"},
			&cli.StringFlag{Name: "from", Usage: "`NODE` to copy from, or best to let ha choose; required"},
			&cli.StringFlag{
				Name:  "engine",
				Usage: "`ENGINE` that makes the copy: " + strings.Join(api.Engines(), ", ") + "; default: the first one that both hosts can use",
			},
			&cli.StringFlag{Name: "throttle", Usage: "`RATE` in bytes per second, like 50MB (default: no limit)"},
			&cli.BoolFlag{Name: "in-place", Usage: "delete the old data first, for disks too small for both copies"},
			&cli.BoolFlag{Name: "detach", Usage: "do not wait until the rebuild is done"},
			&cli.DurationFlag{Name: "wait", Usage: "`TIME` to wait until the rebuild is done; 0: no limit"},
			&cli.BoolFlag{Name: "dry-run", Usage: "show the steps and the choice of the donor, and change nothing"},
			outputFlag("text", "json"),
		),
		Action: rebuild,
		Subcommands: []*cli.Command{
			{
				Name:        "status",
				Usage:       "show running rebuilds and the results of recent ones",
				Description: "--follow waits until the rebuild has ended.",
				Flags: timeoutFlags(locate.DefaultTimeout,
					&cli.StringFlag{Name: "node", Usage: "show only `NODE`"},
					&cli.BoolFlag{Name: "follow", Aliases: []string{"f"}, Usage: "wait until the rebuild is done"},
					&cli.DurationFlag{Name: "wait", Usage: "`TIME` to wait with --follow; 0: no limit"},
					outputFlag("table", "json")),
				Action: rebuildStatus,
			},
			{
				Name:        "cancel",
				Usage:       "cancel a rebuild; the node keeps its old data, unless --in-place has deleted them",
				Description: "Also cancels an automatic rebuild, which then does not restart until you request it.",
				Flags: timeoutFlags(locate.DefaultTimeout,
					&cli.StringFlag{Name: "node", Usage: "`NODE` whose rebuild is canceled (default: the node of the contacted agent)"},
					outputFlag("text", "json")),
				Action: rebuildCancel,
			},
		},
	}
}

func rebuild(c *cli.Context) error {
	ask, err := rebuildAsk(c)
	if err != nil {
		return err
	}
	client, err := clientOf(c)
	if err != nil {
		return err
	}
	ask.Node, err = targetNode(c, client)
	if err != nil {
		return err
	}
	// Do a dry run first, and send the index of the latest event, which it returns, with the real request.
	// The coordinator uses that index to recognise a retried request, and so starts the rebuild only once.
	plan, err := postRebuild(c, client, api.PathRebuild, ask, true)
	if err != nil {
		return err
	}
	if c.Bool("dry-run") {
		return printResult(c, plan, renderRebuildPlan(plan))
	}
	ask.Node, ask.Seen = string(plan.Node), plan.Seen
	begun, err := postRebuild(c, client, api.PathRebuild, ask, false)
	if err != nil {
		if c.Context.Err() != nil {
			fmt.Fprintf(c.App.ErrWriter, "the rebuild may have started anyway; %s\n", followHint(plan.Name))
		}
		return err
	}
	if c.Bool("detach") {
		return printResult(c, begun, fmt.Sprintf("the rebuild of %s from %s has begun; %s\n", begun.Name, begun.Donor, followHint(begun.Name)))
	}
	return watchRebuild(c, client, begun.Name, rebuildWatch{node: string(begun.Node), request: begun.Index, known: begun.Index})
}

func rebuildAsk(c *cli.Context) (api.AskRebuild, error) {
	ask := api.AskRebuild{By: operatorName(), From: c.String("from")}
	switch ask.From {
	case "":
		return ask, coded.Usage("ha rebuild: --from is missing").
			WithHint("Name the node to copy from, or let ha choose with --from best; --dry-run shows its choice.")
	case "best":
		ask.From = ""
	}
	var err error
	if name := c.String("engine"); name != "" {
		ask.Engine, err = api.Engine(name)
		if err != nil {
			return ask, err
		}
	}
	ask.InPlace = c.Bool("in-place")
	ask.Throttle, err = throttle(c, minThrottle)
	return ask, err
}

// targetNode returns the node given with --node, or else the node of the first agent in the client's address list.
func targetNode(c *cli.Context, client *api.Client) (string, error) {
	if name := c.String("node"); name != "" {
		return name, nil
	}
	ctx, cancel := context.WithTimeout(c.Context, c.Duration("timeout"))
	defer cancel()
	var p api.Ping
	first := api.Client{HTTP: client.HTTP, Addrs: client.Addrs[:min(1, len(client.Addrs))]}
	if _, err := first.Get(ctx, api.PathPing, &p); err != nil {
		return "", fmt.Errorf("cannot determine the node (use --node): %w", err)
	}
	return string(p.Node), nil
}

func postRebuild(c *cli.Context, client *api.Client, path string, ask api.AskRebuild, dryRun bool) (api.RebuildBegun, error) {
	ctx, cancel := context.WithTimeout(c.Context, c.Duration("timeout"))
	defer cancel()
	ask.DryRun = dryRun
	var b api.RebuildBegun
	err := client.Post(ctx, path, ask, &b)
	return b, err
}

func followHint(name string) string {
	return fmt.Sprintf("`ha rebuild status --node %s --follow` shows its progress, `ha rebuild cancel --node %s` cancels it", name, name)
}

// rebuildWatch selects the rebuild to wait for.
type rebuildWatch struct {
	node    string
	request uint64 // the index of the rebuild's request; 0 for an automatic rebuild
	known   uint64 // the index of an event; an agent that has this event also has the rebuild's request
	// successors makes the command wait for a newer rebuild of the same node, if one replaces the watched rebuild.
	// That happens when a rebuilt node needs another rebuild before it acknowledges commits.
	successors bool
}

// watchRebuild shows a rebuild's progress until it ends.
func watchRebuild(c *cli.Context, client *api.Client, name string, w rebuildWatch) error {
	ctx, cancel := c.Context, context.CancelFunc(func() {})
	if wait := c.Duration("wait"); wait > 0 {
		ctx, cancel = context.WithTimeout(ctx, wait)
	}
	defer cancel()
	view := newCopyView(c.App.ErrWriter)
	end, err := w.await(ctx, client, view)
	view.end()
	switch {
	case c.Context.Err() != nil:
		return coded.Timeout("%w", c.Context.Err()).WithHint("The rebuild of %s continues in the agents: %s.", name, followHint(name))
	case errors.Is(err, context.DeadlineExceeded):
		return coded.Timeout("the rebuild of %s is not done after %s", name, c.Duration("wait")).WithHint("The rebuild continues: %s.", followHint(name))
	case err != nil:
		return err
	}
	if end.OK {
		return printResult(c, end, copyEnded(end)+"\n")
	}
	if err := printResult(c, end, ""); err != nil {
		return err
	}
	if end.Canceled {
		return coded.Failed("the rebuild of %s was canceled %s", name, end.Err).WithHint("%s: %s. `ha status` shows its state.", name, end.Holds)
	}
	return coded.Failed("the rebuild of %s failed: %s", name, end.Err).
		WithHint("%s: %s. `ha status` shows its state; see its agent's log for details.", name, end.Holds)
}

// await polls until the rebuild is done.
func (w rebuildWatch) await(ctx context.Context, client *api.Client, view copyView) (api.RebuildStatus, error) {
	began := time.Now()
	for {
		var all api.Rebuilds
		actx, cancel := context.WithTimeout(ctx, pollTimeout)
		_, err := client.Get(actx, api.PathRebuild, &all)
		cancel()
		st, found := rebuildOf(all, w.node)
		if found && w.successors && st.Request != w.request && all.LastSeen >= w.known {
			w.request = st.Request
			w.known = all.LastSeen
			began = time.Now()
		}
		switch {
		case ctx.Err() != nil:
			return st, ctx.Err()
		case err != nil:
			view.setMessage("no agent answers; the rebuild continues")
		case found && st.Request == w.request:
			if st.Done {
				return st, nil
			}
			view.show(st)
		case all.LastSeen < w.known && time.Since(began) < propagationTimeout:
			view.setMessage("waiting for the rebuild request to reach the contacted agent")
		default:
			return st, coded.Timeout("the outcome of the rebuild is no longer recorded: another rebuild has replaced it, or the node was removed").
				WithHint("`ha events` shows what happened.")
		}
		if !wait.Sleep(ctx, rebuildEvery) {
			return st, ctx.Err()
		}
	}
}

func rebuildOf(all api.Rebuilds, node string) (api.RebuildStatus, bool) {
	for _, st := range all.Rebuilds {
		if string(st.Node) == node || st.Name == node {
			return st, true
		}
	}
	return api.RebuildStatus{}, false
}

func rebuildStatus(c *cli.Context) error {
	return withClient(c, func(ctx context.Context, client *api.Client) error {
		var all api.Rebuilds
		if _, err := client.Get(ctx, api.PathRebuild, &all); err != nil {
			return err
		}
		text := renderRebuilds(all)
		if c.String("node") != "" || c.Bool("follow") {
			name, err := targetNode(c, client)
			if err != nil {
				return err
			}
			st, found := rebuildOf(all, name)
			if c.Bool("follow") && found && !st.Done {
				return watchRebuild(c, client, st.Name, rebuildWatch{node: string(st.Node), request: st.Request, known: all.LastSeen, successors: true})
			}
			if len(all.Rebuilds) > 0 {
				text = "no rebuild is running on this node, and none is recorded; `ha rebuild status` lists those of the others\n"
			}
			all.Rebuilds = []api.RebuildStatus{}
			if found {
				all.Rebuilds = append(all.Rebuilds, st)
				text = renderRebuilds(all)
			}
		}
		if err := printResult(c, all, text); err != nil {
			return err
		}
		// With --follow, exit with 1 even if the rebuild had already failed before the command began.
		if c.Bool("follow") && len(all.Rebuilds) == 1 && !all.Rebuilds[0].OK {
			return healthCode(coded.ExitFailed)
		}
		return nil
	})
}

func rebuildCancel(c *cli.Context) error {
	client, err := clientOf(c)
	if err != nil {
		return err
	}
	ask := api.AskRebuild{By: operatorName()}
	ask.Node, err = targetNode(c, client)
	if err != nil {
		return err
	}
	b, err := postRebuild(c, client, api.PathRebuildCancel, ask, false)
	switch {
	case err != nil:
		return err
	case b.Already:
		return printResult(c, b, b.Text+"\n")
	}
	return printResult(c, b, "the rebuild of "+b.Name+" is canceled: the partial copy is removed, and the old data is kept unless --in-place deleted it\n")
}
