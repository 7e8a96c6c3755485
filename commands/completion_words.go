package commands

import (
	"strings"

	"github.com/urfave/cli/v2"

	"ha/api"
	"ha/backup"
	"ha/internal/coded/codes"
)

// candidate is a completion candidate with its description.
type candidate struct{ text, description string }

// These special candidates tell the completion script to let the shell complete a path itself.
var (
	files       = []candidate{{text: ":files"}}
	directories = []candidate{{text: ":directories"}}
)

// line is the part of the command line typed so far.
type line struct {
	path  string // the command and its subcommands
	flags map[string]string
	args  int  // number of arguments
	ended bool // -- was typed: no flags follow
}

// candidates returns the possible completions of the last word in typed. It derives the values
// of a flag or argument from the placeholder in its help text, such as NODE or FILE.
func candidates(app *cli.App, typed []string, live *cluster) []candidate {
	current, typed := typed[len(typed)-1], typed[1:len(typed)-1]
	if len(typed) > 0 && typed[0] == "help" {
		typed = typed[1:]
	}
	command := &cli.Command{Subcommands: app.Commands}
	live.line.path = app.Name
	for len(typed) > 0 {
		sub := command.Command(typed[0])
		if sub == nil {
			break
		}
		command = sub
		live.line.path += " " + command.Name
		typed = typed[1:]
	}
	open := live.line.read(command, typed)
	if open != nil {
		return valuesOf(open, live)
	}
	if name, _, valued := strings.Cut(current, "="); valued && strings.HasPrefix(name, "-") && !live.line.ended {
		f := flagNamed(command, name)
		if f == nil {
			return nil
		}
		var out []candidate
		for _, w := range valuesOf(f, live) {
			if !strings.HasPrefix(w.text, ":") {
				w.text = name + "=" + w.text
			}
			out = append(out, w)
		}
		return out
	}
	if strings.HasPrefix(current, "-") && !live.line.ended {
		return flagWords(command, live.line)
	}
	out, wanted := argumentWords(command, live)
	if !wanted && current == "" && !live.line.ended {
		return flagWords(command, live.line)
	}
	return out
}

// read parses the words typed after the command. If the last word is a flag that needs a value, read returns that flag.
func (l *line) read(command *cli.Command, typed []string) (open cli.Flag) {
	l.flags = make(map[string]string)
	for _, w := range typed {
		switch name, value, valued := strings.Cut(w, "="); {
		case open != nil:
			l.flags[open.Names()[0]] = w
			open = nil
		case w == "--" && !l.ended:
			l.ended = true
		case l.ended || !strings.HasPrefix(w, "-") || w == "-":
			l.args++
		default:
			f := flagNamed(command, name)
			if f == nil {
				continue
			}
			l.flags[f.Names()[0]] = value
			if !valued && takesValue(f) {
				open = f
			}
		}
	}
	return open
}

// flagWords returns, as completion candidates, the flags that have not been typed yet or may be repeated.
func flagWords(command *cli.Command, l line) []candidate {
	var out []candidate
	for _, f := range command.Flags {
		name := f.Names()[0]
		_, there := l.flags[name]
		_, repeats := f.(*cli.StringSliceFlag)
		if doc, ok := f.(cli.DocGenerationFlag); ok && (!there || repeats) {
			out = append(out, candidate{"--" + name, doc.GetUsage()})
		}
	}
	return append(out, candidate{"--help", "show help"})
}

// argumentWords returns the subcommands, or the candidates for the next argument in ArgsUsage.
// wanted reports whether an argument is expected, even if there are no candidates.
func argumentWords(command *cli.Command, live *cluster) (out []candidate, wanted bool) {
	if live.line.args == 0 {
		for _, c := range command.Subcommands {
			if !c.Hidden {
				out = append(out, candidate{c.Name, c.Usage})
			}
		}
		if len(out) > 0 {
			return out, true
		}
	}
	wants := strings.Fields(command.ArgsUsage)
	at := live.line.args
	if len(wants) > 0 && strings.Contains(wants[len(wants)-1], "...") {
		at = min(at, len(wants)-1)
	}
	if at >= len(wants) {
		return nil, false
	}
	return placeholderWords(strings.Trim(wants[at], "[]."), live), true
}

// valuesOf returns the values that a flag accepts.
func valuesOf(f cli.Flag, live *cluster) []candidate {
	doc, ok := f.(cli.DocGenerationFlag)
	if !ok {
		return nil
	}
	var out []candidate
	if _, rest, quoted := strings.Cut(doc.GetUsage(), "`"); quoted {
		placeholder, _, _ := strings.Cut(rest, "`")
		out = placeholderWords(placeholder, live)
	}
	var values []string
	if o, ok := f.(formatFlag); ok {
		values = o.formats
	}
	switch f.Names()[0] {
	case "from":
		out = append(out, candidate{backup.Best, "let ha choose"})
	case "log-level":
		values = []string{"debug", "info", "warn", "error"}
	case "engine":
		values = api.Engines()
	}
	for _, v := range values {
		out = append(out, candidate{text: v})
	}
	return out
}

// placeholderWords returns the candidates for a help placeholder such as NODE.
func placeholderWords(name string, live *cluster) []candidate {
	switch name {
	case "NODE":
		return live.nodes()
	case "NAME=VALUE":
		return live.settings()
	case "http.token|http.ca":
		return []candidate{{text: "http.token"}, {text: "http.ca"}}
	case "CODE":
		return codeWords()
	case "FILE", "PATH":
		return files
	case "DIR", "DIR/NAME":
		return directories
	}
	if !strings.Contains(name, "|") || strings.ToLower(name) != name {
		return nil
	}
	var out []candidate
	for w := range strings.SplitSeq(name, "|") {
		out = append(out, candidate{text: w})
	}
	return out
}

func codeWords() []candidate {
	var out []candidate
	for _, g := range codes.Groups {
		for _, c := range g.Codes {
			out = append(out, candidate{c.Word, c.Means})
		}
	}
	return out
}
