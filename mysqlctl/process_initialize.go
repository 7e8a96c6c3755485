package mysqlctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"ha/mysqlctl/option"

	"ha/internal/fsutil"
	"ha/mysqlctl/process"
)

// ErrStatementRejected means that Initialize failed because of a statement, such as one in Config.BootstrapFile.
var ErrStatementRejected = errors.New("the server rejected a statement")

// initStatementsFile holds the statements for an initialization script. It is in the data directory, which
// no other server shares.
const initStatementsFile = ".ha_initializing.sql"

// initCommand returns the command that fills an empty data directory. Call cleanUp after it has run.
func (s *StartOptions) initCommand(ctx context.Context) (cmd *exec.Cmd, cleanUp func(), err error) {
	fl, err := s.installed(ctx)
	if err != nil {
		return nil, nil, err
	}
	init := fl.Initializer()
	if init.Program == "" {
		args, piped := s.userInitArgs()
		args = slices.Concat(args, init.Options, []string{
			withoutZone,
			"--init-file=" + cmp.Or(s.cfg.BootstrapFile, "/dev/null"), // the init_file of my.cnf runs at the first start
			"--log-error=" + s.cfg.LogFile,                            // my.cnf may name an error log that cannot be written yet
		})
		return mysqldCommand(ctx, s.cfg.Mysqld, args, piped), func() {}, nil
	}
	program, err := FindProgram(s.cfg.Mysqld, init.Program)
	if err != nil {
		return nil, nil, err
	}
	statements := []byte(init.Statements)
	if s.cfg.BootstrapFile != "" {
		text, err := os.ReadFile(s.cfg.BootstrapFile)
		if err != nil {
			return nil, nil, err
		}
		statements = append(statements, text...)
	}
	file := filepath.Join(s.cfg.DataDir, initStatementsFile)
	_, inherited := s.userOptions()
	args := slices.Concat(s.firstArgs(), s.cfg.Options, inheritedArgs(inherited), init.Options, []string{
		withoutZone, init.StatementsOption + "=" + file, "--tmpdir=" + s.cfg.DataDir, "--log-error=" + s.cfg.LogFile,
	})
	for _, arg := range args {
		if len(strings.Fields(arg)) > 1 { // the script would split a path, and change the owner of its first part
			return nil, nil, fmt.Errorf("%s cannot handle the white space in the value of %s: choose a value without any", init.Program, option.Name(arg))
		}
	}
	if err := fsutil.ReplaceDurably(file, statements, 0o600); err != nil {
		return nil, nil, err
	}
	return exec.CommandContext(ctx, program, args...), func() { _ = os.Remove(file) }, nil
}

// initFailure explains why initCommand failed, from its output and from the error log after the offset logEnd.
func (s *StartOptions) initFailure(ctx context.Context, output string, logEnd int64) error {
	cause := process.LastErrors(strings.NewReader(output))
	if fl, err := s.installed(ctx); err == nil && fl.Initializer().Program != "" {
		for _, advice := range fl.Initializer().Advice {
			output, _, _ = strings.Cut(output, advice)
		}
		cause = strings.Join(strings.Fields(output), " ")
	}
	if fileSize(s.cfg.LogFile) != logEnd {
		cause = strings.TrimSpace(cause + " " + process.LastErrorsSince(s.cfg.LogFile, logEnd))
	}
	if process.StatementFailed(cause) {
		return fmt.Errorf("%w: %s", ErrStatementRejected, cause)
	}
	return errors.New(cause)
}

// RootBySocket returns statements for Config.BootstrapFile, after which only osUser can log in as root.
func RootBySocket(ctx context.Context, mysqld, osUser string) (string, error) {
	fl, err := New(Config{Mysqld: mysqld}, nil).Options.installed(ctx)
	if err != nil {
		return "", err
	}
	return fl.RootBySocket(osUser)
}

// FindProgram returns the path of a program that is installed with the server mysqld.
func FindProgram(mysqld, name string) (string, error) {
	if path, err := exec.LookPath(mysqld); err == nil {
		mysqld = path
	}
	dir := filepath.Dir(mysqld) // often sbin
	for _, path := range []string{filepath.Join(dir, name), filepath.Join(dir, "../bin", name), filepath.Join(dir, "../scripts", name), name} {
		if found, err := exec.LookPath(path); err == nil {
			return found, nil
		}
	}
	if target, err := filepath.EvalSymlinks(mysqld); err == nil && target != mysqld {
		return FindProgram(target, name)
	}
	return "", fmt.Errorf("%s is neither next to %s nor on PATH: install the server's complete package", name, mysqld)
}
