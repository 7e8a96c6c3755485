package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"github.com/urfave/cli/v2"

	"ha/config"
	"ha/internal/coded"
	"ha/internal/wire"
)

// Main runs the process's command line and returns the exit code.
func Main() int {
	config.HideCredentials()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	// Restore default signal handling, so that a second signal kills the process at once.
	context.AfterFunc(ctx, stop)
	return run(ctx, os.Args, os.Stdout, os.Stderr)
}

// run executes a command line and returns the exit code. Results go to stdout, progress
// and errors to stderr.
func run(ctx context.Context, argv []string, stdout, stderr io.Writer) int {
	stdout, stderr = &screen{to: stdout}, &screen{to: stderr}
	app := newApp(stdout, stderr)
	arranged, err := reorderArgs(app, argv)
	if err == nil {
		err = app.RunContext(ctx, arranged)
	}
	code := exitCode(ctx, err)
	printError(stderr, err, code)
	return code
}

func newApp(stdout, stderr io.Writer) *cli.App {
	app := &cli.App{
		Name:  "ha",
		Usage: "keeps MySQL highly available",
		Description: "One binary is both the agent that runs next to each mysqld (ha agent) and the client\n" +
			"for operators and scripts. Exit codes: 0 done, 1 failed, 2 usage or configuration,\n" +
			"3 refused, 4 no quorum, 5 timed out, 6 unreachable, 7 degraded, 8 no primary, 9 busy.",
		Version:                   version,
		HideHelpCommand:           true,
		DisableSliceFlagSeparator: true,
		Writer:                    stdout,
		ErrWriter:                 stderr,
		// Keep urfave/cli from calling os.Exit: main exits with the code that run returns.
		ExitErrHandler: func(*cli.Context, error) {},
		OnUsageError:   usageError,
		Commands: []*cli.Command{
			setupCommand(), agentCommand(), routerCommand(), statusCommand(), switchoverCommand(), takeoverCommand(),
			cutoverCommand(), uninstallCommand(), failoverCommand(), pauseCommand(), resumeCommand(), doctorCommand(),
			rebuildCommand(), removeCommand(), verifyCommand(), mysqldCommand(), maintenanceCommand(), configCommand(), eventsCommand(), explainCommand(),
			drillCommand(), connectCommand(), recoverCommand(), backupCommand(), withTableFlags(restoreCommand()), undoCommand(), binlogCommand(),
			stepDownCommand(), keygenCommand(), secretCommand(),
			sandboxCommand(), completionCommand(), manCommand(), removableCommand(), kubernetesCommand(), versionCommand(),
		},
	}
	app.CustomAppHelpTemplate = helpTemplate(app)
	prepare(app.Commands)
	requireLinux(app.Commands, runtime.GOOS)
	return app
}

// prepare sets up usage errors for all commands, and wraps each action so that it first checks the number of
// arguments and the output format.
func prepare(commands []*cli.Command) {
	for _, c := range commands {
		c.OnUsageError = usageError
		c.HideHelpCommand = true
		if action := c.Action; action != nil {
			c.Action = func(c *cli.Context) error {
				if err := cmp.Or(checkArguments(c), checkFormat(c)); err != nil {
					return err
				}
				return action(c)
			}
		}
		prepare(c.Subcommands)
	}
}

// linuxOnly lists the commands that need Linux, because they run or manage an agent, router or mysqld on this host.
var linuxOnly = []string{"agent",
	"doctor", "kubernetes", "recover", "removable", "restore", "router", "sandbox", "setup", "step-down", "takeover", "undo", "uninstall"}

// requireLinux makes the linuxOnly commands and their subcommands refuse to run if goos is another
// operating system. Their help still works.
func requireLinux(commands []*cli.Command, goos string) {
	var refuse func(*cli.Command)
	refuse = func(command *cli.Command) {
		command.Action = func(c *cli.Context) error {
			return coded.Errorf(coded.ExitRefused, "%s needs Linux, but this system is %s", c.Command.HelpName, goos).
				WithHint("Run it on a Linux host. Client commands such as `ha status` work here.")
		}
		for _, sub := range command.Subcommands {
			refuse(sub)
		}
	}
	for _, c := range commands {
		if goos != "linux" && slices.Contains(linuxOnly, c.Name) {
			refuse(c)
		}
	}
}

func usageError(c *cli.Context, err error, _ bool) error {
	return coded.Usage("%s: %w", c.Command.HelpName, err).WithHint("See `%s --help`.", c.Command.HelpName)
}

func exitCode(ctx context.Context, err error) int {
	var own interface{ ExitCode() int }
	switch {
	case err == nil:
		return coded.ExitOK
	case ctx.Err() != nil: // treat any error after Ctrl-C as caused by the interrupt
		return coded.ExitInterrupted
	case errors.As(err, &own):
		return own.ExitCode()
	case errors.Is(err, wire.ErrWrongSecret):
		return coded.ExitRefused
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		return coded.ExitTimeout
	case errors.Is(err, context.Canceled):
		return coded.ExitInterrupted
	}
	return coded.ExitFailed
}

// healthCode is an error that only sets the exit code, for a command that ran correctly but
// found a problem, such as a degraded cluster. No error message is printed.
type healthCode int

func (c healthCode) Error() string { return fmt.Sprintf("exit code %d", int(c)) }
func (c healthCode) ExitCode() int { return int(c) }

// printError prints an error and its hint.
func printError(w io.Writer, err error, code int) {
	var health healthCode
	if err == nil || errors.As(err, &health) {
		return
	}
	if code == coded.ExitInterrupted {
		fmt.Fprintln(w, "ha: interrupted")
	}
	var e *coded.Error
	if !errors.As(err, &e) {
		if code != coded.ExitInterrupted {
			fmt.Fprintln(w, withProgram(err.Error()))
		}
		return
	}
	word := ""
	if e.Code != "" {
		word = " [" + e.Code + "]"
	}
	if code != coded.ExitInterrupted || !errors.Is(err, context.Canceled) {
		fmt.Fprintln(w, withProgram(err.Error())+word)
	}
	if e.Hint != "" {
		fmt.Fprintf(w, "    %s\n", strings.ReplaceAll(e.Hint, "\n", "\n    "))
	}
}

// withProgram prefixes a message with the program's name, unless it already has that prefix.
func withProgram(msg string) string {
	if strings.HasPrefix(msg, "ha: ") || strings.HasPrefix(msg, "ha ") {
		return msg
	}
	return "ha: " + msg
}

// reportedError returns the error for a failure that an agent reported in the fields of its reply.
func reportedError(exit int, code, text, hint string) error {
	return &coded.Error{Exit: exit, Code: code, Msg: text, Hint: hint}
}
