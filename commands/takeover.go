package commands

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"ha/agent"
	"ha/api/local"
	"ha/commands/takeover"
	"ha/config"
)

func takeoverCommand() *cli.Command {
	return &cli.Command{
		Name:  "takeover",
		Usage: "put this host's running mysqld under an agent's control, without copying data",
		Description: "Run it on each host, starting with a replica. --dry-run shows what changes, what restarts\n" +
			"and how long writes are blocked. See docs/start/migrate.md for migrating a whole topology.\n" +
			"Exit codes: 0 done, 1 failed, 2 invalid configuration, 3 refused, 5 timed out.",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "config", Usage: "the agent's configuration `FILE`", EnvVars: []string{"HA_CONFIG"}, Value: "/etc/ha/ha.toml"},
			takeoverLoginFlag(),
			&cli.BoolFlag{Name: "dry-run", Usage: "show what would happen, and change nothing"},
			discardFlag(),
			&cli.BoolFlag{Name: "back", Usage: "undo the takeover: run mysqld as before (stop the agent first)"},
			&cli.DurationFlag{Name: "timeout", Value: 15 * time.Minute, Usage: "`TIME` for mysqld to stop, start and resume replication"},
			outputFlag("text", "json"),
		},
		Action: takeOver,
	}
}

func takeoverLoginFlag() cli.Flag {
	return &cli.StringFlag{
		Name:  "login",
		Usage: "my.cnf `FILE` with a [client] account that has all privileges (default: ~/.my.cnf, else root without a password)",
	}
}

func discardFlag() cli.Flag {
	return &cli.StringSliceFlag{Name: "discard", Usage: "`NAME` of a setting of the running mysqld that need not be kept; may be repeated"}
}

func takeOver(c *cli.Context) error {
	cfg, err := config.LoadWithEnvironment(c.String("config"))
	if err != nil {
		return err
	}
	cfg.SetDefaults()
	if err := cfg.Validate(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.Context, c.Duration("timeout"))
	defer cancel()
	if c.Bool("back") {
		next, err := takeover.Undo(ctx, &cfg, c.String("login"), c.Bool("dry-run"))
		if err == nil {
			_, err = fmt.Fprintln(c.App.Writer, next)
		}
		return err
	}
	if err := takeover.CheckJoinRequest(&cfg, c.String("config")); err != nil {
		return err
	}
	t, err := planTakeover(ctx, c, &cfg)
	if err != nil {
		return err
	}
	if err := printResult(c, t, renderTakeover(t)); err != nil || c.Bool("dry-run") {
		return err
	}
	prog := newProgress(c.App.ErrWriter)
	defer prog.done()
	temporary := &temporaryAgent{cfg: &cfg, begin: t.Begin}
	err = t.Run(ctx, temporary, prog.update)
	if err = cmp.Or(err, temporary.Stop(ctx)); err != nil {
		return err
	}
	prog.done()
	return printText(c, "done: now enable the agent: systemctl enable --now ha ha-step-down (mysqld keeps running)\n"+
		"mysqld belongs to your login session until its next restart: run `ha mysqld restart "+cfg.Name+"` once a replica has joined\n")
}

// planTakeover plans the takeover. Except in a dry run, it first waits until the cluster that this
// host will join answers.
func planTakeover(ctx context.Context, c *cli.Context, cfg *config.Config) (*takeover.Takeover, error) {
	prog := newProgress(c.App.ErrWriter)
	defer prog.done()
	for {
		t, err := takeover.Plan(ctx, cfg, c.String("login"), c.StringSlice("discard"))
		if err != nil || c.Bool("dry-run") || t.WaitsFor() == "" {
			return t, err
		}
		prog.update(t.WaitsFor())
		if err := t.AwaitCluster(ctx); err != nil {
			return nil, err
		}
	}
}

func renderTakeover(t *takeover.Takeover) string {
	text := fmt.Sprintf("%s is %s\n", t.Host, t.Role)
	for i, step := range t.Plan {
		text += fmt.Sprintf("%d. %s\n", i+1, step)
	}
	return text + fmt.Sprintf("writers %s\n%sto undo the takeover: %s\n", t.Writers, renderNotices(t.Notices), t.Back)
}

func renderNotices(notices []string) string {
	if len(notices) == 0 {
		return ""
	}
	return "the application will notice:\n- " + strings.Join(notices, "\n- ") + "\n"
}

// temporaryAgent is an agent in this process, which runs until mysqld serves. It implements [takeover.Agent].
type temporaryAgent struct {
	cfg   *config.Config
	begin string

	stop  context.CancelFunc // nil until it has started
	ended chan struct{}
	err   error // set before ended is closed
}

func (t *temporaryAgent) Start(ctx context.Context) error {
	if local.Ping(ctx, t.cfg) == nil { // the operator has started the agent after an interruption
		return nil
	}
	cfg := *t.cfg
	cfg.Follow, cfg.Found = t.begin == takeover.BeginFollow, t.begin != takeover.BeginJoin
	log, flush := newLogger(logOf(cfg), cfg.Log)
	a, err := agent.New(cfg, log, version)
	if err != nil {
		flush()
		return err
	}
	ctx, t.stop = context.WithCancel(ctx)
	t.ended = make(chan struct{})
	go func() {
		defer close(t.ended)
		defer flush()
		t.err = cmp.Or(a.Run(ctx), ctx.Err())
	}()
	return nil
}

func (t *temporaryAgent) Failure(context.Context) error {
	select {
	case <-t.ended:
		return t.err
	default:
		return nil
	}
}

func (t *temporaryAgent) Stop(context.Context) error {
	if t.stop != nil {
		t.stop()
		<-t.ended
	}
	return nil
}

// logOf opens the temporary agent's log file.
func logOf(cfg config.Config) *os.File {
	f, err := os.OpenFile(cfg.DataDir+"/takeover.log", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return os.Stderr
	}
	return f
}
