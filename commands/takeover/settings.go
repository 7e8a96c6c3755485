package takeover

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"ha/config"
	"ha/config/host"
	"ha/internal/coded"
	"ha/mysqlctl"
)

// checkSettings finds the settings that the running mysqld has but its configuration files lack.
// It returns an error if a restart by the agent would lose any of them.
func (t *Takeover) checkSettings(ctx context.Context, s *mysqlctl.Server, discard []string) error {
	env, _ := os.ReadFile(fmt.Sprintf("/proc/%d/environ", t.pid)) // readable only by the process's owner
	in, err := s.Options.Inheritance(ctx, t.before.Args, strings.Split(string(env), "\x00"), discard)
	if errors.Is(err, mysqlctl.ErrGalera) {
		return coded.Refused(coded.CodeOtherManager, "%w", err).
			WithHint("nothing has changed: take over an ordinary replica of this node and cut over to it; " +
				"then restart this server without wsrep_provider (docs/start/migrate.md)")
	}
	if err != nil {
		return coded.Failed("read the settings of mysqld: %w", err).WithHint("see mysql.defaults_file in the agent's configuration, and --login")
	}
	if len(in.Lost) > 0 {
		return coded.Refused(coded.CodeSettingsLost, "a restart by the agent would lose: %s", coded.List(in.Lost)).
			WithHint("nothing has changed: correct the listed settings and try again, or accept the loss: ha takeover --discard %s", in.Lost[0].Name)
	}
	if in.BindAddress == t.cfg.MySQL.Host {
		in.BindAddress = ""
	}
	if m, now := t.cfg.MySQL, s.Config().Socket; now != m.Socket && now != m.SocketLink {
		in.Changes = append(in.Changes, "mysqld's socket moves from "+now+" to "+m.Socket+" (mysql.socket)")
	}
	t.inherited = in
	return validateStart(ctx, host.Inherit(t.cfg, s.Config(), in))
}

// validateStart returns an error if mysqld rejects the options that the agent would start it with.
func validateStart(ctx context.Context, run mysqlctl.Config) error {
	s, err := mysqlctl.Inspect(ctx, run)
	if err == nil {
		defer s.Connections.Close()
		err = s.Options.ValidateConfig(ctx)
	}
	switch {
	case errors.Is(err, mysqlctl.ErrInvalidConfig):
		return coded.Refused(coded.CodeNotReady, "mysqld would not start again: %w", err).
			WithHint("nothing has changed: correct my.cnf or mysql.options; to leave out an option of the running server: --discard NAME")
	case err != nil:
		return coded.Failed("validate the options of mysqld: %w", err)
	}
	return nil
}

// keptSteps returns the lines of the takeover plan that list which mysqld settings are kept or changed.
func (t *Takeover) keptSteps() []string {
	var kept []string
	if t.inherited.BindAddress != "" && t.cfg.MySQL.BindAddress == "" {
		kept = append(kept, "bind_address="+t.inherited.BindAddress)
	}
	for _, i := range t.inherited.Options {
		if _, shared := t.inherited.Shared[config.OptionPrefix+i.Name()]; !shared {
			kept = append(kept, strings.TrimPrefix(strings.TrimPrefix(i.Option, "--"), "loose-"))
		}
	}
	if len(kept) == 0 {
		return t.inherited.Changes
	}
	return append([]string{"these settings are kept for this node only, in " + filepath.Join(t.cfg.DataDir, host.InheritedFile) + ": " +
		strings.Join(kept, ", ")}, t.inherited.Changes...)
}

// startAsBefore returns the command that starts mysqld as before the takeover. unset lists the
// variables that had been set with SET GLOBAL and that the operator must set again.
func (b before) startAsBefore(in mysqlctl.Inheritance) (command string, unset []string) {
	args := b.Args
	for _, i := range in.Options {
		switch _, value, _ := strings.Cut(i.Option, "="); {
		case !i.Dynamic:
		case b.Unit == "" && i.IsOption():
			args = append(args, i.Option)
		default:
			unset = append(unset, i.Name()+"="+value)
		}
	}
	var words []string
	for _, arg := range args {
		if !shellWord.MatchString(arg) {
			arg = "'" + strings.ReplaceAll(arg, "'", `'\''`) + "'"
		}
		words = append(words, arg)
	}
	return strings.Join(words, " "), unset
}

var shellWord = regexp.MustCompile(`^[\w./=:,+@%-]+$`)
