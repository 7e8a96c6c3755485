package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/urfave/cli/v2"
	"golang.org/x/sys/unix"

	"ha/backup"
	"ha/backup/tables"
	"ha/backup/tables/tablecopy"
	"ha/commands/writer"
	"ha/config"
	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/conn"
)

// leastLoadRate is the lowest --throttle for a load, in bytes per second.
const leastLoadRate = 1000

// withTableFlags adds the flags that restore tables into the running cluster.
func withTableFlags(command *cli.Command) *cli.Command {
	command.Description += "\nWith --table or --schema, it is the same as `ha undo`."
	command.Flags = append(command.Flags,
		&cli.StringSliceFlag{Name: "table", Usage: "copy `SCHEMA.TABLE` into the running cluster under a new name; may be repeated"},
		&cli.StringFlag{Name: "schema", Usage: "copy the tables of `SCHEMA` into a new schema of the running cluster"},
		&cli.StringFlag{Name: "as", Usage: "`NAME` of the copy (default: the old name with _before_ and the time or transaction number)"},
		&cli.StringFlag{Name: "sql", Usage: "write the SQL that puts the rows back to the new `FILE`"},
		&cli.StringFlag{Name: "login", Usage: "my.cnf `FILE` with the account that loads the tables (default: root without a password, else ~/.my.cnf)"})
	return command
}

func namesTables(c *cli.Context) bool { return c.IsSet("table") || c.IsSet("schema") }

func restoresTables(c *cli.Context) bool { return namesTables(c) || c.Command.Name == undoName }

// planTables checks --table or --schema and the names of the copies. It returns nil for the restore of a whole node.
func planTables(c *cli.Context, until backup.Until, prog *progress) (*tables.Job, error) {
	if !restoresTables(c) {
		for _, flag := range []string{"as", "sql", "login"} {
			if c.IsSet(flag) {
				return nil, coded.Usage("ha restore: --%s needs --table or --schema", flag).WithHint("for example: --table shop.orders")
			}
		}
		return nil, nil
	}
	var items []tables.Item
	var err error
	if namesTables(c) {
		items, err = tables.Parse(c.StringSlice("table"), c.String("schema"), c.String("as"), until)
	}
	if err = cmp.Or(err, checkTableFlags(c)); err != nil {
		return nil, err
	}
	job := &tables.Job{Items: items, Progress: tableMeter(prog)}
	job.Rate, err = throttle(c, leastLoadRate)
	if err != nil {
		return nil, err
	}
	job.Rate = cmp.Or(job.Rate, tables.DefaultRate)
	job.Cluster, err = tableCluster(c)
	if err != nil {
		return nil, err
	}
	if err := job.Check(c.Context); err != nil {
		return nil, err
	}
	if c.Bool("dry-run") {
		announceTables(c, items, prog)
	}
	return job, nil
}

// announceTables prints what a restore would create. It keeps JSON output a single document.
func announceTables(c *cli.Context, items []tables.Item, prog *progress) {
	for _, it := range items {
		text := fmt.Sprintf("would create %s on the primary, as a copy of %s if that existed at the time", it.To, it.From)
		if wantsJSON(c) {
			prog.line(text)
		} else {
			fmt.Fprintln(c.App.Writer, text)
		}
	}
}

func checkTableFlags(c *cli.Context) error {
	switch {
	case c.Bool("rescue") || c.Bool("found"):
		return coded.Usage("ha restore: --table and --schema cannot be used with --rescue or --found").
			WithHint("they load into the running cluster; omit the other flag")
	case c.String("until") == "" && c.NArg() == 0:
		return coded.Usage("%s: --until is missing", c.Command.HelpName).WithHint("give the time or the GTID of the mistake, which `ha binlog search` finds")
	case c.String("sql") == "":
		return nil
	}
	file := c.String("sql")
	if _, err := os.Lstat(file); err == nil {
		return coded.Usage("--sql: %s already exists", file).WithHint("name a new file")
	}
	if err := unix.Access(filepath.Dir(file), unix.W_OK); err != nil {
		return coded.Usage("--sql: cannot create %s: %w", file, err).WithHint("name a file in a directory that you can write to")
	}
	return nil
}

func tableCluster(c *cli.Context) (a tables.Agents, err error) {
	account, err := writer.ReadLogin(c.String("login"))
	a.Named = c.String("login") != ""
	if err != nil && a.Named {
		return a, err
	}
	a.User = account.User
	a.Password = account.Password
	a.TLS = account.TLS
	cluster, err := findCluster(c)
	if err != nil {
		return a, err
	}
	a.Client, err = cluster.Client()
	if err != nil {
		return a, err
	}
	a.Streams, err = cluster.Stream()
	return a, err
}

// tableMeter prints each step when it begins, and then its details: continuously on a terminal, otherwise every ten seconds.
func tableMeter(prog *progress) func(step, detail string) {
	var last string
	var printedAt time.Time
	every := 10 * time.Second
	if prog.terminal {
		every = 200 * time.Millisecond
	}
	return func(step, detail string) {
		if step == last && time.Since(printedAt) < every {
			return
		}
		last, printedAt = step, time.Now()
		if detail != "" {
			step += ": " + detail
		}
		prog.update(step)
	}
}

// tablesReport is the JSON output of a restore of tables.
type tablesReport struct {
	tables.Result
	Backup string    `json:"backup"`
	Moment time.Time `json:"moment"`
}

// restoreTables opens the backup in a temporary server, and runs the job on it.
func restoreTables(c *cli.Context, cfg config.Config, r backup.Restore, job *tables.Job, prog *progress) error {
	if !signal.Ignored(syscall.SIGHUP) { // clean up if the terminal closes
		var stop func()
		c.Context, stop = signal.NotifyContext(c.Context, syscall.SIGHUP)
		defer stop()
	}
	r.Opened = func(m backup.Restored) error {
		prog.line(reached(m))
		printGaps(prog, m)
		return nil
	}
	if c.Bool("dry-run") {
		return printPlan(c, cfg, r)
	}
	var result tables.Result
	var failed error
	r.Work = func(ctx context.Context, m backup.Restored, account mysqlctl.Account, next *backup.Next) error {
		job.Mistake = (*tables.Mistake)(next)
		source, err := tablecopy.Open(ctx, conn.NewConfig("unix", m.Socket, account.User, account.Password))
		if err != nil {
			failed = coded.Failed("log in to the temporary server: %w", err)
			return failed
		}
		defer source.Close()
		result, failed = job.Run(ctx, source)
		return failed
	}
	m, err := backup.RestoreNode(c.Context, cfg, r, meter(prog))
	prog.done()
	if len(result.Tables) == 0 {
		return cmp.Or(err, failed, c.Context.Err()) // a rescue does not count an interrupt as an error
	}
	return cmp.Or(reportTables(c, tablesReport{result, m.Where, m.Moment}), err, failed)
}

// reportTables prints the result, and writes the file that --sql names.
func reportTables(c *cli.Context, out tablesReport) error {
	file := c.String("sql")
	var err error
	if file != "" && !out.Withheld {
		if err = createFile(file, out.SQL); err != nil {
			err = coded.Failed("--sql: %w", err).WithHint("the tables are restored, and the SQL is in the output")
		}
	}
	text := out.Text() + "\n"
	switch {
	case out.SQL == "":
		text += "there is no SQL to run\n"
	case file != "" && err == nil:
		text += "no live table was changed; review " + file + ", then run it on the primary: ha connect -- -u USER -p < " + file + "\n" +
			"it prints only errors and the rows that it leaves alone\n"
	default:
		text += "no live table was changed; review this SQL, then run it on the primary:\n\n" + out.SQL
	}
	return cmp.Or(printResult(c, out, text), err)
}

func createFile(name, text string) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Close())
}
