package commands

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"ha/api"
	"ha/config/host"
	"ha/health/doctor"
	"ha/internal/coded"
)

func doctorCommand() *cli.Command {
	return &cli.Command{
		Name:  "doctor",
		Usage: "check this host and its mysqld for problems",
		Description: "Run it on the host to check; it starts no server. If an agent runs, the agent inspects mysqld;\n" +
			"without an agent, the command logs in to mysqld itself.\n" +
			"Exit codes: 0 no problems, or all fixed; 1 problems found; 2 invalid configuration.",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "config", Usage: "the agent's configuration `FILE`", EnvVars: []string{"HA_CONFIG"}},
			&cli.BoolFlag{Name: "fix", Usage: "apply the fixes that are safe, and list them"},
			&cli.StringFlag{
				Name:  "login",
				Usage: "my.cnf `FILE` with a [client] account, used when no agent runs (default: ~/.my.cnf, else root without a password)",
			},
			outputFlag("text", "json"),
		},
		Action: runDoctor,
	}
}

func runDoctor(c *cli.Context) error {
	path := configPath(c)
	cfg, err := hostConfig(c)
	if err != nil {
		return err
	}
	if err := cfg.Validate(); err != nil {
		if missing := host.NotMounted(&cfg); missing != nil {
			return missing
		}
		if e, ok := errors.AsType[*coded.Error](err); ok && path == "" {
			return e.WithHint("No configuration file was found in the default locations: name it with --config.")
		}
		return err
	}
	d, err := doctor.Run(c.Context, &cfg, path, c.String("login"), c.Bool("fix"))
	if err != nil {
		return err
	}
	return printFindings(c, d, "no problems found")
}

// printFindings prints a diagnosis. The exit code is 1 if a finding remains unfixed.
func printFindings(c *cli.Context, d api.Diagnosis, good string) error {
	d.Findings = append([]api.Finding{}, d.Findings...)
	if err := printResult(c, d, renderFindings(d, good)); err != nil {
		return err
	}
	if slices.ContainsFunc(d.Findings, func(f api.Finding) bool { return f.Fixed == "" }) {
		return healthCode(coded.ExitFailed)
	}
	return nil
}

func renderFindings(d api.Diagnosis, good string) string {
	w := new(strings.Builder)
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
	return w.String()
}
