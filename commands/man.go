package commands

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/urfave/cli/v2"

	"ha/internal/coded"
)

// manCommand returns the hidden command that writes the man pages for ha's distribution packages.
// The pages are generated from the commands' help texts, as is docs/reference/commands.md.
func manCommand() *cli.Command {
	return &cli.Command{
		Name: "man", Hidden: true, Usage: "write the manual pages into DIR", ArgsUsage: "DIR",
		Action: func(c *cli.Context) error {
			for name, text := range manPages(c.App) {
				if err := os.WriteFile(filepath.Join(c.Args().First(), name), []byte(text), 0o644); err != nil {
					return coded.Failed("write a manual page: %w", err)
				}
			}
			return nil
		},
	}
}

// manPages returns the pages for the program and each command, keyed by file name.
func manPages(app *cli.App) map[string]string {
	pages := make(map[string]string)
	main := manHead(app, app.Name, app.Usage) +
		".SH SYNOPSIS\n.B ha\n.I COMMAND\n[\\fIFLAGS\\fR]\n" +
		".SH DESCRIPTION\n" + roffText(app.Description) + ".SH COMMANDS\n"
	also := []string{".BR ha.toml (5)"}
	for _, c := range app.Commands {
		if c.Hidden || c.Action == nil && len(c.Subcommands) == 0 {
			continue
		}
		page := app.Name + "-" + c.Name
		pages[page+".1"] = manHead(app, page, c.Usage) + manCommandText(app.Name, c) + ".SH SEE ALSO\n.BR ha (1),\n.BR ha.toml (5)\n"
		main += fmt.Sprintf(".TP\n.BR %s (1)\n%s", roff(page), roffText(c.Usage))
		also = append(also, fmt.Sprintf(".BR %s (1)", roff(page)))
	}
	pages["ha.1"] = main + manFiles + ".SH SEE ALSO\n" + strings.Join(also, ",\n") + "\n"
	return pages
}

const manFiles = `.SH ENVIRONMENT
.TP
.B HA_CONFIG
the configuration file, as with \-\-config
.SH FILES
.TP
.I /etc/ha/ha.toml
the agent's configuration; commands find the cluster in it too
.TP
.I /var/lib/ha
the agent's own data
.TP
.I /usr/share/doc/ha
the manual; start with docs/README.md
`

func manHead(app *cli.App, name, usage string) string {
	return fmt.Sprintf(".TH %s 1 \"\" \"ha %s\" \"ha\"\n.SH NAME\n%s \\- %s", strings.ToUpper(roff(name)), roff(app.Version), roff(name), roffText(usage))
}

// manCommandText describes a command, then its subcommands.
func manCommandText(prefix string, c *cli.Command) string {
	var b strings.Builder
	var synopsis func(name string, c *cli.Command)
	synopsis = func(name string, c *cli.Command) {
		if c.Action != nil && !c.Hidden {
			fmt.Fprintf(&b, ".B %s\n", roff(name))
			if len(c.Flags) > 0 {
				b.WriteString("[\\fIFLAGS\\fR]\n")
			}
			if c.ArgsUsage != "" {
				fmt.Fprintf(&b, ".I %s\n", roff(c.ArgsUsage))
			}
			b.WriteString(".br\n")
		}
		for _, s := range c.Subcommands {
			synopsis(name+" "+s.Name, s)
		}
	}
	b.WriteString(".SH SYNOPSIS\n")
	synopsis(prefix+" "+c.Name, c)
	if c.Description != "" {
		b.WriteString(".SH DESCRIPTION\n" + roffText(c.Description))
	}
	if len(c.Flags) > 0 {
		b.WriteString(".SH FLAGS\n" + manFlags(c.Flags))
	}
	for _, s := range c.Subcommands {
		if s.Hidden {
			continue
		}
		fmt.Fprintf(&b, ".SH \"%s\"\n%s", roff(strings.ToUpper(s.Name)), roffText(upperFirst(s.Usage)+"."))
		if s.Description != "" {
			b.WriteString(".PP\n" + roffText(s.Description))
		}
		b.WriteString(manFlags(s.Flags))
	}
	return b.String()
}

func manFlags(flags []cli.Flag) string {
	var b strings.Builder
	for _, f := range flags {
		names, value, usage := describeFlag(f)
		for i, n := range names {
			names[i] = `\fB` + roff(n) + `\fR`
			if value != "" {
				names[i] += ` \fI` + roff(value) + `\fR`
			}
		}
		if len(names) > 0 {
			fmt.Fprintf(&b, ".TP\n%s\n%s", strings.Join(names, ", "), roffText(usage))
		}
	}
	return b.String()
}

// describeFlag returns a flag's names with dashes, its value placeholder and its description.
func describeFlag(f cli.Flag) (names []string, value, usage string) {
	doc, ok := f.(cli.DocGenerationFlag)
	if !ok {
		return nil, "", ""
	}
	usage = doc.GetUsage()
	if before, rest, found := strings.Cut(usage, "`"); found {
		word, after, _ := strings.Cut(rest, "`")
		value, usage = word, before+word+after
	} else if doc.TakesValue() {
		value = "VALUE"
	}
	for _, n := range f.Names() {
		dash := "--"
		if len(n) == 1 {
			dash = "-"
		}
		names = append(names, dash+n)
	}
	if d := doc.GetDefaultText(); d != "" && doc.TakesValue() && d != `""` {
		usage += " (default: " + strings.Trim(d, `"`) + ")"
	}
	return names, value, usage
}

func upperFirst(s string) string { return strings.ToUpper(s[:1]) + s[1:] }

var (
	roffEscapes = strings.NewReplacer(`\`, `\e`, `-`, `\-`, "docs/", "/usr/share/doc/ha/docs/")
	quotedWords = regexp.MustCompile("`([^`]*)`")
)

func roff(s string) string { return roffEscapes.Replace(s) }

// roffText converts help text to roff. Indented lines stay verbatim; `ha status` becomes bold.
func roffText(s string) string {
	var b strings.Builder
	code := false
	for line := range strings.SplitSeq(s, "\n") {
		if indented := strings.HasPrefix(line, "    "); indented != code && line != "" {
			code = indented
			b.WriteString(map[bool]string{true: ".PP\n.nf\n", false: ".fi\n"}[code])
		}
		switch {
		case line == "":
			b.WriteString(".PP\n")
			continue
		case strings.HasPrefix(line, "Exit codes: ") && b.Len() > 0:
			b.WriteString(".PP\n")
		case strings.HasPrefix(line, ".") || strings.HasPrefix(line, "'"):
			b.WriteString(`\&`)
		}
		b.WriteString(quotedWords.ReplaceAllString(roff(line), `\fB$1\fR`) + "\n")
	}
	if code {
		b.WriteString(".fi\n")
	}
	return b.String()
}
