package commands

import (
	"io"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"ha/internal/coded"
)

func TestRequireLinux(t *testing.T) {
	for _, name := range linuxOnly {
		if newApp(io.Discard, io.Discard).Command(name) == nil {
			t.Errorf("linuxOnly lists %s, which is not a command", name)
		}
	}
	for _, c := range []struct {
		goos, line string
		refused    bool
	}{
		{"darwin", "ha agent", true},
		{"darwin", "ha sandbox up", true},
		{"darwin", "ha sandbox up --help", false},
		{"darwin", "ha status", false},
		{"linux", "ha agent", false},
		{"linux", "ha sandbox up", false},
	} {
		succeed := func(*cli.Context) error { return nil }
		app := &cli.App{Name: "ha", HelpName: "ha", Writer: io.Discard, ExitErrHandler: func(*cli.Context, error) {}, Commands: []*cli.Command{
			{Name: "agent", Action: succeed},
			{Name: "status", Action: succeed},
			{Name: "sandbox", Subcommands: []*cli.Command{{Name: "up", Action: succeed}}},
		}}
		requireLinux(app.Commands, c.goos)
		err := app.Run(strings.Fields(c.line))
		if !c.refused && err != nil || c.refused && (exitCode(t.Context(), err) != coded.ExitRefused || !strings.Contains(err.Error(), c.line+" needs Linux")) {
			t.Errorf("%s on %s: got %v, want refused=%v", c.line, c.goos, err, c.refused)
		}
	}
}
