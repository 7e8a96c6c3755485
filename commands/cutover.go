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
	"ha/config/login"
	"ha/internal/coded"
)

// cutoverTime is the default timeout of `ha cutover`. It is this long because the agents may have
// to elect a new coordinator meanwhile.
const cutoverTime = 90 * time.Second

func cutoverCommand() *cli.Command {
	return &cli.Command{
		Name:  "cutover",
		Usage: "move writes from the external source to the cluster's own primary",
		Description: "First compares data, events and settings with the external source, the server that the\n" +
			"cluster replicates from; --timeout does not include this step.\n" +
			"Then makes the source read-only, persistently. Once its last transaction has arrived, one\n" +
			"of the nodes becomes the primary. If anything fails before that, the source is made\n" +
			"writable again. See docs/start/migrate.md.\n" +
			"Exit codes: 0 done, 1 not done, 3 refused, 4 outcome unknown, 5 timed out, 9 busy.",
		Flags: timeoutFlags(cutoverTime,
			&cli.StringFlag{Name: "user", Value: "root", Usage: "`ACCOUNT` on the source that can read all data and SET PERSIST super_read_only"},
			passwordFlag(),
			sourceLoginFlag(),
			&cli.BoolFlag{Name: "skip-verify", Usage: "do not compare the data with the source first"},
			&cli.StringSliceFlag{
				Name:  "discard",
				Usage: "`NAME` of a setting or authentication plugin that need not be preserved by the cutover; may be repeated",
			},
			&cli.BoolFlag{Name: "source-is-off", Usage: "the source will never accept writes again: continue with the transactions received so far"},
			&cli.BoolFlag{Name: "back", Usage: "undo the cutover: the source catches up and accepts writes again"},
			&cli.DurationFlag{
				Name:  "wait",
				Value: 5 * time.Second,
				Usage: "`TIME` to wait for the source's last transaction to arrive; writes are blocked meanwhile",
			},
			&cli.BoolFlag{Name: "dry-run", Usage: "show what would happen, and change nothing"},
			outputFlag("text", "json"),
		),
		Action: cutOver,
	}
}

func passwordFlag() cli.Flag {
	return &cli.StringFlag{Name: "password-file", Usage: "`FILE` with the password of --user (default: the variable MYSQL_PWD)"}
}

func sourceLoginFlag() cli.Flag {
	return &cli.StringFlag{Name: "login", Usage: "my.cnf `FILE` with the [client] account on the source, instead of --user and --password-file"}
}

// sourceAccount returns the account on the external source.
func sourceAccount(c *cli.Context) (user, password string, err error) {
	if !c.IsSet("login") {
		password, err = sourcePassword(c)
		return c.String("user"), password, err
	}
	if c.IsSet("user") || c.IsSet("password-file") {
		return "", "", coded.Usage("--login cannot be combined with --user or --password-file").WithHint("Name the account in one way.")
	}
	account, err := login.Read(c.String("login"))
	return account.User, account.Password, err
}

// sourcePassword returns the password of --user.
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
	ask := api.AskCutover{ID: rand.Text(), SkipVerify: c.Bool("skip-verify"), Discard: c.StringSlice("discard"),
		Off: c.Bool("source-is-off"), Back: c.Bool("back"), DryRun: c.Bool("dry-run"), Timeout: c.Duration("wait"), By: operatorName()}
	if ask.Off && ask.Back {
		return coded.Usage("ha cutover: --source-is-off and --back cannot be used together").WithHint("--back needs a running source.")
	}
	if ask.Timeout <= 0 {
		return coded.Usage("--wait: %s is not a positive duration", ask.Timeout).WithHint("Give the longest time that writes may be blocked, such as 5s.")
	}
	var err error
	ask.User, ask.Password, err = sourceAccount(c)
	if err != nil {
		return err
	}
	return withClient(c, func(ctx context.Context, client *api.Client) error {
		var st api.Status
		if _, err := client.Get(ctx, api.PathStatus, &st); err != nil {
			return err
		}
		name := st.Primary
		switch {
		case st.Follows != nil:
			name = st.Follows.Receiver
		case !ask.Back:
			return coded.Refused(coded.CodeNoReplica, "ha cutover: this cluster does not replicate from an external source").
				WithHint("`ha status` shows its state. To change its primary: ha switchover")
		}
		i := slices.IndexFunc(st.Nodes, func(n api.NodeStatus) bool { return n.Name == name })
		if i < 0 {
			return coded.Busy("ha cutover: there is no primary now, and no node replicates from the external source").WithHint("`ha status` shows why")
		}
		own := &api.Client{HTTP: client.HTTP, Addrs: []string{st.Nodes[i].Address}}
		prog := newProgress(c.App.ErrWriter)
		defer prog.done()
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
				prog.update(done.Doing)
			}
		}
		prog.done()
		return printResult(c, done, cutoverText(done, ask.DryRun))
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
	fmt.Fprintf(&b, "%s is the primary; writes were blocked for %d ms\n", done.Primary, done.ClosedMS)
	if done.Note != "" {
		fmt.Fprintf(&b, "%s\n", done.Note)
	}
	return b.String()
}
