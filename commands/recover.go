package commands

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/urfave/cli/v2"

	"ha/api"
	"ha/api/local"
	"ha/config"
	"ha/health/status"
	"ha/internal/coded"
	"ha/internal/wait"
)

// recoverTimeout is how long `ha recover` waits by default for the cluster to have a coordinator
// and a primary again.
const recoverTimeout = time.Minute

func recoverCommand() *cli.Command {
	return &cli.Command{
		Name:  "recover",
		Usage: "recover the cluster after permanently losing most of its hosts",
		Description: "Run it on a surviving host. It lists the unreachable hosts and asks you to confirm that each\n" +
			"is powered off. They must stay off until their agents' data_dir is emptied (see\n" +
			"docs/guides/disaster-recovery.md). In scripts, name all of them with --lost and add --yes.\n" +
			"Exit codes: 0 there is a primary again, 3 refused, 5 timed out, 6 no agent runs here,\n" +
			"8 recovered, but no primary until you accept possible data loss, 9 busy.",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "config", Usage: "the agent's configuration `FILE`", EnvVars: []string{"HA_CONFIG"}},
			&cli.StringSliceFlag{Name: "lost", Usage: "`NODE` (name or id) that is permanently off; repeat for each"},
			&cli.BoolFlag{Name: "yes", Usage: "confirm that the hosts named with --lost are off"},
			&cli.BoolFlag{Name: "allow-data-loss", Usage: "promote the best reachable node, even if transactions are lost"},
			&cli.BoolFlag{Name: "dry-run", Usage: "show what would happen, and change nothing"},
			&cli.DurationFlag{Name: "timeout", Usage: "`TIME` to wait for a primary", Value: recoverTimeout},
			outputFlag("text", "json"),
		},
		Action: recoverCluster,
	}
}

func recoverCluster(c *cli.Context) error {
	if err := checkTimeout(c); err != nil {
		return err
	}
	lost, ask := c.StringSlice("lost"), !c.Bool("yes")
	switch {
	case c.Bool("dry-run"):
	case !ask && len(lost) == 0:
		return coded.Usage("ha recover: --yes requires --lost").WithHint("Name each lost host: --lost NODE. `ha recover --dry-run` lists them.")
	case ask && !isTerminalInput(c.App.Reader):
		return coded.Usage("ha recover: --yes and a --lost for each lost host are required when there is no terminal").
			WithHint("`ha recover --dry-run` lists the lost hosts.")
	}
	cfg, err := hostConfig(c)
	if err != nil {
		return err
	}
	prog := newProgress(c.App.ErrWriter)
	prog.update("checking which other hosts are reachable")
	r, err := local.Recover(c.Context, cfg, api.AskRecover{DryRun: true})
	prog.done()
	if err != nil {
		return err
	}
	if c.Bool("dry-run") {
		return printRecovery(c, r, renderRecovery(r)+"Nothing was changed.\n")
	}
	if r.Exit != 0 {
		return reportedError(r.Exit, r.Code, r.Text, r.Next)
	}
	if !wantsJSON(c) || ask {
		fmt.Fprint(c.App.ErrWriter, renderRecovery(r))
	}
	if ask {
		if lost, err = confirmLost(c, r); err != nil {
			return err
		}
	}
	prog.update("checking the other hosts again")
	r, err = local.Recover(c.Context, cfg, api.AskRecover{Lost: lost, AllowLoss: c.Bool("allow-data-loss")})
	prog.done()
	if err != nil {
		return err
	}
	if r.Exit == 0 {
		if err := awaitRecovery(c, cfg, &r); err != nil {
			return err
		}
	}
	return printRecovery(c, r, r.Text+"\n")
}

// printRecovery prints the result of a recovery. If the recovery failed, it returns the reason as an error.
func printRecovery(c *cli.Context, r api.Recovery, text string) error {
	if r.Exit != 0 {
		return cmp.Or(printResult(c, r, ""), reportedError(r.Exit, r.Code, r.Text, r.Next))
	}
	return printResult(c, r, text)
}

// renderRecovery describes the recovery plan and what may be lost.
func renderRecovery(r api.Recovery) string {
	var b strings.Builder
	t := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "LOST\tAGENT\tMYSQL")
	for _, l := range r.Lost {
		fmt.Fprintf(t, "%s\t%s\t%s\n", l.Name, l.Address, dash(l.MySQL))
	}
	_ = t.Flush()
	b.WriteString("\n" + numbered(r.Plan))
	for _, what := range r.Loss {
		fmt.Fprintln(&b, "MAY BE LOST:", what)
	}
	return b.String()
}

// confirmLost asks the operator to confirm that each lost host is off.
func confirmLost(c *cli.Context, r api.Recovery) ([]string, error) {
	w, in := c.App.ErrWriter, bufio.NewReader(c.App.Reader)
	fmt.Fprintln(w, "\nEach of these hosts must be off, and stay off until its agent's data_dir is emptied:\notherwise they could elect a second primary.")
	var lost []string
	for _, l := range r.Lost {
		answer, err := prompt(c.Context, w, in, "Type "+l.Name+" if that host is off: ")
		if err != nil {
			return nil, fmt.Errorf("nothing was started: %w", err)
		}
		if answer != l.Name {
			return nil, coded.Failed("ha recover: you did not confirm that %s is off, so the recovery was not started", l.Name)
		}
		lost = append(lost, string(l.ID))
	}
	return lost, nil
}

// awaitRecovery waits until the cluster has a coordinator and a primary. If no node can be promoted
// safely and --allow-data-loss was given, it requests a failover.
func awaitRecovery(c *cli.Context, cfg config.Config, r *api.Recovery) error {
	ctx, cancel := context.WithTimeout(c.Context, c.Duration("timeout"))
	defer cancel()
	prog := newProgress(c.App.ErrWriter)
	defer prog.done()
	prog.update("restarting the agent")
	for {
		st, err := local.Status(ctx, cfg)
		switch {
		case err != nil || st.Coordinator == "":
		case r.Unproven && st.Epoch <= r.Epoch:
			prog.update("waiting for a primary" + status.Colon(st.Doing))
		case st.Health == api.HealthOK || st.Health == api.HealthDegraded:
			r.Primary, r.Epoch = st.Primary, st.Epoch
			r.Text = recoveredText(&st)
			return nil
		case !r.Closes && !c.Bool("allow-data-loss"):
			r.Exit, r.Code = coded.ExitNoPrimary, coded.CodeCannotClose
			r.Text = "recovered: " + st.Coordinator + " is the coordinator, but there is no primary: acknowledged rows may be on the lost hosts only"
			r.Next = "`ha failover --allow-data-loss` promotes the best reachable node, even if those rows are lost"
			return nil
		case !r.Closes && !r.Unproven:
			prog.update("asking for a failover")
			return acceptLoss(ctx, c, prog, r)
		default:
			prog.update("waiting for a primary" + status.Colon(st.Doing))
		}
		if !wait.Sleep(ctx, pollInterval) {
			return coded.Timeout("no primary after %s; the recovery continues: %w", c.Duration("timeout"), ctx.Err()).
				WithHint("`ha status` shows what the recovery is waiting for")
		}
	}
}

func recoveredText(st *api.Status) string {
	if f := st.Follows; f != nil { // the cluster still replicates from an external source and has no primary of its own
		return fmt.Sprintf("recovered: %s replicates from the external source %s", f.Receiver, f.Address)
	}
	return fmt.Sprintf("recovered: %s is the primary of epoch %d", st.Primary, st.Epoch)
}

func acceptLoss(ctx context.Context, c *cli.Context, prog *progress, r *api.Recovery) error {
	client, err := clientOf(c)
	if err != nil {
		return err
	}
	o := operation{name: "failover", path: api.PathFailover, ask: api.Ask{AllowLoss: true}}
	begun, err := o.begin(ctx, client, false)
	if err != nil {
		return err
	}
	out, err := o.await(ctx, client, begun, prog)
	if err != nil {
		return o.unfinished(c, err)
	}
	r.Exit = out.Exit
	r.Code = out.Code
	r.Text = "recovered: " + out.Text
	r.Next = out.Next
	r.Primary = out.Primary
	r.Epoch = out.Epoch
	return nil
}
