package commands

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"ha/api"
	"ha/internal/coded"
	"ha/internal/wait"
)

const (
	// mysqldTimeout is the default timeout for stopping or starting mysqld.
	mysqldTimeout = 2 * time.Minute
	// mysqldEvery is the interval for polling the agent's progress.
	mysqldEvery = 200 * time.Millisecond
)

func mysqldCommand() *cli.Command {
	sub := func(do, usage, more string) *cli.Command {
		return &cli.Command{
			Name: do, Usage: usage, ArgsUsage: "NODE",
			Description: more + "\nExit codes: 0 done or nothing to do, 1 failed, 3 refused (no other node could take over, or mysqld\n" +
				"rejects its configuration), 5 not done within --timeout (it continues), 6 its agent does not\nanswer, 9 busy.",
			Flags:  timeoutFlags(mysqldTimeout, outputFlag("text", "json")),
			Action: func(c *cli.Context) error { return doMysqld(c, do) },
		}
	}
	return &cli.Command{
		Name:  "mysqld",
		Usage: "stop, start or restart a node's mysqld",
		Description: "Use this for maintenance and upgrades of MySQL. If mysqld is stopped in another way, its\n" +
			"agent starts it again.",
		Subcommands: []*cli.Command{
			sub("stop", "stop mysqld and keep it down",
				"If the node is the primary, another node takes over first. "+
					"mysqld stays down until\n`ha mysqld start`, even if the agent or the host restarts. "+
					"If you stop the last replica,\ncommits no longer wait for an acknowledgement, unless `availability` is strict. "+
					"If another\nreplica is about to resume acknowledging, the stop waits up to a minute for it."),
			sub("start", "start mysqld after ha mysqld stop",
				"If there is a primary, the command waits up to a minute until the node replicates and\nacknowledges again. "+
					"If that takes longer it warns, and exits with 0."),
			withRolling(sub("restart", "restart mysqld, for new settings or a new version",
				"If the node is the primary, another one takes over first and keeps the role. "+
					"mysqld's\nconfiguration is checked before anything stops. "+
					"If commits need another replica that is\nabout to resume acknowledging, the restart waits for it, "+
					"and is refused after a minute. The\ncommand returns when the node replicates and acknowledges as before.")),
		},
	}
}

func doMysqld(c *cli.Context, do string) error {
	return withClient(c, func(ctx context.Context, client *api.Client) error {
		n, own, err := mysqldNode(ctx, client, "ha mysqld "+do, c.Args().First())
		if err != nil {
			return err
		}
		prog := newProgress(c.App.ErrWriter)
		defer prog.done()
		d, err := awaitMysqld(ctx, own, api.AskMysqld{Node: n.ID, Do: do, ID: rand.Text(), By: operatorName()}, prog)
		prog.done()
		switch {
		case err != nil && ctx.Err() != nil:
			return coded.Timeout("ha mysqld %s: not done yet: %w", do, ctx.Err()).
				WithHint("The agent of %s is still working on the request: check `ha status` for the result.", n.Name)
		case err != nil:
			return err
		case d.Failed != "":
			return reportedError(d.Exit, d.Code, "ha mysqld "+do+": "+d.Failed, cmp.Or(d.Hint, "`ha status` shows the state of "+n.Name+"."))
		}
		text := "mysqld of " + d.Name + " runs"
		if do == api.MysqldStop {
			text = "mysqld of " + d.Name + " is stopped, and stays down until you run `ha mysqld start " + d.Name + "`"
		}
		if d.Primary != "" {
			text += "; " + d.Primary + " is the primary"
		}
		if n.Role == "primary" && d.Primary != "" && d.Primary != n.Name {
			d.Sessions = latestSessions(ctx, client)
		}
		return printResult(c, d, text+"\n"+sessionsLine(d.Sessions))
	})
}

// mysqldNode looks up a node that has a mysqld, and returns it with a client for its agent.
func mysqldNode(ctx context.Context, client *api.Client, command, name string) (api.NodeStatus, *api.Client, error) {
	var st api.Status
	if _, err := client.Get(ctx, api.PathStatus, &st); err != nil {
		return api.NodeStatus{}, nil, err
	}
	i := slices.IndexFunc(st.Nodes, func(n api.NodeStatus) bool { return n.Name == name || n.ID == name })
	if i < 0 {
		return api.NodeStatus{}, nil, coded.Usage("%s: there is no node %q", command, name).WithHint("`ha status` lists the nodes.")
	}
	n := st.Nodes[i]
	if n.MySQL == "" {
		return n, nil, coded.Usage("%s: %s is a witness: it has no mysqld", command, n.Name)
	}
	return n, &api.Client{HTTP: client.HTTP, Addrs: []string{n.Address}}, nil
}

// awaitMysqld asks a node's agent to stop, start or restart mysqld, and polls for the result by
// repeating the same request.
func awaitMysqld(ctx context.Context, own *api.Client, ask api.AskMysqld, prog *progress) (api.MysqldDone, error) {
	begun, warned := false, 0
	var last api.MysqldDone
	for {
		var d api.MysqldDone
		err := own.Post(ctx, api.PathMysqld, ask, &d)
		for ; warned < len(d.Warnings); warned++ {
			prog.line("warning: " + d.Warnings[warned])
		}
		var refused *coded.Error
		switch {
		case err == nil && d.Done:
			return d, nil
		case err == nil:
			begun, last = true, d
			prog.update(d.Doing)
		case last.Started && ctx.Err() != nil:
		case !begun || errors.As(err, &refused) && refused.Exit != coded.ExitUnreachable && refused.Exit != coded.ExitTimeout:
			return d, err
		}
		if !wait.Sleep(ctx, mysqldEvery) {
			if !last.Started {
				return d, ctx.Err()
			}
			prog.line("warning: " + last.Doing)
			last.Done, last.Doing, last.Warnings = true, "", append(last.Warnings, last.Doing)
			return last, nil
		}
	}
}
