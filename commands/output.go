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

	"ha/coded"
	"ha/config"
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

func output(c *cli.Context, formats ...string) (string, error) {
	format := c.String("output")
	if slices.Contains(formats, format) {
		return format, nil
	}
	e := coded.Usage("%s: unknown format %q", c.Command.HelpName, format)
	if near := config.Nearest(format, formats); near != "" {
		return "", e.WithHint("Did you mean -o %s?", near)
	}
	return "", e.WithHint("Formats: %s.", strings.Join(formats, ", "))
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
	if !strings.ContainsFunc(text, dangerous) {
		return text
	}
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
