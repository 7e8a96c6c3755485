// This file has the steps that switchover, failover and remove share: the dry run, the confirmation and polling for the
// result.

package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"ha/api"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/raftfsm"
)

const (
	// operationTimeout is the default timeout of a switchover, failover or removal.
	operationTimeout = 30 * time.Second
	// pollTimeout is the timeout of one request that polls an agent for an operation's progress.
	pollTimeout = 3 * time.Second
	// pollInterval is the interval between progress requests.
	pollInterval = 50 * time.Millisecond
)

func operationFlags(more ...cli.Flag) []cli.Flag {
	return timeoutFlags(operationTimeout, append(more, outputFlag("text", "json"))...)
}

// operation is a switchover, failover or node removal. The coordinator carries it out while the
// command waits.
type operation struct {
	name    string
	path    string
	ask     api.Ask
	confirm bool // ask the operator before risking data loss
}

// operate asks the coordinator to start an operation and waits for the outcome. Any agent can report the
// outcome, so the wait continues even if another agent becomes the coordinator.
func operate(c *cli.Context, o operation) error {
	return withClient(c, func(ctx context.Context, client *api.Client) error {
		prog := newProgress(c.App.ErrWriter)
		defer prog.done()

		if o.path != api.PathRemove {
			// Do a dry run first, and send the index of the latest event, which it returns, with the real request.
			// The coordinator uses that index to recognise a retried request, and so starts the operation only once.
			plan, err := o.begin(ctx, client, true)
			if err != nil {
				return err
			}
			printWarnings(prog, plan)
			if o.path == api.PathSwitchover && c.Bool("dry-run") && !plan.Already {
				plan.LockHolders = lockHolders(ctx, client, "?fresh")
			}
			if plan.Already || c.Bool("dry-run") {
				return printResult(c, plan, o.planText(plan))
			}
			if err := o.warn(ctx, c, plan); err != nil {
				return err
			}
			o.ask.Node, o.ask.Seen = string(plan.Target), plan.Seen
		}
		begun, err := o.begin(ctx, client, false)
		if err != nil {
			return o.unknown(c.Context, err)
		}
		if begun.Already {
			return printResult(c, begun, o.planText(begun))
		}
		if o.path == api.PathRemove {
			printWarnings(prog, begun)
		}
		out, err := o.await(ctx, client, begun, prog)
		prog.done()
		if err != nil {
			return o.unfinished(c, err)
		}
		if out.OK && o.path == api.PathSwitchover {
			out.Sessions = awaitSessions(ctx, client, out.Epoch)
		}
		return o.answer(c, begun, out)
	})
}

func printWarnings(prog *progress, b api.Begun) {
	for _, w := range b.Warnings {
		prog.line("warning: " + w.Code + ": " + w.Text + ": " + w.Next)
	}
}

func (o *operation) begin(ctx context.Context, client *api.Client, dryRun bool) (api.Begun, error) {
	o.ask.DryRun = dryRun
	var b api.Begun
	err := client.Post(ctx, o.path, o.ask, &b)
	return b, err
}

// warn prints which transactions a failover with --allow-data-loss may lose. It then asks the
// operator for confirmation, unless --yes was given.
func (o *operation) warn(ctx context.Context, c *cli.Context, plan api.Begun) error {
	if !o.ask.AllowLoss {
		return nil
	}
	w := c.App.ErrWriter
	if plan.Loss == "" {
		fmt.Fprintf(w, "the failover from epoch %d is safe: no acknowledged transaction will be lost, unless more hosts fail now\n", plan.Epoch)
	} else {
		for _, step := range plan.Plan {
			fmt.Fprintln(w, step)
		}
		fmt.Fprintln(w, "MAY BE LOST:", plan.Loss)
	}
	if !o.confirm {
		return nil
	}
	yes, err := confirmed(ctx, c)
	switch {
	case err != nil:
		return fmt.Errorf("nothing was started: %w", err)
	case !yes:
		return coded.Failed("ha failover: not confirmed: nothing was started")
	}
	return nil
}

// await polls until the operation is done, and prints its progress.
func (o *operation) await(ctx context.Context, client *api.Client, b api.Begun, prog *progress) (api.Outcome, error) {
	q := url.Values{"index": {strconv.FormatUint(b.Index, 10)}, "target": {string(b.Target)}}
	if o.path == api.PathRemove {
		q = url.Values{"index": {strconv.FormatUint(b.Index, 10)}, "removed": {string(b.Target)}}
	}
	var lastPrinted uint64
	holders := map[api.LockHolder]bool{}
	for n := 0; ; n++ {
		var out api.Outcome
		actx, cancel := context.WithTimeout(ctx, pollTimeout)
		_, err := client.Get(actx, api.PathRequest+"?"+q.Encode(), &out)
		cancel()
		switch {
		case ctx.Err() != nil:
			return out, ctx.Err()
		case err != nil:
			prog.update("no agent answers; the operation continues")
		}
		answer := -1 // index of the operation's final event; it is skipped here because the caller prints the result
		if out.Done && o.path != api.PathRemove {
			answer = slices.IndexFunc(out.Events, func(e raftfsm.Event) bool {
				return e.Kind == raftfsm.CmdSettle || e.Kind == raftfsm.CmdResume || e.EndsRequest()
			})
		}
		for i, e := range out.Events {
			if e.Index > lastPrinted {
				lastPrinted = e.Index
				if i != answer {
					prog.line(raftfsm.Reworded(e.Text))
				}
			}
		}
		if err == nil && out.Done {
			return out, nil
		}
		if o.ask.Gone && strings.Contains(out.Doing, raftfsm.MayAcknowledgeText) { // the repeated request below overrides that
			out.Doing = ""
		}
		if out.Doing != "" {
			prog.update(raftfsm.Reworded(out.Doing))
		}
		if o.path == api.PathSwitchover && err == nil && n%10 == 5 {
			showHolders(ctx, client, prog, holders)
		}
		if o.ask.Gone && n%10 == 9 { // with --gone, repeat the removal request: it succeeds once the cluster no longer depends on the node
			actx, cancel := context.WithTimeout(ctx, pollTimeout)
			_, err := o.begin(actx, client, false)
			cancel()
			if e, ok := errors.AsType[*coded.Error](err); ok && e.Exit == coded.ExitRefused {
				return out, err
			}
		}
		if !wait.Sleep(ctx, pollInterval) {
			return out, ctx.Err()
		}
	}
}

// planText lists the steps of a dry run, or explains that there is nothing to do.
func (o *operation) planText(b api.Begun) string {
	if b.Already {
		return b.Text + "\n"
	}
	text := fmt.Sprintf("%s from %s to %s would take these steps:\n", o.name, b.Primary, cmp.Or(b.Name, "the best node")) + numbered(b.Plan)
	if b.Loss != "" {
		text += "MAY BE LOST: " + b.Loss + "\n"
	}
	return text + holdersText(b.LockHolders) + "Nothing was changed.\n"
}

// answer prints the operation's outcome. If the operation failed, it returns the reason as an error.
func (o *operation) answer(c *cli.Context, b api.Begun, out api.Outcome) error {
	text := out.Text
	switch {
	case !out.OK:
		return cmp.Or(printResult(c, out, ""), reportedError(out.Exit, out.Code, out.Text, out.Next))
	case o.path == api.PathRemove:
		text = b.Name + " was taken out of the cluster"
	case out.TookMS > 0:
		text += fmt.Sprintf(" (was %s; %.2f s)", b.Primary, float64(out.TookMS)/1000)
	}
	return printResult(c, out, text+"\n"+sessionsLine(out.Sessions))
}

// unknown returns the error for a failed request to start the operation. After a timeout or an
// interrupt, the error adds that the agents may be running the operation anyway.
func (o *operation) unknown(ctx context.Context, err error) error {
	var own *coded.Error
	if ctx.Err() == nil && (!errors.As(err, &own) || own.Exit != coded.ExitTimeout) {
		return err
	}
	return o.stillRunning(err)
}

// unfinished returns the error to print when the command stops waiting before the operation has ended.
func (o *operation) unfinished(c *cli.Context, err error) error {
	var own *coded.Error
	switch {
	case c.Context.Err() != nil:
		return o.stillRunning(c.Context.Err())
	case errors.As(err, &own):
		return err
	}
	return o.stillRunning(fmt.Errorf("not done after %s; the outcome is unknown: %w", c.Duration("timeout"), err))
}

func (o *operation) stillRunning(err error) error {
	e := coded.Timeout("%w", err)
	next := "check `ha events` and `ha status` for the result."
	if o.path == api.PathRemove {
		next = "run the same command to wait again; `ha status` shows the progress."
	}
	return e.WithHint("The %s continues in the agents: %s", o.name, next)
}
