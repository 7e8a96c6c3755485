package commands

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/user"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"ha/api"
	"ha/api/locate"
	"ha/coded"
)

const (
	// rebuildEvery is how often it is asked how far a copy is.
	rebuildEvery = 200 * time.Millisecond
	// knownBound is how long an agent may need to know of what was recorded.
	knownBound = 10 * time.Second
	// slowestCopy is the least that a copy can be held to, in bytes per second.
	slowestCopy = 1e6
)

func rebuildCommand() *cli.Command {
	return &cli.Command{
		Name:  "rebuild",
		Usage: "copy a replica's data from another node",
		Description: "The copy replaces the old data when it is complete. The agents do the work, so Ctrl-C\n" +
			"ends only this command. CLONE copies InnoDB tables; the other engines need their tool on\n" +
			"both hosts.\n" +
			"Exit codes: 0 done (--detach: started), 1 failed or canceled, 3 refused, 5 not done\n" +
			"within --wait, 9 busy, 130 interrupted (the copy goes on).",
		Flags: askFlags(locate.DefaultTimeout,
			&cli.StringFlag{Name: "node", Usage: "`NODE` (name or id) whose data are replaced (default: the one that is asked)"},
			&cli.StringFlag{Name: "from", Usage: "`NODE` to copy from, or best; required"},
			&cli.StringFlag{Name: "engine", Usage: "`ENGINE` that makes the copy: " + strings.Join(api.Engines(), ", ") + "; default: the first one that both hosts can use"},
			&cli.StringFlag{Name: "throttle", Usage: "`RATE` in bytes per second, like 50MB (default: no limit)"},
			&cli.BoolFlag{Name: "in-place", Usage: "delete the old data first, if the disk has no room for both"},
			&cli.BoolFlag{Name: "detach", Usage: "do not wait until it is done"},
			&cli.DurationFlag{Name: "wait", Usage: "`TIME` to wait until it is done; 0: for ever"},
			&cli.BoolFlag{Name: "dry-run", Usage: "show the steps and the choice of the donor, and change nothing"},
			outputFlag("text", "json"),
		),
		Action: rebuild,
		Subcommands: []*cli.Command{
			{
				Name:        "status",
				Usage:       "show current rebuilds and how the last ones ended",
				Description: "--follow waits until the rebuild has ended.",
				Flags: askFlags(locate.DefaultTimeout,
					&cli.StringFlag{Name: "node", Usage: "only that `NODE`"},
					&cli.BoolFlag{Name: "follow", Aliases: []string{"f"}, Usage: "wait until it is done"},
					&cli.DurationFlag{Name: "wait", Usage: "`TIME` to wait for it; 0: for ever"},
					outputFlag("table", "json")),
				Action: rebuildStatus,
			},
			{
				Name:        "cancel",
				Usage:       "cancel a rebuild; the node keeps its old data",
				Description: "This also works for a rebuild that started automatically. It does not start again until you ask for it.",
				Flags: askFlags(locate.DefaultTimeout,
					&cli.StringFlag{Name: "node", Usage: "`NODE` whose rebuild is canceled (default: the one that is asked)"},
					outputFlag("text", "json")),
				Action: rebuildCancel,
			},
		},
	}
}

func rebuild(c *cli.Context) error {
	if err := noArguments(c); err != nil {
		return err
	}
	format, err := output(c, "text", "json")
	if err != nil {
		return err
	}
	ask, err := rebuildAsk(c)
	if err != nil {
		return err
	}
	client, err := clientOf(c)
	if err != nil {
		return err
	}
	if ask.Node, err = nodeMeant(c, client); err != nil {
		return err
	}
	// First it is only looked at: what is begun then is begun once, also where an
	// answer is lost and another agent is asked.
	plan, err := postRebuild(c, client, api.PathRebuild, ask, true)
	if err != nil || c.Bool("dry-run") {
		return showPlan(c, plan, format, err)
	}
	ask.Node, ask.Seen = string(plan.Node), plan.Seen
	begun, err := postRebuild(c, client, api.PathRebuild, ask, false)
	if err != nil {
		if c.Context.Err() != nil {
			fmt.Fprintf(c.App.ErrWriter, "it may have begun all the same; %s\n", comeBack(plan.Name))
		}
		return err
	}
	if c.Bool("detach") {
		if format == "json" {
			return printJSON(c.App.Writer, begun)
		}
		_, err := fmt.Fprintf(c.App.Writer, "the rebuild of %s from %s has begun; %s\n", begun.Name, begun.Donor, comeBack(begun.Name))
		return err
	}
	return watchRebuild(c, client, string(begun.Node), begun.Name, begun.Index, format == "json")
}

func rebuildAsk(c *cli.Context) (api.AskRebuild, error) {
	ask := api.AskRebuild{By: whoAsks(), From: c.String("from")}
	switch ask.From {
	case "":
		return ask, coded.Usage("ha rebuild: --from is missing").WithHint("--from best takes the best donor; --dry-run says which that is.")
	case "best":
		ask.From = ""
	}
	var err error
	if name := c.String("engine"); name != "" {
		if ask.Engine, err = api.Engine(name); err != nil {
			return ask, err
		}
	}
	ask.InPlace = c.Bool("in-place")
	ask.Throttle, err = throttle(c, slowestCopy)
	return ask, err
}

// whoAsks is who the others see in the events.
func whoAsks() string {
	name := "somebody"
	if u, err := user.Current(); err == nil {
		name = u.Username
	}
	if host, err := os.Hostname(); err == nil {
		name += "@" + host
	}
	return name
}

// nodeMeant is the one that is named, else that of the agent which is asked first.
func nodeMeant(c *cli.Context, client *api.Client) (string, error) {
	if name := c.String("node"); name != "" {
		return name, nil
	}
	ctx, cancel := context.WithTimeout(c.Context, c.Duration("timeout"))
	defer cancel()
	var p api.Ping
	first := api.Client{HTTP: client.HTTP, Addrs: client.Addrs[:min(1, len(client.Addrs))]}
	if _, err := first.Get(ctx, api.PathPing, &p); err != nil {
		return "", fmt.Errorf("which node is meant? %w", err)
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

func showPlan(c *cli.Context, b api.RebuildBegun, format string, err error) error {
	if err != nil {
		return err
	}
	if format == "json" {
		return printJSON(c.App.Writer, b)
	}
	var text strings.Builder
	fmt.Fprintf(&text, "rebuild of %s from %s would go like this:\n", b.Name, b.Donor)
	for i, step := range b.Plan {
		fmt.Fprintf(&text, "%2d. %s\n", i+1, step)
	}
	text.WriteString("The donor:\n")
	for _, line := range b.Choice {
		fmt.Fprintf(&text, "  - %s\n", line)
	}
	text.WriteString("Nothing was changed.\n")
	_, err = io.WriteString(c.App.Writer, text.String())
	return err
}

func comeBack(name string) string {
	return fmt.Sprintf("`ha rebuild status --node %s --follow` comes back to it, `ha rebuild cancel --node %s` ends it", name, name)
}

// watchRebuild waits for the end of a copy and shows how far it is.
func watchRebuild(c *cli.Context, client *api.Client, node string, name string, index uint64, asJSON bool) error {
	ctx, cancel := c.Context, context.CancelFunc(func() {})
	if wait := c.Duration("wait"); wait > 0 {
		ctx, cancel = context.WithTimeout(ctx, wait)
	}
	defer cancel()
	view := newCopyView(c.App.ErrWriter)
	end, err := awaitRebuild(ctx, client, node, index, view)
	view.end()
	switch {
	case c.Context.Err() != nil:
		return coded.Timeout("%w", c.Context.Err()).WithHint("The rebuild of %s goes on in the agents: %s.", name, comeBack(name))
	case errors.Is(err, context.DeadlineExceeded):
		return coded.Timeout("the rebuild of %s is not done after %s", name, c.Duration("wait")).WithHint("It goes on: %s.", comeBack(name))
	case err != nil:
		return err
	}
	if asJSON {
		if err := printJSON(c.App.Writer, end); err != nil {
			return err
		}
	}
	switch {
	case end.OK && asJSON:
		return nil
	case end.OK:
		_, err := fmt.Fprintln(c.App.Writer, copyEnded(end))
		return err
	case end.Canceled:
		return coded.Failed("the rebuild of %s was canceled %s", name, end.Err).WithHint("%s: %s. `ha status` says how it is.", name, end.Holds)
	}
	return coded.Failed("the rebuild of %s failed: %s", name, end.Err).WithHint("%s: %s. `ha status` says how it is; the log of its agent says more.", name, end.Holds)
}

// awaitRebuild asks until it is done.
func awaitRebuild(ctx context.Context, client *api.Client, node string, index uint64, view copyView) (api.RebuildStatus, error) {
	began := time.Now()
	for {
		var all api.Rebuilds
		actx, cancel := context.WithTimeout(ctx, askBound)
		_, err := client.Get(actx, api.PathRebuild, &all)
		cancel()
		st, found := rebuildOf(all, node)
		switch {
		case ctx.Err() != nil:
			return st, ctx.Err()
		case err != nil:
			view.say("no agent answers; it goes on meanwhile")
		case found && st.Request == index:
			if st.Done {
				return st, nil
			}
			view.show(st)
		case all.LastSeen < index && time.Since(began) < knownBound:
			view.say("waiting for an agent that knows of it")
		default:
			return st, coded.Timeout("its outcome is no longer recorded: another rebuild came after it, or the node is gone").WithHint("`ha events` tells what happened.")
		}
		select {
		case <-ctx.Done():
			return st, ctx.Err()
		case <-time.After(rebuildEvery):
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
	if err := noArguments(c); err != nil {
		return err
	}
	return askAgents(c, "table", func(ctx context.Context, client *api.Client, format string) error {
		var err error
		var all api.Rebuilds
		if _, err := client.Get(ctx, api.PathRebuild, &all); err != nil {
			return err
		}
		if name := c.String("node"); name != "" || c.Bool("follow") {
			if name == "" {
				if name, err = nodeMeant(c, client); err != nil {
					return err
				}
			}
			st, found := rebuildOf(all, name)
			if c.Bool("follow") && found && !st.Done {
				return watchRebuild(c, client, string(st.Node), st.Name, st.Request, format == "json")
			}
			if all.Rebuilds = []api.RebuildStatus{}; found {
				all.Rebuilds = append(all.Rebuilds, st)
			}
		}
		if format == "json" {
			err = printJSON(c.App.Writer, all)
		} else {
			_, err = io.WriteString(c.App.Writer, renderRebuilds(all))
		}
		if err != nil {
			return err
		}
		if c.Bool("follow") && len(all.Rebuilds) == 1 && !all.Rebuilds[0].OK { // as if it had been followed
			return healthCode(coded.ExitFailed)
		}
		return nil
	})
}

func rebuildCancel(c *cli.Context) error {
	if err := noArguments(c); err != nil {
		return err
	}
	format, err := output(c, "text", "json")
	if err != nil {
		return err
	}
	client, err := clientOf(c)
	if err != nil {
		return err
	}
	ask := api.AskRebuild{By: whoAsks()}
	if ask.Node, err = nodeMeant(c, client); err != nil {
		return err
	}
	b, err := postRebuild(c, client, api.PathRebuildCancel, ask, false)
	switch {
	case err != nil:
		return err
	case format == "json":
		return printJSON(c.App.Writer, b)
	case b.Already:
		_, err = fmt.Fprintln(c.App.Writer, b.Text)
	default:
		_, err = fmt.Fprintf(c.App.Writer, "the rebuild of %s is canceled: what was copied is removed, and its old data stay if they were not removed first (--in-place)\n", b.Name)
	}
	return err
}
