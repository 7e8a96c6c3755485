package commands

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/urfave/cli/v2"

	"ha/api"
	"ha/api/locate"
	"ha/coded"
	"ha/config"
	"ha/config/host"
	"ha/doctor"
)

func doctorCommand() *cli.Command {
	return &cli.Command{
		Name:  "doctor",
		Usage: "check this host and its mysqld for problems",
		Description: "Run it on the host, at any time: it starts nothing. A running agent inspects its mysqld;\n" +
			"without an agent, the command logs in to mysqld itself.\n" +
			"Exit codes: 0 no problems, or all fixed; 1 problems found; 2 invalid configuration.",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "config", Usage: "the agent's configuration `FILE`", EnvVars: []string{"HA_CONFIG"}},
			&cli.BoolFlag{Name: "fix", Usage: "apply the fixes that are safe, and list them"},
			&cli.StringFlag{Name: "login", Usage: "my.cnf `FILE` with a [client] account, used when no agent runs (default: ~/.my.cnf, else root without a password)"},
			outputFlag("text", "json"),
		},
		Action: runDoctor,
	}
}

func runDoctor(c *cli.Context) error {
	if err := noArguments(c); err != nil {
		return err
	}
	if _, err := output(c, "text", "json"); err != nil {
		return err
	}
	path := configPath(c)
	var cfg config.Config
	if from := cmp.Or(path, locate.Note()); from != "" {
		var err error
		if cfg, err = config.Load(from); err != nil {
			return err
		}
	}
	cfg.SetDefaults()
	if err := cfg.Validate(); err != nil {
		if missing := host.NotMounted(&cfg); missing != nil {
			return missing
		}
		if path == "" {
			if e, ok := errors.AsType[*coded.Error](err); ok {
				return e.WithHint("No configuration file was found in the default locations: name it with --config.")
			}
		}
		return err
	}
	d, err := doctor.Run(c.Context, &cfg, path, c.String("login"), c.Bool("fix"))
	if err != nil {
		return err
	}
	return printFindings(c, d, "nothing found")
}

// printFindings prints a diagnosis. The exit code is 1 if a finding remains unfixed.
func printFindings(c *cli.Context, d api.Diagnosis, good string) error {
	if c.String("output") == "json" {
		d.Findings = slices.Concat([]api.Finding{}, d.Findings)
		if err := printJSON(c.App.Writer, d); err != nil {
			return err
		}
	} else {
		writeFindings(c, d, good)
	}
	if slices.ContainsFunc(d.Findings, func(f api.Finding) bool { return f.Fixed == "" }) {
		return healthCode(coded.ExitFailed)
	}
	return nil
}

func writeFindings(c *cli.Context, d api.Diagnosis, good string) {
	w := c.App.Writer
	for _, f := range d.Findings {
		fmt.Fprintf(w, "%s %s\n", f.Code, f.Text)
		switch {
		case f.Fixed != "":
			fmt.Fprintf(w, "    fixed: %s\n", f.Fixed)
		case f.NotFixed != "":
			fmt.Fprintf(w, "    not fixed: %s\n", f.NotFixed)
			fallthrough
		default:
			fmt.Fprintf(w, "    next: %s\n", f.Do)
		}
	}
	for _, f := range d.Advice {
		fmt.Fprintf(w, "advice: %s %s\n    next: %s\n", f.Code, f.Text, f.Do)
	}
	for _, what := range d.Skipped {
		fmt.Fprintf(w, "not checked: %s\n", what)
	}
	if len(d.Findings) == 0 {
		fmt.Fprintln(w, good)
	}
}
