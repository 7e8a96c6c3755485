package commands

import (
	"io"
	"regexp"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"
)

// The help shows the first back-quoted text of a flag's usage as the name of its value.
func TestBackQuotesNameTheValueOfAFlag(t *testing.T) {
	valueName := regexp.MustCompile("^[^`]*(`[A-Z][A-Z0-9_|:=,.-]*`[^`]*)?$")
	checked := 0
	var check func(path string, flags []cli.Flag, commands []*cli.Command)
	check = func(path string, flags []cli.Flag, commands []*cli.Command) {
		for _, flag := range flags {
			f, ok := flag.(cli.DocGenerationFlag)
			if !ok {
				t.Fatalf("%s: flag %v has no usage", path, flag.Names())
			}
			checked++
			if usage := f.GetUsage(); !valueName.MatchString(usage) || !f.TakesValue() && strings.Contains(usage, "`") {
				t.Errorf("%s --%s: back quotes may only enclose the name of the value: %s", path, f.Names()[0], usage)
			}
		}
		for _, c := range commands {
			check(path+" "+c.Name, c.Flags, c.Subcommands)
		}
	}
	app := newApp(io.Discard, io.Discard)
	if check(app.Name, app.Flags, app.Commands); checked < 100 {
		t.Errorf("only %d flags were checked", checked)
	}
}
