package commands

import (
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"
)

// docs/reference/commands.md is generated from the commands' help. -rewrite regenerates it.
func TestCommandsPage(t *testing.T) {
	isolateEnv(t)
	const file = "../docs/reference/commands.md"
	text, err := os.ReadFile(file)
	if err != nil && !*rewrite {
		t.Fatal(err)
	}
	compare(t, file, string(text), commandsPage(newApp(io.Discard, io.Discard)))
}

func commandsPage(app *cli.App) string {
	var b strings.Builder
	b.WriteString("<!-- Made from the commands' own help: go test ./commands -rewrite -->\n# Commands\n\n| command | what it does |\n|---|---|\n")
	var list func(prefix string, commands []*cli.Command)
	list = func(prefix string, commands []*cli.Command) {
		for _, c := range commands {
			if c.Hidden {
				continue
			}
			name := prefix + " " + c.Name
			if c.Action != nil {
				fmt.Fprintf(&b, "| [`%s`](#%s) | %s |\n", name, strings.ReplaceAll(name, " ", "-"), c.Usage)
			}
			list(name, c.Subcommands)
		}
	}
	list(app.Name, app.Commands)
	b.WriteString("\n" + commonHelp)
	writeCommands(&b, app.Name, app.Commands)
	return b.String()
}

// commonHelp is what all commands share.
const commonHelp = `Commands can contact any agent and find the coordinator automatically. An operation continues if
the coordinator dies; ` + "`ha events`" + ` shows the result. Repeating a command that is already done is not an error.

| exit code | meaning |
|---|---|
| 0 | done, or nothing to do |
| 1 | failed |
| 2 | wrong usage or configuration |
| 3 | refused: it would put data at risk |
| 4 | no quorum |
| 5 | timed out, outcome unknown |
| 6 | no agent reachable |
| 7 | degraded (` + "`ha status`" + `) |
| 8 | no writable primary (` + "`ha status`" + `) |
| 9 | busy |
| 130 | interrupted |
`

func writeCommands(b *strings.Builder, prefix string, commands []*cli.Command) {
	for _, c := range commands {
		name := prefix + " " + c.Name
		if c.Hidden {
			continue
		}
		if c.Action != nil {
			usage := name
			if len(c.Flags) > 0 {
				usage += " [flags]"
			}
			if c.ArgsUsage != "" {
				usage += " " + c.ArgsUsage
			}
			fmt.Fprintf(b, "\n## %s\n\n```\n%s\n```\n\n%s.\n", name, usage, upperFirst(c.Usage))
			if c.Description != "" {
				fmt.Fprintf(b, "\n%s\n", c.Description)
			}
			writeFlags(b, c.Flags)
		}
		writeCommands(b, name, c.Subcommands)
	}
}

func writeFlags(b *strings.Builder, flags []cli.Flag) {
	if len(flags) == 0 {
		return
	}
	b.WriteString("\n| flag | meaning |\n|---|---|\n")
	for _, f := range flags {
		names, value, usage := describeFlag(f)
		if len(names) == 0 {
			continue
		}
		if value != "" {
			value = " " + value
		}
		for i, n := range names {
			names[i] = "`" + n + value + "`"
		}
		fmt.Fprintf(b, "| %s | %s |\n", strings.Join(names, ", "), strings.ReplaceAll(usage, "|", `\|`))
	}
}
