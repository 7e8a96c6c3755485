package commands

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/urfave/cli/v2"

	"ha/api"
	"ha/internal/coded"
)

// followEvery is the poll interval of `ha events --follow`.
const followEvery = 500 * time.Millisecond

// eventFollower prints events as they happen, from any agent that answers.
type eventFollower struct {
	client  *api.Client
	timeout time.Duration
	out     io.Writer
	errOut  io.Writer
	json    bool

	seen   uint64 // index of the last event that was printed
	source string // the agent that the events are currently read from
	lost   bool   // the last poll reached no agent
}

func followEvents(c *cli.Context, w wantedEvents) error {
	client, err := clientOf(c)
	if err != nil {
		return err
	}
	f := &eventFollower{client: client, timeout: c.Duration("timeout"), out: c.App.Writer, errOut: c.App.ErrWriter, json: wantsJSON(c)}
	ctx, cancel := context.WithTimeout(c.Context, f.timeout)
	e, newest, err := w.first(ctx, client)
	cancel()
	if err != nil {
		return err
	}
	if !f.json {
		if _, err := fmt.Fprintf(f.out, "%-23s  %5s  %s\n", "TIME", "EPOCH", "WHAT"); err != nil {
			return err
		}
	}
	ticker := time.NewTicker(followEvery)
	defer ticker.Stop()
	for {
		if err := f.print(c.Context, e); err != nil {
			return err
		}
		f.seen = max(f.seen, newest) // never print the past events that -n or --since left out
		select {
		case <-c.Context.Done():
			return c.Context.Err()
		case <-ticker.C:
		}
		if e, err = f.next(c.Context); err != nil {
			return err
		}
	}
}

// learn adds the address of every node to the client, so that the command can continue on another
// agent if the current one stops answering.
func (f *eventFollower) learn(ctx context.Context) {
	st, err := fetchStatus(ctx, f.client, f.timeout)
	if err != nil {
		return // continue with the known addresses
	}
	for _, n := range st.Nodes {
		if n.Address != "" && !slices.Contains(f.client.Addrs, n.Address) {
			f.client.Addrs = append(f.client.Addrs, n.Address)
		}
	}
}

// next fetches the events that have not been printed yet. If no agent answers, it prints one
// warning and returns no events. It returns an error only if a retry cannot help.
func (f *eventFollower) next(ctx context.Context) (api.Events, error) {
	ctx, cancel := context.WithTimeout(ctx, f.timeout)
	defer cancel()
	var e api.Events
	_, err := f.client.Get(ctx, api.PathEvents+"?after="+strconv.FormatUint(f.seen, 10), &e)
	var own *coded.Error
	switch {
	case err == nil:
		return e, nil
	case errors.As(err, &own) && (own.Exit == coded.ExitRefused || own.Exit == coded.ExitUsage):
		return e, err
	case !f.lost && !errors.Is(context.Cause(ctx), context.Canceled):
		f.lost = true
		fmt.Fprintln(f.errOut, "ha: no agent answers; retrying")
	}
	return api.Events{}, nil
}

func (f *eventFollower) print(ctx context.Context, e api.Events) error {
	if e.Source != "" && (f.lost || e.Source != f.source) {
		if f.source != "" {
			fmt.Fprintf(f.errOut, "ha: now reading events from %s\n", e.Source)
		}
		f.lost, f.source = false, e.Source
		f.learn(ctx)
	}
	for _, ev := range e.After(f.seen) {
		f.seen = ev.Index
		var err error
		if f.json {
			err = printIndented(f.out, ev, "")
		} else {
			at := "-"
			if ev.At != 0 {
				at = eventTime(ev.At)
			}
			_, err = fmt.Fprintf(f.out, "%-23s  %5d  %s\n", at, ev.Epoch, eventText(ev.Text, ev.Outage))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
