package commands

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/urfave/cli/v2"
	"golang.org/x/term"

	"ha/backup"
	"ha/commands/setup"
	"ha/config"
	"ha/internal/coded"
)

func setupCommand() *cli.Command {
	return &cli.Command{
		Name:      "setup",
		Usage:     "set up this host: start a cluster, join one, or run a router",
		ArgsUsage: "[NAME=VALUE...]",
		Description: "Run it as root: without flags on the first host, and with --join on the others. It finds the server,\n" +
			"shows its plan, writes /etc/ha, starts the agent and waits until the node is a member. It can be\n" +
			"repeated. See docs/start/install.md. A single running server with data becomes the primary, once\n" +
			"you have agreed to its restart (docs/start/one-server.md). Replicas are left to `ha takeover`.\n" +
			"With --restore, the arguments name the store as in `ha backup config`: to, or s3, endpoint, region\n" +
			"and credentials_file.\n" +
			"Exit codes: 0 done, 1 failed, 2 usage, 3 refused, 5 timed out, 6 the cluster is unreachable.",
		Flags: []cli.Flag{
			&cli.StringSliceFlag{Name: "join", Usage: "`ADDRESS` of any host of the cluster, host[:port]"},
			&cli.BoolFlag{Name: "witness", Usage: "join without a server, as the third vote"},
			&cli.BoolFlag{Name: "router", Usage: "run a router for this host's applications, and no agent"},
			&cli.StringFlag{Name: "listen", Usage: "`ADDRESS` of this host, if it has several; for a router, where applications connect"},
			&cli.StringFlag{Name: "secret-file", Usage: "`FILE` with the cluster's secret or the router's credential (default: a prompt, or standard input)"},
			&cli.BoolFlag{Name: "dry-run", Usage: "show the plan, and change nothing"},
			&cli.BoolFlag{Name: "yes", Usage: "restart a server with data without asking"},
			takeoverLoginFlag(),
			discardFlag(),
			&cli.BoolFlag{Name: "restore", Usage: "start the cluster from a backup; the following flags are those of ha restore"},
			&cli.BoolFlag{Name: "replace", Usage: "replace the lost cluster: go on with its backups, and attract its routers"},
			identityFlag(),
			&cli.StringFlag{Name: "until", Usage: "stop the replay before this `TIME|GTID`"},
			historyFlag(),
			&cli.BoolFlag{Name: "fallback", Usage: "accept data that end early, lack unlogged rows or mix two histories"},
		},
		Action: runSetup,
	}
}

func runSetup(c *cli.Context) (err error) {
	prog := newProgress(c.App.ErrWriter)
	defer prog.done()
	r := setup.Request{Join: addressList(c, "join"), Listen: c.String("listen"), Witness: c.Bool("witness"), Router: c.Bool("router"),
		Login: c.String("login"), Discard: c.StringSlice("discard"), ShowSecret: isTerminal(c.App.Writer),
		SecretFile: c.String("secret-file"), Ask: func(what string) (string, error) { return askSecret(c, what) }}
	if c.IsSet("join") && len(r.Join) == 0 {
		return coded.Usage("ha setup: --join is empty").WithHint("Give the address of a host of the cluster.")
	}
	r.Restore, err = setupRestore(c, prog)
	if err != nil {
		return err
	}
	if os.Geteuid() != 0 {
		return coded.Usage("ha setup needs root").WithHint("Run it with sudo. `ha sandbox up` starts a cluster without root.")
	}
	host := setup.ThisHost(prog.update, prog.line)
	if !c.Bool("dry-run") {
		defer func() {
			if err := host.RecordJoin(c.Context, r); err != nil {
				prog.line("warning: " + err.Error())
			}
		}()
	}
	plan, err := host.Plan(c.Context, r)
	if err != nil {
		return err
	}
	var steps []string
	for _, s := range plan.Steps {
		steps = append(steps, s.Text)
	}
	if err := printText(c, cmp.Or(numbered(steps), "nothing to change\n")+renderNotices(plan.Notices)); err != nil {
		return err
	}
	if plan.Restarts && agreesToRestart(c) {
		plan.Consent()
	}
	if c.Bool("dry-run") {
		return plan.Outcome()
	}
	summary, err := plan.Run(c.Context)
	if err != nil {
		return err
	}
	prog.done()
	return printText(c, summary)
}

// agreesToRestart asks a person at a terminal. A script must give --yes, because earlier releases refused it here.
func agreesToRestart(c *cli.Context) bool {
	in, isFile := c.App.Reader.(*os.File)
	if c.Bool("yes") || c.Bool("dry-run") || !isFile || !isTerminal(in) || !isTerminal(c.App.ErrWriter) {
		return c.Bool("yes")
	}
	fmt.Fprintln(c.App.ErrWriter, "mysqld restarts once, and its clients cannot connect meanwhile.")
	yes, _ := confirmed(c.Context, c) // no answer is no consent
	return yes
}

// setupRestore returns the restore that the command line asks for, or nil.
func setupRestore(c *cli.Context, prog *progress) (restore *setup.Restore, err error) {
	if !c.Bool("restore") {
		if c.NArg() > 0 {
			err = coded.Usage("ha setup: unexpected argument %q", c.Args().First()).WithHint("A host needs --join before it, and a store needs --restore.")
		}
		for _, flag := range []string{"replace", "identity", "until", "history", "fallback"} {
			if c.IsSet(flag) {
				err = coded.Usage("ha setup: --%s applies only to a restore", flag).WithHint("Add --restore.")
			}
		}
		return nil, err
	}
	store, err := storeOfArguments(c.Args().Slice())
	if err != nil {
		return nil, err
	}
	var quietSince time.Time
	run := func(ctx context.Context, cfg config.Config, planned func(backup.Plan) error) (backup.Restored, error) {
		cfg.Backup = store
		cfg.SetDefaults()
		r, err := restoreRequest(c, &cfg, "", false)
		if err != nil {
			return backup.Restored{}, err
		}
		r.Note = prog.line
		r.Planned = planned
		r.QuietSince = &quietSince
		return backup.RestoreNode(ctx, cfg, r, meter(prog))
	}
	return &setup.Restore{
		What:    strings.TrimSpace(store.Place() + " " + c.String("until") + " " + c.String("history")),
		Replace: c.Bool("replace"),
		Choose: func(ctx context.Context, cfg config.Config) (chosen string, err error) {
			_, err = run(ctx, cfg, func(p backup.Plan) error { chosen = p.Backup; return nil })
			if chosen != "" && coded.CodeOf(err) == coded.CodeNotEmpty { // the setup empties the directory first
				err = nil
			}
			return chosen, err
		},
		Run: func(ctx context.Context, cfg config.Config) error {
			m, err := run(ctx, cfg, nil)
			if err == nil {
				printGaps(prog, m)
				prog.line(reached(m))
			}
			return err
		},
	}, nil
}

func storeOfArguments(args []string) (b config.Backup, err error) {
	const hint = "Give to=DIR, or s3=BUCKET/PREFIX with endpoint=, region= and credentials_file=. The other settings come from the backup."
	fields := map[string]*string{"to": &b.To, "s3": &b.S3, "endpoint": &b.Endpoint, "region": &b.Region, "credentials_file": &b.CredentialsFile}
	for _, arg := range args {
		name, value, _ := strings.Cut(arg, "=")
		if fields[name] == nil {
			return b, coded.Usage("ha setup: %q is not a setting of a store", name).WithHint(hint)
		}
		*fields[name] = value
	}
	if b.Place() == "" {
		return b, coded.Usage("ha setup: --restore needs a store").WithHint(hint)
	}
	return b, nil
}

// askSecret reads a secret from standard input. A terminal gets a prompt, and does not show the answer.
func askSecret(c *cli.Context, what string) (string, error) {
	read := func() ([]byte, error) { return io.ReadAll(io.LimitReader(c.App.Reader, 4096)) }
	if f, ok := c.App.Reader.(*os.File); ok && isTerminal(f) {
		fd := int(f.Fd())
		state, err := term.GetState(fd)
		if err != nil {
			return "", err
		}
		defer func() { _ = term.Restore(fd, state) }() // after an interrupt
		defer fmt.Fprintln(c.App.ErrWriter)
		fmt.Fprintf(c.App.ErrWriter, "Paste %s: ", what)
		read = func() ([]byte, error) { return term.ReadPassword(fd) }
	}
	answer := make(chan string, 1)
	go func() {
		text, _ := read() // an empty answer is reported
		answer <- strings.TrimSpace(string(text))
	}()
	select {
	case <-c.Done():
		return "", c.Err()
	case text := <-answer:
		if text == "" {
			return "", coded.Usage("ha setup needs %s", what).WithHint("Give it at the prompt, on standard input, or with --secret-file.")
		}
		return text, nil
	}
}
