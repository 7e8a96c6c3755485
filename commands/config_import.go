package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/urfave/cli/v2"

	"ha/api"
	"ha/api/locate"
	"ha/commands/xenon"
	"ha/config"
	"ha/internal/coded"
)

func configImportCommand() *cli.Command {
	return &cli.Command{
		Name:      "import",
		Usage:     "convert a Xenon configuration file",
		ArgsUsage: "FILE",
		Description: "Run it on the host that the xenon.json belongs to. Prints the agent's configuration file and\n" +
			"how each key was converted. Nothing else changes without --apply. See docs/start/xenon.md.",
		Flags: timeoutFlags(locate.DefaultTimeout,
			&cli.StringFlag{Name: "output", Usage: "write the configuration to `FILE`"},
			&cli.BoolFlag{Name: "force", Usage: "overwrite existing files"},
			&cli.StringSliceFlag{Name: "join", Usage: "`ADDRESS` of another agent (omit on the first host); may be repeated"},
			&cli.StringFlag{Name: "login", Usage: "write Xenon's MySQL account to `FILE`, for ha takeover --login"},
			&cli.BoolFlag{Name: "apply", Usage: "also apply the policy to the running cluster"},
		),
		Action: importConfig,
	}
}

func importConfig(c *cli.Context) error {
	from, to := c.Args().First(), c.String("output")
	if slices.Contains([]string{"json", "table", "text"}, to) {
		return coded.Usage("%s: --output takes a file name in this command, not an output format", c.Command.HelpName).
			WithHint("For a file with that name, use --output ./%s", to)
	}
	in, err := readXenon(from, c.StringSlice("join"))
	if err != nil {
		return err
	}
	if to == "" && in.Private {
		return coded.Usage("%s: a hook in the configuration may contain a password, so it is not printed", c.Command.HelpName).
			WithHint("Write it to a file that only you can read: --output FILE")
	}
	if c.IsSet("login") && in.Login == "" {
		return coded.Usage("%s: %s names no MySQL account (mysql.admin)", c.Command.HelpName, from).WithHint("Leave out --login.")
	}
	if err := writeImport(c, in); err != nil {
		return err
	}
	report := c.App.Writer
	for _, path := range []string{to, c.String("login")} {
		if path != "" {
			fmt.Fprintf(c.App.ErrWriter, "wrote %s\n", path)
		}
	}
	if to == "" { // the configuration file goes to stdout, so the report goes to stderr
		if _, err := io.WriteString(report, in.Config); err != nil {
			return err
		}
		report = c.App.ErrWriter
	}
	if _, err := io.WriteString(report, renderImport(in, cmp.Or(to, "FILE"), c.Bool("apply"))); err != nil {
		return err
	}
	if !c.Bool("apply") || len(in.Policy) == 0 {
		return nil
	}
	if err := applyPolicy(c, report, in.Policy); err != nil {
		return fmt.Errorf("the policy was not changed (run `ha config set %s`): %w", strings.Join(in.Policy, " "), err)
	}
	return nil
}

// readXenon translates the xenon.json at path. It takes mysqld's data directory from the my.cnf
// that xenon.json names.
func readXenon(path string, join []string) (in xenon.Import, err error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return in, coded.Usage("%s: %w", path, config.Cause(err)).
			WithHint("Give the path of Xenon's configuration file: it follows -c in Xenon's command line (`ps ax`).")
	}
	file, err := xenon.Parse(text)
	if err == nil {
		o := xenon.Options{Join: join}
		if cnf := file.DefaultsFile(); filepath.IsAbs(cnf) {
			if text, err := os.ReadFile(cnf); err == nil { // my.cnf may be missing if the import runs on another host
				o.DataDir = xenon.DataDir(string(text))
			}
		}
		in, err = xenon.Translate(file, o)
	}
	if e, ok := errors.AsType[*coded.Error](err); ok {
		return in, coded.Usage("%s: %w", path, e.Err).WithHint("%s", e.Hint)
	}
	return in, err
}

// writeImport writes the output files. Without --force, it writes none if any already exists.
func writeImport(c *cli.Context, in xenon.Import) error {
	mode := fs.FileMode(0o644)
	if in.Private {
		mode = 0o600
	}
	files := []struct {
		path, text string
		mode       fs.FileMode
	}{{c.String("output"), in.Config, mode}, {c.String("login"), in.Login, 0o600}}
	if files[0].path != "" && filepath.Clean(files[0].path) == filepath.Clean(files[1].path) {
		return coded.Usage("%s: --output and --login name the same file", c.Command.HelpName).WithHint("Use two different files.")
	}
	for _, f := range files {
		if _, err := os.Lstat(f.path); f.path != "" && err == nil && !c.Bool("force") {
			return coded.Errorf(coded.ExitRefused, "%s already exists", f.path).WithHint("Name another file, or replace it with --force.")
		}
	}
	for _, f := range files {
		if f.path == "" {
			continue
		}
		if err := writeAtomically(f.path, f.text, f.mode, c.Bool("force")); err != nil {
			return coded.Failed("write %s: %w", f.path, config.Cause(err)).WithHint("Check that the directory exists, is writable and has free space.")
		}
	}
	return nil
}

// writeAtomically writes a file atomically through a temporary file in the same directory.
func writeAtomically(path, text string, mode fs.FileMode, replace bool) error {
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	_, err = f.WriteString(text)
	if err = errors.Join(err, f.Chmod(mode), f.Sync(), f.Close()); err != nil {
		return err
	}
	if replace {
		return os.Rename(f.Name(), path)
	}
	return os.Link(f.Name(), path) // unlike Rename, Link fails if another process has created the file meanwhile
}

// renderImport describes how each Xenon key was converted, and lists the steps left to the operator.
func renderImport(in xenon.Import, to string, applied bool) string {
	var b strings.Builder
	var rows []table.Row
	for _, n := range in.Became {
		rows = append(rows, table.Row{n.Keys, n.Text})
	}
	b.WriteString(plainTable(table.Row{"Xenon", "ha"}, rows) + "\n")
	if len(in.Left) > 0 {
		b.WriteString("\nNot carried over:\n")
		for _, n := range in.Left {
			fmt.Fprintf(&b, "  %s\n      %s\n", n.Keys, n.Text)
		}
	}
	if len(in.Policy) > 0 && !applied {
		fmt.Fprintf(&b, "\nSet the policy once the cluster is running:\n  ha config set %s\n", strings.Join(in.Policy, " "))
	}
	b.WriteString("\nNext:\n")
	for _, todo := range in.Todo {
		fmt.Fprintf(&b, "  - %s\n", todo)
	}
	fmt.Fprintf(&b, "  - check this host: ha agent --check --config %s\n", to)
	return b.String()
}

func applyPolicy(c *cli.Context, report io.Writer, set []string) error {
	return withClient(c, func(ctx context.Context, client *api.Client) error {
		var p api.Policy
		if err := client.Post(ctx, api.PathPolicy, api.SetPolicy{Set: set}, &p); err != nil {
			return err
		}
		_, err := fmt.Fprintf(report, "\nThe policy of the cluster:\n%s", changes(p))
		return err
	})
}
