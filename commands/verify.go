package commands

import (
	"fmt"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"ha/api"
	"ha/health/status"
	"ha/health/verify"
	"ha/internal/coded"
)

func verifyCommand() *cli.Command {
	return &cli.Command{
		Name:  "verify",
		Usage: "compare the nodes' data without blocking writes",
		Description: "Compares tables, views, routines, triggers, events, accounts and rows with those of the\n" +
			"primary, or, before a cutover, with those of the external source. Nothing is changed.\n" +
			"Exit codes: 0 equal, 1 something differs, 5 something could not be compared, 6 a node\n" +
			"does not answer, 9 no settled primary.",
		Flags: timeoutFlags(operationTimeout,
			&cli.BoolFlag{Name: "data", Usage: "compare all data (required)"},
			&cli.StringSliceFlag{Name: "node", Usage: "`NODE` to compare with the primary; may be repeated; default: all"},
			&cli.StringSliceFlag{Name: "table", Usage: "`PATTERN` of the tables to compare, like 'shop.*'; may be repeated; default: all"},
			&cli.StringFlag{Name: "throttle", Value: "50%", Usage: "`SHARE` of the time to spend reading tables"},
			&cli.StringFlag{Name: "user", Usage: "`ACCOUNT` on the external source; default: the replication account"},
			passwordFlag(),
			sourceLoginFlag(),
			outputFlag("text", "json"),
		),
		Action: verifyData,
	}
}

// shareOf parses a percentage, like 25%.
func shareOf(text string) (float64, error) {
	n, err := strconv.ParseFloat(strings.TrimSuffix(strings.TrimSpace(text), "%"), 64)
	if err != nil || !(n >= 1 && n <= 100) {
		return 0, coded.Usage("--throttle: %q is not a valid percentage", text).WithHint("Use 1%% to 100%%: the share of the time to spend reading tables.")
	}
	return n / 100, nil
}

func verifyData(c *cli.Context) error {
	if !c.Bool("data") {
		return coded.Usage("ha verify: --data is missing").WithHint("Specify what to compare: ha verify --data")
	}
	ask := api.AskVerify{Nodes: c.StringSlice("node"), Tables: c.StringSlice("table")}
	var err error
	ask.Share, err = shareOf(c.String("throttle"))
	if err != nil {
		return err
	}
	for _, p := range ask.Tables {
		if _, err := path.Match(p, ""); err != nil || !strings.Contains(p, ".") {
			return coded.Usage("--table: %q is not a table pattern", p).WithHint("Write schema.table, with * and ?, like 'shop.*'.")
		}
	}
	cluster, st, err := statusOf(c)
	if err != nil {
		return err
	}
	name, primary := st.Primary, ""
	if st.Follows != nil {
		name, ask.Outside = st.Follows.Receiver, true
		ask.User, ask.Password, err = sourceAccount(c)
		if err != nil {
			return err
		}
	}
	for _, n := range st.Nodes {
		if n.Name == name {
			primary = n.Address
		}
	}
	if primary == "" {
		return coded.Busy("there is no primary to compare with").WithHint("`ha status` shows why")
	}
	streams, err := cluster.Stream()
	if err != nil {
		return err
	}
	defer streams.CloseIdleConnections()
	prog := newProgress(c.App.ErrWriter)
	defer prog.done()
	result, err := verify.Ask(c.Context, streams, primary, ask, verifyMeter(prog))
	prog.done()
	if err != nil {
		return err
	}
	if len(ask.Tables) > 0 && result.Tables+result.Objects+len(result.Differences)+len(result.Open) == 0 {
		return coded.Usage("--table: no table matches %s", strings.Join(ask.Tables, " or ")).WithHint("Write schema.table, with * and ?, like 'shop.*'.")
	}
	switch err := printResult(c, result, renderVerified(&result)); {
	case err != nil:
		return err
	case len(result.Differences) > 0:
		return healthCode(coded.ExitFailed)
	case len(result.Open) > 0:
		return healthCode(coded.ExitTimeout)
	}
	return nil
}

// verifyMeter prints progress: continuously on a terminal, otherwise about every ten seconds.
func verifyMeter(prog *progress) func(api.VerifyNote) {
	printedAt := time.Time{}
	return func(note api.VerifyNote) {
		if !prog.terminal && time.Since(printedAt) < 10*time.Second {
			return
		}
		printedAt = time.Now()
		text := "comparing object definitions in " + note.Table
		if note.Total > 0 {
			text = fmt.Sprintf("%d of %d tables, %d rows: %s", note.Done, note.Total, note.Rows, note.Table)
		}
		prog.update(text)
	}
}

func renderVerified(r *api.VerifyResult) string {
	var b strings.Builder
	for _, d := range r.Differences {
		fmt.Fprintf(&b, "differs  %s: %s\n", d.Node, d)
	}
	for _, d := range r.Open {
		fmt.Fprintf(&b, "open  %s: %s\n", d.Node, d)
	}
	verdict := "equal"
	switch {
	case len(r.Differences) > 0:
		verdict = status.Plural(len(r.Differences), "difference", "differences")
	case len(r.Open) > 0:
		verdict = "some objects could not be compared"
	}
	fmt.Fprintf(&b, "%s: %d rows in %d tables of %s compared with %s\n", verdict, r.Rows, r.Tables, r.Primary, strings.Join(r.Nodes, " "))
	return b.String()
}
