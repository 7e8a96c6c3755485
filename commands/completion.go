package commands

import (
	_ "embed"
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"
)

// The embedded scripts call `ha completion words`; completion_words.go computes the candidates.

//go:embed completion.bash
var bashCompletion string

//go:embed completion.zsh
var zshCompletion string

//go:embed completion.fish
var fishCompletion string

func completionCommand() *cli.Command {
	script := func(shell, text, use string) *cli.Command {
		return &cli.Command{
			Name: shell, Usage: "print the completion script for " + shell, Description: use,
			Action: func(c *cli.Context) error { return printText(c, text) },
		}
	}
	return &cli.Command{
		Name:  "completion",
		Usage: "print a shell completion script for commands, flags and node names",
		Subcommands: []*cli.Command{
			script("bash", bashCompletion, "The ha packages install this script. To install it manually for all users:\n\n"+
				"    ha completion bash > /usr/share/bash-completion/completions/ha"),
			script("zsh", zshCompletion, "The ha packages install this script. To install it manually for all users:\n\n"+
				"    ha completion zsh > /usr/local/share/zsh/site-functions/_ha"),
			script("fish", fishCompletion, "The ha packages install this script. To install it manually for one user:\n\n"+
				"    ha completion fish > ~/.config/fish/completions/ha.fish"),
			{Name: "words", Hidden: true, ArgsUsage: "[WORD...]", Action: printWords},
		},
	}
}

// printWords prints completion candidates. The arguments are the words before the cursor; the
// last may be partial. Errors are not printed, because the user is typing.
func printWords(c *cli.Context) error {
	typed := c.Args().Slice()
	if len(typed) < 2 {
		return nil
	}
	for _, w := range candidates(c.App, typed, &cluster{ctx: c.Context}) {
		fmt.Fprintf(c.App.Writer, "%s\t%s\n", w.text, firstLine(w.description))
	}
	return nil
}

func firstLine(s string) string {
	line, _, _ := strings.Cut(s, "\n")
	return strings.ReplaceAll(line, "`", "")
}
