package commands

import (
	"context"
	"fmt"
	"strings"
	"time"
	"unicode"

	"github.com/urfave/cli/v2"

	"ha/api"
	"ha/internal/wait"
)

func switchoverCommand() *cli.Command {
	return &cli.Command{
		Name:  "switchover",
		Usage: "make another node the primary",
		Description: "The new primary is prepared first. If the switchover cannot finish in time, nothing\n" +
			"changes. Without --to, the best candidate is chosen.\n" +
			"Exit codes: 0 done or nothing to do, 1 not done, 3 refused, 5 timed out (see `ha events`),\n" +
			"9 busy, or blocked by a session.",
		Flags: operationFlags(
			&cli.StringFlag{Name: "to", Usage: "`NODE` (name or id) that becomes the primary"},
			&cli.BoolFlag{Name: "end-blockers", Usage: "if a session blocks the switchover, kill all client sessions on the primary"},
			&cli.BoolFlag{Name: "dry-run", Usage: "show what would happen, and change nothing"},
		),
		Action: func(c *cli.Context) error {
			ask := api.Ask{Node: c.String("to"), EndBlockers: c.Bool("end-blockers"), Timeout: c.Duration("timeout") * 2 / 3}
			return operate(c, operation{name: "switchover", path: api.PathSwitchover, ask: ask})
		},
	}
}

const (
	// sessionsTimeout is how long a command waits for routers to move their sessions after a switchover.
	sessionsTimeout = 5 * time.Second
	// silentTimeout is how long it waits for a router that has not even reported the new primary.
	silentTimeout = time.Second
)

// awaitSessions returns what the routers did with their sessions when epoch began. It returns nil if there are no
// routers or no agent lists them: the switchover has succeeded in any case.
func awaitSessions(ctx context.Context, client *api.Client, epoch uint64) (report *api.SessionReport) {
	ctx, cancel := context.WithTimeout(ctx, sessionsTimeout)
	defer cancel()
	for began := time.Now(); ; {
		routers := listRouters(ctx, client)
		if len(routers) == 0 {
			return report
		}
		report = api.ReportSessions(routers, epoch)
		complete := report.Pending == 0 && (len(report.Silent) == 0 || time.Since(began) > silentTimeout)
		if complete || !wait.Sleep(ctx, pollInterval) {
			return report
		}
	}
}

// latestSessions is like awaitSessions, for the current epoch.
func latestSessions(ctx context.Context, client *api.Client) *api.SessionReport {
	st, err := fetchStatus(ctx, client, pollTimeout)
	if err != nil || len(st.Routers) == 0 {
		return nil
	}
	return awaitSessions(ctx, client, st.Epoch)
}

// lockHolders returns the routed sessions that a switchover waits for. query is "?fresh" to have the routers asked.
func lockHolders(ctx context.Context, client *api.Client, query string) (holders []api.LockHolder) {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	var routers []api.RouterStatus
	_, _ = client.Get(ctx, api.PathRouters+query, &routers) // the switchover does not depend on the list
	for _, r := range routers {
		holders = append(holders, r.LockHolders...)
	}
	return holders
}

// describeHolder drops control characters, because applications choose the names of locks.
func describeHolder(h api.LockHolder) string {
	text := fmt.Sprintf("connection %d (%s from %s): %s", h.Connection, h.User, h.Client, h.Lock)
	return strings.Join(strings.FieldsFunc(text, unicode.IsControl), " ")
}

// holdersText is the part of a dry run that names the lock holders.
func holdersText(holders []api.LockHolder) string {
	if len(holders) == 0 {
		return ""
	}
	lines := []string{"It would wait, for at most five times router_drain, until these sessions release their locks:"}
	for _, h := range holders {
		lines = append(lines, describeHolder(h))
	}
	return strings.Join(lines, "\n  ") + "\n"
}

// showHolders prints the lock holders that are not in shown, and adds them.
func showHolders(ctx context.Context, client *api.Client, prog *progress, shown map[api.LockHolder]bool) {
	for _, h := range lockHolders(ctx, client, "") {
		if !shown[h] {
			shown[h] = true
			prog.line("waiting for " + describeHolder(h))
		}
	}
}

// listRouters returns the routers of the first agent that lists them, or none.
func listRouters(ctx context.Context, client *api.Client) (routers []api.RouterStatus) {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	_, _ = client.Get(ctx, api.PathRouters, &routers) // agents of older releases lack the path
	return routers
}
