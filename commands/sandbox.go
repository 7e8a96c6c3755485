package commands

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"ha/api/locate"
	"ha/commands/sandbox"
	"ha/config"
	"ha/internal/coded"
)

func sandboxCommand() *cli.Command {
	where := []cli.Flag{
		&cli.StringFlag{Name: "dir", Usage: "use the sandbox in `DIR` (needed only if there are several)"},
		&cli.StringFlag{Name: "addr", Usage: "use the sandbox that has the agent at `ADDRESS`"},
	}
	with := func(more ...cli.Flag) []cli.Flag { return append(more, where...) }
	deadline := func(d time.Duration) cli.Flag {
		return &cli.DurationFlag{Name: "timeout", Usage: "`TIME` to wait", Value: d}
	}
	return &cli.Command{
		Name:  "sandbox",
		Usage: "run a real cluster on this machine",
		Description: "Real agents and servers, each on its own loopback address, with example configuration\n" +
			"files. Everything is in one directory.",
		Before: func(*cli.Context) error {
			config.IgnoreEnvironment() // the variables would point the sandbox's agents at this host's real data
			return nil
		},
		Subcommands: []*cli.Command{
			{
				Name:  "up",
				Usage: "create a sandbox and start it",
				Description: "The first node is n1 at 127.0.1.1, agent port 8801, MySQL port 3306. The MySQL account app\n" +
					"(password app) has all rights in the schema app. A router at n1's address routes port 6446 to the\n" +
					"primary and port 6447 to the replicas. Returns when every replica acknowledges.",
				Flags: []cli.Flag{
					&cli.IntFlag{Name: "nodes", Usage: "`NUMBER` of nodes with a mysqld", Value: sandbox.DefaultNodes},
					&cli.IntFlag{Name: "witnesses", Usage: "`NUMBER` of nodes without a mysqld"},
					&cli.BoolFlag{Name: "keep-log", Usage: "make the witnesses store and acknowledge the binary log"},
					&cli.StringFlag{Name: "dir", Usage: "`DIR` for the sandbox's files (default: sandbox in $XDG_STATE_HOME/ha or ~/.local/state/ha)"},
					&cli.StringFlag{Name: "mysqld", Usage: "`PATH` of mysqld (default: HA_MYSQLD, PATH, then the one from make deps)"},
					&cli.StringFlag{Name: "defaults-file", Usage: "my.cnf `FILE` with extra settings for every mysqld"},
					&cli.StringFlag{Name: "base-address", Usage: "loopback `ADDRESS` just below n1's", Value: sandbox.DefaultBase},
					&cli.IntFlag{Name: "port", Usage: "`PORT` of the agents", Value: sandbox.DefaultPort},
					&cli.IntFlag{Name: "mysql-port", Usage: "`PORT` of the mysqlds", Value: sandbox.DefaultMySQLPort},
					&cli.BoolFlag{Name: "no-router", Usage: "start no router; a sandbox that is created without one never gets one"},
					deadline(2 * time.Minute),
				},
				Action: sandboxUp,
			},
			{
				Name:  "status",
				Usage: "show the state of the sandbox's cluster, like ha status",
				Flags: with(outputFlag("table", "wide", "json"), &cli.BoolFlag{Name: "watch", Aliases: []string{"w"}, Usage: "refresh every second"},
					deadline(locate.DefaultTimeout)),
				Action: inSandbox(sandboxStatus),
			},
			{
				Name:        "kill",
				Usage:       "kill a node's mysqld, agent, or both (host) with SIGKILL",
				Description: "`ha sandbox kill router host` kills the router.",
				ArgsUsage:   "NODE mysqld|agent|host",
				Flags:       with(),
				Action:      inSandbox(sandboxKill),
			},
			{
				Name:        "start",
				Usage:       "start a node again",
				Description: "`ha sandbox start router` starts the router, and renews its credential after `ha secret rotate`.",
				ArgsUsage:   "NODE",
				Flags:       with(deadline(time.Minute)),
				Action:      inSandbox(sandboxStart),
			},
			{
				Name:        "add",
				Usage:       "add an empty node",
				Description: "The node joins and copies another node's data. Returns when the node acknowledges commits, or replicates as a spare.",
				Flags:       with(deadline(10 * time.Minute)),
				Action:      inSandbox(sandboxAdd),
			},
			{
				Name:   "down",
				Usage:  "stop everything",
				Flags:  with(&cli.BoolFlag{Name: "purge", Usage: "also remove the sandbox's files"}),
				Action: sandboxDown,
			},
		},
	}
}

func sandboxUp(c *cli.Context) error {
	o := sandbox.Options{Dir: c.String("dir"), Mysqld: c.String("mysqld"), DefaultsFile: c.String("defaults-file"), Witnesses: -1, KeepLog: c.Bool("keep-log")}
	o.Router = !c.Bool("no-router")
	// Pass on only the flags that were given, because a default could conflict with the settings
	// of an existing sandbox.
	for flag, field := range map[string]*int{
		"nodes": &o.Nodes, "witnesses": &o.Witnesses, "port": &o.Port, "mysql-port": &o.MySQLPort,
	} {
		if c.IsSet(flag) {
			*field = c.Int(flag)
		}
	}
	if c.IsSet("base-address") {
		o.Base = c.String("base-address")
	}
	if err := checkUp(c, o); err != nil {
		return err
	}
	p := newProgress(c.App.ErrWriter)
	o.Progress = p.update
	ctx, cancel := context.WithTimeout(c.Context, c.Duration("timeout"))
	defer cancel()
	began := time.Now()
	s, st, err := sandbox.Up(ctx, o)
	p.done()
	if c.Context.Err() != nil {
		fmt.Fprintln(c.App.ErrWriter, "The started processes keep running: run `ha sandbox up` to finish the setup, or `ha sandbox down` to stop them.")
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(c.App.ErrWriter, "healthy after %.1f s\n", time.Since(began).Seconds())
	_, err = fmt.Fprintf(c.App.Writer, "%s\n%s", renderStatus(st, false, colourful(c.App.Writer)), s.Connect(c.Context, st.Primary))
	return err
}

func checkUp(c *cli.Context, o sandbox.Options) error {
	for flag, port := range map[string]int{"port": o.Port, "mysql-port": o.MySQLPort} {
		if c.IsSet(flag) && (port < 1 || port > 65535) {
			return coded.Usage("--%s: %d is not a port", flag, port).WithHint("Use 1 to 65535.")
		}
	}
	if c.IsSet("nodes") && o.Nodes < 1 {
		return coded.Usage("--nodes: %d: a sandbox has at least one node with a mysqld", o.Nodes).WithHint("Use 3, or 2 with --witnesses 1.")
	}
	if c.IsSet("witnesses") && o.Witnesses < 0 {
		return coded.Usage("--witnesses: %d is negative", o.Witnesses).WithHint("Use 0 or 1.")
	}
	if o.KeepLog && o.Witnesses < 1 {
		return coded.Usage("--keep-log: there is no witness to store the binary log").WithHint("Use --nodes 2 --witnesses 1 --keep-log.")
	}
	return checkTimeout(c)
}

// inSandbox returns an action that calls do with the sandbox that --dir and --addr select.
func inSandbox(do func(*cli.Context, *sandbox.Sandbox) error) cli.ActionFunc {
	return func(c *cli.Context) error {
		if err := checkTimeout(c); err != nil {
			return err
		}
		s, err := sandbox.Find(c.String("dir"), c.String("addr"))
		if err != nil {
			return err
		}
		return do(c, s)
	}
}

func sandboxStatus(c *cli.Context, s *sandbox.Sandbox) error {
	cluster, err := s.Cluster()
	if err != nil {
		return err
	}
	return showStatus(c, cluster)
}

func sandboxKill(c *cli.Context, s *sandbox.Sandbox) error {
	node, what := c.Args().Get(0), c.Args().Get(1)
	n, err := s.Kill(node, what)
	if err != nil {
		return err
	}
	if n == 0 {
		fmt.Fprintf(c.App.ErrWriter, "%s of %s is not running\n", what, node)
		return nil
	}
	fmt.Fprintf(c.App.ErrWriter, "killed %s of %s\n", what, node)
	return nil
}

func sandboxStart(c *cli.Context, s *sandbox.Sandbox) error {
	ctx, cancel := context.WithTimeout(c.Context, c.Duration("timeout"))
	defer cancel()
	note, err := s.Start(ctx, c.Args().First())
	if err == nil {
		fmt.Fprintln(c.App.ErrWriter, note)
	}
	return err
}

func sandboxAdd(c *cli.Context, s *sandbox.Sandbox) error {
	ctx, cancel := context.WithTimeout(c.Context, c.Duration("timeout"))
	defer cancel()
	began := time.Now()
	n, err := s.Add(ctx)
	if err != nil {
		return err
	}
	p := newProgress(c.App.ErrWriter)
	st, err := s.AwaitAdded(ctx, n, p.update)
	p.done()
	if err != nil {
		return err
	}
	does := "acknowledges commits"
	if !slices.Contains(st.AckSet, n.Name) {
		does = "replicates as a spare"
	}
	fmt.Fprintf(c.App.ErrWriter, "%s has joined and %s after %.1f s\n", n.Name, does, time.Since(began).Seconds())
	return nil
}

func sandboxDown(c *cli.Context) error {
	s, err := sandbox.Find(c.String("dir"), c.String("addr"))
	if errors.Is(err, fs.ErrNotExist) {
		fmt.Fprintf(c.App.ErrWriter, "%s: nothing to stop\n", err)
		return nil
	}
	if err != nil {
		return err
	}
	p := newProgress(c.App.ErrWriter)
	err = s.Down(c.Context, c.Bool("purge"), p.update)
	p.done()
	if err == nil {
		fmt.Fprintf(c.App.ErrWriter, "the sandbox in %s is down\n", s.Dir)
	}
	return err
}
