package commands

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"ha/api"
	"ha/coded"
)

// cutoverTime is what a cutover may take: most of it is for a coordinator that has to be
// elected anew meanwhile.
const cutoverTime = 90 * time.Second

func cutoverCommand() *cli.Command {
	return &cli.Command{
		Name:  "cutover",
		Usage: "give a cluster that follows another server a primary of its own",
		Description: "First the data, events and settings are compared with those of the server that the cluster\n" +
			"follows; --timeout does not count that time.\n" +
			"Then that server becomes read-only, also after a restart. When its last\n" +
			"row has arrived one of the nodes takes the writes. If anything fails before that, the\n" +
			"server is opened again. See docs/TAKEOVER.md.\n" +
			"Exit codes: 0 done, 1 not done, 3 refused, 4 not sure, 5 timed out, 9 busy.",
		Flags: askFlags(cutoverTime,
			&cli.StringFlag{Name: "user", Value: "root", Usage: "`ACCOUNT` at that server, which may read all data and SET PERSIST super_read_only"},
			passwordFlag(),
			&cli.BoolFlag{Name: "skip-verify", Usage: "do not compare the data with that server first"},
			&cli.StringSliceFlag{Name: "discard", Usage: "`NAME` of a setting or authentication plugin that clients may lose; may be given more than once"},
			&cli.BoolFlag{Name: "source-is-off", Usage: "that server takes no writes any more and never will: go on with what has arrived"},
			&cli.BoolFlag{Name: "back", Usage: "the way back: that server gets what it has missed and takes the writes again"},
			&cli.DurationFlag{Name: "wait", Value: 5 * time.Second, Usage: "`TIME` for the last row to arrive; nobody can write meanwhile"},
			&cli.BoolFlag{Name: "dry-run", Usage: "show what would happen, and change nothing"},
			outputFlag("text", "json"),
		),
		Action: cutOver,
	}
}

func passwordFlag() cli.Flag {
	return &cli.StringFlag{Name: "password-file", Usage: "`FILE` with its password; without it the variable MYSQL_PWD counts"}
}

// sourcePassword is the password of --user.
func sourcePassword(c *cli.Context) (string, error) {
	file := c.String("password-file")
	if file == "" {
		return os.Getenv("MYSQL_PWD"), nil
	}
	text, err := os.ReadFile(file)
	if err != nil {
		return "", coded.Usage("--password-file: %w", err)
	}
	return strings.TrimRight(string(text), "\r\n"), nil
}

func cutOver(c *cli.Context) error {
	if err := noArguments(c); err != nil {
		return err
	}
	ask := api.AskCutover{ID: rand.Text(), User: c.String("user"), SkipVerify: c.Bool("skip-verify"), Discard: c.StringSlice("discard"),
		Off: c.Bool("source-is-off"), Back: c.Bool("back"), DryRun: c.Bool("dry-run"), Timeout: c.Duration("wait"), By: whoAsks()}
	if ask.Off && ask.Back {
		return coded.Usage("ha cutover: --source-is-off and --back exclude each other").WithHint("Only a server that runs can take the writes back.")
	}
	if ask.Timeout <= 0 {
		return coded.Usage("--wait: %s is no time", ask.Timeout).WithHint("Give for how long writers may wait: 5s.")
	}
	var err error
	if ask.Password, err = sourcePassword(c); err != nil {
		return err
	}
	return askAgents(c, "text", func(ctx context.Context, client *api.Client, format string) error {
		var st api.Status
		if _, err := client.Get(ctx, api.PathStatus, &st); err != nil {
			return err
		}
		name := st.Primary
		switch {
		case st.Follows != nil:
			name = st.Follows.Receiver
		case !ask.Back:
			return coded.Refused(coded.CodeNoReplica, "ha cutover: this cluster follows no other server").WithHint("`ha status` says what it does; to change its primary: ha switchover")
		}
		i := slices.IndexFunc(st.Nodes, func(n api.NodeStatus) bool { return n.Name == name })
		if i < 0 {
			return coded.Busy("ha cutover: there is no primary now, and nobody who receives").WithHint("`ha status` says why")
		}
		own := &api.Client{HTTP: client.HTTP, Addrs: []string{st.Nodes[i].Address}}
		talk := newProgress(c.App.ErrWriter)
		defer talk.done()
		var done api.Cutover
		for deadline, _ := ctx.Deadline(); !done.Done; {
			if done.Preparing {
				deadline = time.Now().Add(c.Duration("timeout"))
			}
			done = api.Cutover{}
			limited, cancel := context.WithDeadline(c.Context, deadline)
			err := own.Post(limited, api.PathCutover, ask, &done)
			cancel()
			if err != nil {
				return err
			}
			if !done.Done {
				talk.say(done.Doing)
			}
		}
		talk.done()
		if format == "json" {
			return printJSON(c.App.Writer, done)
		}
		_, err := fmt.Fprint(c.App.Writer, cutoverText(done, ask.DryRun))
		return err
	})
}

func cutoverText(done api.Cutover, dry bool) string {
	var b strings.Builder
	if dry {
		for i, step := range done.Plan {
			fmt.Fprintf(&b, "%d. %s\n", i+1, step)
		}
		return b.String()
	}
	fmt.Fprintf(&b, "%s is the primary; nobody could write for %d ms\n", done.Primary, done.ClosedMS)
	if done.Note != "" {
		fmt.Fprintf(&b, "%s\n", done.Note)
	}
	return b.String()
}
