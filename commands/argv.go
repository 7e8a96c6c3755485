package commands

import (
	"errors"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"ha/config"
	"ha/internal/coded"
)

// reorderArgs moves flags before arguments, because urfave/cli treats everything after the first
// argument as an argument. For an unknown command or flag, the error suggests the closest match.
func reorderArgs(app *cli.App, argv []string) ([]string, error) {
	if len(argv) == 0 {
		return nil, errors.New("no program name")
	}
	out, rest := []string{argv[0]}, argv[1:]
	path, commands := []string{app.Name}, app.Commands
	var command *cli.Command
	for len(commands) > 0 {
		// A command that has both an action and subcommands runs its action if no subcommand follows.
		if command != nil && command.Action != nil && (len(rest) == 0 || strings.HasPrefix(rest[0], "-") && !isHelp(rest[0])) {
			break
		}
		if len(rest) == 0 {
			return nil, coded.Usage("%s: a command is missing", strings.Join(path, " ")).
				WithHint("Commands: %s. See `%s --help`.", strings.Join(names(commands), ", "), strings.Join(path, " "))
		}
		word := rest[0]
		if isHelp(word) || len(path) == 1 && (word == "--version" || word == "-v") {
			return append(out, word), nil
		}
		if word == "help" {
			// `ha help status` is `ha status --help`.
			return reorderArgs(app, append(append(out, rest[1:]...), "--help"))
		}
		if strings.HasPrefix(word, "-") {
			return nil, coded.Usage("%s: the flag %s must come after the command", strings.Join(path, " "), word).
				WithHint("Put the command first: %s COMMAND %s ...", strings.Join(path, " "), word)
		}
		i := slices.IndexFunc(commands, func(c *cli.Command) bool { return c.HasName(word) })
		if i < 0 {
			e := coded.Usage("%s: unknown command %q", strings.Join(path, " "), word)
			if near := config.Nearest(word, names(commands)); near != "" {
				return nil, e.WithHint("Did you mean %s %s?", strings.Join(path, " "), near)
			}
			return nil, e.WithHint("Commands: %s.", strings.Join(names(commands), ", "))
		}
		command = commands[i]
		out, rest, path = append(out, word), rest[1:], append(path, word)
		commands = command.Subcommands
	}
	flags, args, err := split(command, strings.Join(path, " "), rest)
	if err != nil {
		return nil, err
	}
	out = append(out, flags...)
	if len(args) > 0 {
		out = append(append(out, "--"), args...)
	}
	return out, nil
}

// split separates the words after a command into flags (with their values) and arguments.
func split(command *cli.Command, path string, rest []string) (flags, args []string, err error) {
	for len(rest) > 0 {
		word := rest[0]
		rest = rest[1:]
		if word == "--" {
			return flags, append(args, rest...), nil
		}
		if !strings.HasPrefix(word, "-") || word == "-" {
			args = append(args, word)
			continue
		}
		flags = append(flags, word)
		if isHelp(word) {
			continue
		}
		name, _, valued := strings.Cut(strings.TrimLeft(word, "-"), "=")
		flag := flagNamed(command, name)
		if flag == nil {
			return nil, nil, unknownFlag(command, path, name)
		}
		if valued || !takesValue(flag) {
			continue
		}
		if len(rest) == 0 {
			return nil, nil, coded.Usage("%s: --%s needs a value", path, name).
				WithHint("See `%s --help`.", path)
		}
		flags = append(flags, rest[0])
		rest = rest[1:]
	}
	return flags, args, nil
}

func unknownFlag(command *cli.Command, path, name string) error {
	var known []string
	for _, f := range command.Flags {
		for _, n := range f.Names() {
			if len(n) > 1 {
				known = append(known, n)
			}
		}
	}
	e := coded.Usage("%s: unknown flag --%s", path, name)
	if near := config.Nearest(name, known); near != "" {
		return e.WithHint("Did you mean --%s?", near)
	}
	if strings.HasPrefix(command.ArgsUsage, "[-- ") {
		return e.WithHint("Put arguments for the started program after --: %s -- -%s ...", path, name)
	}
	return e.WithHint("`%s --help` lists its flags.", path)
}

func isHelp(word string) bool { return word == "--help" || word == "-h" || word == "-help" }

func names(commands []*cli.Command) []string {
	var out []string
	for _, c := range commands {
		if !c.Hidden {
			out = append(out, c.Name)
		}
	}
	return out
}

func flagNamed(command *cli.Command, name string) cli.Flag {
	name = strings.TrimLeft(name, "-")
	for _, f := range command.Flags {
		if slices.Contains(f.Names(), name) {
			return f
		}
	}
	return nil
}

func takesValue(f cli.Flag) bool {
	_, isBool := f.(*cli.BoolFlag)
	return !isBool
}

// checkArguments returns a usage error unless the arguments match the command's ArgsUsage. In ArgsUsage,
// brackets make all arguments optional, and "..." allows the last one to be repeated.
func checkArguments(c *cli.Context) error {
	name, usage := c.Command.HelpName, c.Command.ArgsUsage
	want := strings.Fields(strings.Trim(usage, "[]"))
	line := strings.Join(slices.Concat([]string{name}, want, []string{"[flags]"}), " ")
	switch {
	case c.NArg() > len(want) && !strings.Contains(usage, "..."):
		return coded.Usage("%s: unexpected argument %q", name, c.Args().Get(len(want))).WithHint("Usage: %s", line)
	case c.NArg() < len(want) && !strings.HasPrefix(usage, "["):
		return coded.Usage("%s: %s is missing", name, want[c.NArg()]).WithHint("Usage: %s", line)
	}
	return nil
}
