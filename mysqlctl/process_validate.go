package mysqlctl

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"ha/mysqlctl/datadir"
	"ha/mysqlctl/external"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/option"
	"ha/mysqlctl/process"
)

// ErrInvalidConfig means that mysqld would not start with its present options.
var ErrInvalidConfig = errors.New("mysqld rejects its configuration")

var unknownOption = regexp.MustCompile(`unknown (?:variable|option) '(?:--)?([^=']+)`)

// ValidateConfig has the installed mysqld check the options of the next start, without starting a server.
// The server must be running: validation loads neither components nor installed plugins, so only the
// running server can distinguish their options from misspelt ones.
func (s *StartOptions) ValidateConfig(ctx context.Context) error {
	fl, err := s.installed(ctx)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrInvalidConfig, err)
	}
	userOpts, err := configured(ctx, s.cfg)
	if err == nil {
		err = refuseUnmanageable(fl, userOpts)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrInvalidConfig, err)
	}
	validate := fl.ValidationOptions()
	if validate == nil {
		return nil
	}
	w, err := s.files.settings(userOpts)
	if err != nil {
		return err
	}
	args := s.startArgs(fl, os.DevNull, w)
	var piped []string
	for range len(userOpts) + 1 { // mysqld stops at the first unknown option
		out, err := mysqldCommand(ctx, s.cfg.Mysqld, slices.Concat(args, validate), piped).CombinedOutput()
		badValue := bytes.Contains(out, []byte("Error while setting value")) // for a plugin's option, MariaDB still exits with 0
		if err == nil && !badValue || ctx.Err() != nil {
			return ctx.Err()
		}
		invalid := fmt.Errorf("%w: %s", ErrInvalidConfig, process.LastErrors(bytes.NewReader(out)))
		m := unknownOption.FindSubmatch(out)
		if m == nil || badValue {
			return invalid
		}
		name := option.Name(string(m[1]))
		known, err := s.isExtensionOption(ctx, name)
		if err != nil {
			return err
		}
		if !known {
			return invalid
		}
		if args[0] != pipedDefaults { // the option may be in my.cnf
			if piped, err = printDefaults(ctx, s.cfg.Mysqld, args[0]); err != nil {
				return err
			}
			args[0] = pipedDefaults
		}
		args, piped = withoutOption(args, name), withoutOption(piped, name)
	}
	return errors.New("cannot validate the configuration: mysqld still fails after the plugin options that it rejected were left out")
}

// refuseUnmanageable returns an error for options with which mysqld would start, but ha could not keep its promises.
func refuseUnmanageable(fl flavor.Flavor, userOpts option.Set) error {
	if on, named := userOpts["encrypt_binlog"]; named && datadir.SameValue(on.Value(), "ON") && !fl.Has(flavor.KeepsRelayLog) {
		return errors.New("encrypt_binlog is not supported, because ha must read MariaDB's relay logs to keep acknowledged rows; " +
			"remove it from the configuration, and put the logs on an encrypted disk instead")
	}
	if fl.Has(flavor.GaleraBuiltIn) {
		return refuseGalera(userOpts)
	}
	return nil
}

// isExtensionOption reports whether an option belongs to a component or an installed plugin of the
// running server.
func (s *StartOptions) isExtensionOption(ctx context.Context, name string) (bool, error) {
	isVariable, err := s.conn.flavor().HasVariable(ctx, s.conn.read, name)
	if err != nil {
		return false, err
	}
	known := isVariable && strings.Contains(name, ".") // the variables of components have a dot
	plugins, err := s.conn.textRows(ctx, "SELECT LOWER(PLUGIN_NAME), PLUGIN_STATUS FROM information_schema.PLUGINS WHERE PLUGIN_LIBRARY IS NOT NULL")
	for _, v := range plugins {
		plugin, status := v[0], v[1]
		// A disabled plugin accepts its options but registers no variables.
		known = known || name == plugin || strings.HasPrefix(name, plugin+"_") && (isVariable || status != "ACTIVE")
	}
	return known, err
}

func withoutOption(args []string, name string) []string {
	return slices.DeleteFunc(args, func(arg string) bool { return option.Name(arg) == name || arg == maskedOption })
}

// ErrGalera means that a server that ha is to manage has Galera replication turned on.
var ErrGalera = errors.New("ha cannot manage a node of a Galera cluster, because the other nodes would write to it while it is read-only")

// refuseGalera returns ErrGalera if the configured options turn Galera replication on. MariaDB needs wsrep_on for
// that, and Percona XtraDB Cluster only a provider.
func refuseGalera(userOpts option.Set) error {
	on, named := userOpts["wsrep_on"]
	if !external.IsGaleraProvider(userOpts.Text("wsrep_provider")) || named && !datadir.SameValue(on.Value(), "ON") {
		return nil
	}
	return fmt.Errorf("%w; remove wsrep_provider from the configuration", ErrGalera)
}
