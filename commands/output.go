package commands

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
	"golang.org/x/sys/unix"

	"ha/config"
	"ha/internal/coded"
	"ha/internal/platform"
)

// formatFlag is the --output flag, together with its valid values for shell completion.
type formatFlag struct {
	*cli.StringFlag
	formats []string
}

// outputFlag returns the -o flag. The first format is the default.
func outputFlag(formats ...string) cli.Flag {
	return formatFlag{formats: formats, StringFlag: &cli.StringFlag{
		Name: "output", Aliases: []string{"o"}, Value: formats[0],
		Usage: "output `FORMAT`: " + strings.Join(formats, ", "),
	}}
}

// checkFormat returns a usage error if -o names a format that the command does not have.
func checkFormat(c *cli.Context) error {
	flag, ok := flagNamed(c.Command, "output").(formatFlag)
	format := c.String("output")
	if !ok || slices.Contains(flag.formats, format) {
		return nil
	}
	e := coded.Usage("%s: unknown format %q", c.Command.HelpName, format)
	if near := config.Nearest(format, flag.formats); near != "" {
		return e.WithHint("Did you mean -o %s?", near)
	}
	return e.WithHint("Formats: %s.", strings.Join(flag.formats, ", "))
}

func wantsJSON(c *cli.Context) bool { return c.String("output") == "json" }

// printResult prints a command's result: doc as JSON if -o json was given, and otherwise text.
func printResult(c *cli.Context, doc any, text string) error {
	if wantsJSON(c) {
		return printJSON(c.App.Writer, doc)
	}
	return printText(c, text)
}

func printText(c *cli.Context, text string) error {
	_, err := io.WriteString(c.App.Writer, text)
	return err
}

// numbered formats the steps of a plan, one per line.
func numbered(steps []string) string {
	var b strings.Builder
	for i, step := range steps {
		fmt.Fprintf(&b, "%2d. %s\n", i+1, step)
	}
	return b.String()
}

// printJSON writes v as indented JSON. Control characters in strings are written as JSON escapes,
// so they cannot affect a terminal and still decode to the original text.
func printJSON(w io.Writer, v any) error { return printIndented(w, v, "  ") }

func printIndented(w io.Writer, v any, indent string) error {
	var text bytes.Buffer
	enc := json.NewEncoder(&text)
	enc.SetIndent("", indent)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(v); err != nil {
		return err
	}
	_, err := io.WriteString(raw(w), escapeJSON(text.String()))
	return err
}

func escapeJSON(text string) string {
	var b strings.Builder
	for _, r := range text {
		if dangerous(r) { // such a character can occur only inside a JSON string, where \u is valid
			fmt.Fprintf(&b, `\u%04x`, r)
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}

// isTerminal reports whether w is a terminal.
func isTerminal(w io.Writer) bool {
	f, ok := raw(w).(*os.File)
	if !ok {
		return false
	}
	_, err := unix.IoctlGetTermios(int(f.Fd()), platform.GetTermios)
	return err == nil
}

// colourful reports whether output to w should be coloured (https://no-color.org).
func colourful(w io.Writer) bool {
	return os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb" && isTerminal(w)
}
