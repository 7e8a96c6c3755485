package commands

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"ha/api"
	"ha/commands/writer"
	"ha/health/status"
	"ha/internal/coded"
	"ha/internal/wait"
)

const (
	// drillTimeout is the default timeout of a whole drill: the switchover and the switch back.
	drillTimeout = 2 * time.Minute
	// drillPrepare limits how long each switchover of a drill may spend preparing the new primary.
	drillPrepare = 20 * time.Second
	// drillPause is the delay between attempts to switch back to the original primary. Each attempt may block writes.
	drillPause = 3 * time.Second
)

func drillCommand() *cli.Command {
	return &cli.Command{
		Name:  "drill",
		Usage: "switch over to another node and back, and measure the outage",
		Description: "Refused unless the cluster is healthy. Reports how long each switchover blocked writes. With\n" +
			"--login, a test client writes to its own table and reports the outage that it saw. If the\n" +
			"switch back does not succeed in time, the new primary keeps the role.\n" +
			"Exit codes: 0 switched back, 1 not done, 3 refused, 5 timed out, 9 busy, or blocked by a\n" +
			"session.",
		Flags: timeoutFlags(drillTimeout, outputFlag("text", "json"),
			&cli.StringFlag{Name: "to", Usage: "`NODE` (name or id) that temporarily becomes the primary; default: the best candidate"},
			&cli.StringFlag{Name: "login", Usage: "my.cnf `FILE` with the [client] account for the test client"},
			&cli.StringFlag{Name: "database", Usage: "`NAME` of the database that the test client writes to; default: the one in --login"},
			&cli.BoolFlag{Name: "yes", Usage: "do not ask for confirmation"},
			&cli.BoolFlag{Name: "dry-run", Usage: "show what would happen, and change nothing"}),
		Action: runDrill,
	}
}

// drill is the state of a running drill.
type drill struct {
	client *api.Client
	prog   *progress
	writer *writer.Writer // the test client; nil if --login was not given

	Done    bool              `json:"done"`    // the original primary is the primary again
	Primary string            `json:"primary"` // the current primary; empty if unknown
	Changes []drillSwitchover `json:"changes"`
}

// drillSwitchover is one of the drill's switchovers.
type drillSwitchover struct {
	From string `json:"from"`
	To   string `json:"to"`
	// OutageMS is how long writes were blocked, or 0 if the agents did not report it.
	OutageMS int64 `json:"outage_ms"`
	// ClientMS is the longest gap between two writes of the test client, or 0 without a client.
	ClientMS int64 `json:"client_ms,omitempty"`
	// Sessions is nil without routers.
	Sessions *api.SessionReport `json:"sessions,omitempty"`
}

func runDrill(c *cli.Context) error {
	login, err := drillLogin(c)
	if err != nil {
		return err
	}
	if !c.Bool("yes") && !c.Bool("dry-run") && !isTerminalInput(c.App.Reader) {
		return coded.Usage("ha drill: --yes is required when there is no terminal").WithHint("`ha drill --dry-run` shows what it would do.")
	}
	client, err := clientOf(c)
	if err != nil {
		return err
	}
	d := &drill{client: client, prog: newProgress(c.App.ErrWriter), Changes: []drillSwitchover{}}
	defer d.prog.done()
	plan, st, err := d.plan(c.Context, c.String("to"))
	if err != nil {
		return err
	}
	if c.Bool("dry-run") {
		steps := append(slices.Clone(plan.Plan), "switch back in the same way")
		return printResult(c, plan, drillText(plan, st)+numbered(steps)+"Nothing was changed.\n")
	}
	if err := confirmDrill(c, drillText(plan, st)); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.Context, c.Duration("timeout"))
	defer cancel()
	if login != nil {
		d.writer, err = writer.Begin(ctx, *login, serversOf(st))
		if err != nil {
			return err
		}
	}
	err = d.run(ctx, plan.Primary, plan.Name)
	if d.writer != nil {
		if left := d.writer.Close(); left != nil {
			d.prog.line("ha: " + left.Error())
		}
	}
	return d.answer(c, plan.Primary, err)
}

// drillLogin returns the test client's login, or nil without --login.
func drillLogin(c *cli.Context) (*writer.Login, error) {
	if c.String("login") == "" {
		if c.String("database") != "" {
			return nil, coded.Usage("ha drill: --database requires --login").WithHint("The test client needs an account.")
		}
		return nil, nil
	}
	login, err := writer.ReadLogin(c.String("login"))
	if name := c.String("database"); name != "" {
		login.Schema = name
	}
	return &login, err
}

func serversOf(st api.Status) []string {
	var addrs []string
	for _, n := range st.Nodes {
		if n.Name == st.Primary {
			addrs = append([]string{n.MySQL}, addrs...)
		} else if n.Role == "replica" {
			addrs = append(addrs, n.MySQL)
		}
	}
	return addrs
}

// plan checks that the cluster is healthy and selects the temporary primary.
func (d *drill) plan(ctx context.Context, to string) (api.Begun, api.Status, error) {
	st, err := fetchStatus(ctx, d.client, pollTimeout)
	if err != nil {
		return api.Begun{}, st, err
	}
	if err := checkDrillSafe(st); err != nil {
		return api.Begun{}, st, err
	}
	var self api.Self
	ctx, cancel := context.WithTimeout(ctx, 2*pollTimeout)
	defer cancel()
	if _, err := d.client.Get(ctx, api.PathSelf, &self); err != nil {
		return api.Begun{}, st, err
	}
	for _, m := range self.State.Members {
		if m.Name == st.Primary && m.NoPromote {
			return api.Begun{}, st, coded.Refused(coded.CodeNoPromote,
				"ha drill: %s is configured not to be promoted: the drill could not make it the primary again", m.Name).
				WithHint("`ha switchover` changes the primary permanently.")
		}
	}
	o := operation{name: "switchover", path: api.PathSwitchover, ask: api.Ask{Node: to}}
	plan, err := o.begin(ctx, d.client, true)
	if err == nil && plan.Already {
		err = coded.Usage("ha drill: %s", plan.Text).WithHint("Name another node with --to, or leave out --to.")
	}
	return plan, st, err
}

// checkDrillSafe returns an error if a drill could leave the cluster in a worse state.
func checkDrillSafe(st api.Status) error {
	refuse := func(code, format string, args ...any) error {
		return coded.Refused(code, "ha drill: "+format, args...).WithHint("`ha status` shows what to do.")
	}
	if !st.HealthyApartFromBackups() {
		if len(st.Issues) == 0 {
			return refuse("", "the cluster is not healthy: %s", st.Health)
		}
		return refuse(st.Issues[0].Code, "the cluster is not healthy: %s", st.Issues[0].Text)
	}
	for _, i := range st.Issues {
		switch i.Code {
		case coded.CodePaused:
			return refuse(i.Code, "%s: if anything went wrong, no node would take over", i.Text)
		case coded.CodeMixedMySQL:
			return refuse(i.Code, "switching back to the current primary might be impossible: %s", i.Text)
		case coded.CodeFollows, coded.CodeSingle, coded.CodeRouterRefused:
			return refuse(i.Code, "%s", i.Text)
		}
	}
	return nil
}

// drillText describes what the drill will do.
func drillText(plan api.Begun, st api.Status) string {
	clients := "clients of the primary"
	if len(st.Routers) > 0 {
		clients = "clients whose sessions no router moves"
	}
	return fmt.Sprintf("%s hands the primary's role to %s and takes it back once the cluster is healthy again.\n"+
		"Writes are blocked briefly, twice, and %s must reconnect.\n", plan.Primary, plan.Name, clients)
}

func confirmDrill(c *cli.Context, text string) error {
	fmt.Fprint(c.App.ErrWriter, text)
	if c.Bool("yes") {
		return nil
	}
	if yes, err := confirmed(c.Context, c); yes || err != nil {
		return err
	}
	return coded.Failed("ha drill: not confirmed: nothing was started")
}

// run performs the drill's two switchovers: first to the temporary primary, then back to the original one.
func (d *drill) run(ctx context.Context, from, to string) error {
	if err := d.change(ctx, from, to); err != nil {
		return err
	}
	var last error // why the last attempt to switch back failed
	for {
		err := d.awaitFit(ctx, from, to)
		moved := coded.CodeOf(err) == coded.CodeOtherPrimary // another node became the primary, so stop trying to switch back
		if err == nil {
			err = d.change(ctx, to, from)
		}
		switch {
		case err == nil || moved:
			return err
		case ctx.Err() != nil && last != nil:
			return coded.Timeout("the drill could not switch back to the original primary %s: %w", from, last)
		case ctx.Err() != nil:
			return err
		}
		last = err
		d.prog.update("cannot switch back yet: " + err.Error())
		_ = wait.For(ctx, drillPause)
	}
}

// awaitFit waits until the cluster is healthy and the original primary could be promoted again.
func (d *drill) awaitFit(ctx context.Context, from, to string) error {
	for {
		st, err := fetchStatus(ctx, d.client, pollTimeout)
		why := st.Doing
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil:
			why = "no agent answers"
		case st.Primary != "" && st.Primary != to:
			return movedTo(st.Primary)
		case st.HealthyApartFromBackups() && couldTakeOver(st, from):
			return nil
		case len(st.Issues) > 0:
			why = st.Issues[0].Text
		}
		d.prog.update("waiting until the primary role can go back to " + from + status.Colon(why))
		if err := wait.For(ctx, 4*pollInterval); err != nil {
			return err
		}
	}
}

func movedTo(primary string) error {
	return coded.Coded(coded.CodeOtherPrimary, "%s became the primary meanwhile", primary).WithHint("`ha explain` shows why.")
}

func couldTakeOver(st api.Status, node string) bool {
	return slices.ContainsFunc(st.Nodes, func(n api.NodeStatus) bool { return n.Name == node && n.TakeoverSeconds != nil })
}

// change performs one switchover and records how long writes were blocked.
func (d *drill) change(ctx context.Context, from, to string) error {
	if d.writer != nil {
		d.writer.Reset()
	}
	o := operation{name: "switchover", path: api.PathSwitchover, ask: api.Ask{Node: to, Timeout: drillPrepare}}
	plan, err := o.begin(ctx, d.client, true)
	if err != nil {
		return err
	}
	if plan.Primary != from { // the primary has changed, for example while the operator was confirming
		return movedTo(plan.Primary)
	}
	o.ask.Node, o.ask.Seen = string(plan.Target), plan.Seen
	begun, err := o.begin(ctx, d.client, false)
	if err != nil {
		return err
	}
	out, err := o.await(ctx, d.client, begun, d.prog)
	d.prog.done()
	switch {
	case err != nil:
		return o.stillRunning(fmt.Errorf("the switchover to %s did not finish in time: %w", to, err))
	case !out.OK:
		return reportedError(out.Exit, out.Code, out.Text, out.Next)
	}
	d.Changes = append(d.Changes, drillSwitchover{From: from, To: to, OutageMS: out.Outage().Milliseconds(), ClientMS: d.measured(ctx, to),
		Sessions: awaitSessions(ctx, d.client, out.Epoch)})
	return nil
}

// measured returns the longest gap between the test client's writes, in milliseconds. If the test
// client can no longer write, measured prints a warning and returns 0, so that the drill continues.
func (d *drill) measured(ctx context.Context, primary string) int64 {
	if d.writer == nil {
		return 0
	}
	ctx, cancel := context.WithTimeout(ctx, 2*pollTimeout)
	defer cancel()
	waited, err := d.writer.LongestGap(ctx)
	if err != nil {
		d.prog.line("ha: the drill's test client cannot write to " + primary)
		return 0
	}
	return waited.Milliseconds()
}

// answer prints the drill's measurements and the current primary, even if the drill failed.
func (d *drill) answer(c *cli.Context, before string, failed error) error {
	d.prog.done()
	st, err := fetchStatus(context.WithoutCancel(c.Context), d.client, pollTimeout)
	if err == nil {
		d.Primary = st.Primary
	}
	d.Done = failed == nil && d.Primary == before
	if err := printResult(c, d, renderDrill(d, before)); err != nil {
		return err
	}
	var own *coded.Error
	switch {
	case failed == nil && d.Primary == before:
		return nil
	case failed == nil:
		failed = coded.Failed("ha drill: the original primary did not get its role back")
	case !errors.As(failed, &own):
		failed = coded.Timeout("ha drill: not done after %s: %w", c.Duration("timeout"), failed)
	}
	if d.Primary != "" && d.Primary != before && errors.As(failed, &own) {
		return own.WithHint("%s", strings.TrimSpace(own.Hint+" `ha switchover --to "+before+"` makes that node the primary again."))
	}
	return failed
}
