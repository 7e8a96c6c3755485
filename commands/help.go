package commands

import (
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"
)

// helpGroups arranges the commands in `ha --help`.
var helpGroups = []struct{ title, commands string }{
	{"DAILY USE", "status connect switchover config mysqld events doctor"},
	{"BACKUPS", "backup restore undo binlog"},
	{"MAINTENANCE", "maintenance pause resume verify drill secret"},
	{"AFTER A FAILURE", "explain failover rebuild recover"},
	{"INSTALLATION AND REMOVAL", "sandbox setup takeover cutover remove uninstall"},
	{"SERVICES", "agent router step-down"},
	{"OTHER", "keygen completion version"},
}

// helpTemplate returns the template of `ha --help`. The categories of urfave/cli would be sorted by name.
func helpTemplate(app *cli.App) string {
	var b strings.Builder
	b.WriteString("{{.Name}} {{.Version}} {{.Usage}}\n\nUSAGE:\n   ha COMMAND [flags]\n   ha COMMAND --help\n")
	for _, g := range helpGroups {
		fmt.Fprintf(&b, "\n%s:\n", g.title)
		for name := range strings.FieldsSeq(g.commands) {
			if c := app.Command(name); c != nil {
				fmt.Fprintf(&b, "   %-12s %s\n", c.Name, c.Usage)
			}
		}
	}
	return b.String() + "\n{{.Description}}\n"
}
