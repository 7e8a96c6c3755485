// This file checks cluster-wide options, and applies them to the running server.

package mysqlctl

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/go-sql-driver/mysql"

	"ha/internal/memory"
	"ha/mysqlctl/conn"
	"ha/mysqlctl/datadir"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/option"
	"ha/mysqlctl/process"
	"ha/mysqlctl/variable"
)

// SharedArgs returns the cluster-wide options as arguments, sorted by name.
func (c Config) SharedArgs() (args []string) {
	if c.Shared == nil {
		return nil
	}
	for _, o := range slices.Sorted(maps.Values(c.Shared())) {
		if variable.MayBeMissing(o.Name()) {
			o = o.Loose()
		}
		args = append(args, string(o))
	}
	return args
}

// variableOf returns the variable of the running server that an option sets, or "" if the option has none.
func (s *Connections) variableOf(ctx context.Context, name string) (string, error) {
	names := variable.SetBy(name)
	for len(names) > 1 {
		known, err := s.flavor().HasVariable(ctx, s.read, names[0])
		if known || err != nil {
			return names[0], err
		}
		names = names[1:]
	}
	return strings.Join(names, ""), nil
}

// hasOption reports whether an option has a variable on the running server, or is known to have none on any.
func (s *Connections) hasOption(ctx context.Context, name string) (bool, error) {
	name, err := s.variableOf(ctx, name)
	if name == "" || err != nil {
		return err == nil, err
	}
	return s.flavor().HasVariable(ctx, s.read, name)
}

// CheckShared is like ValidateConfig, with other cluster-wide options. Each must have the full name of a variable of
// the running server, which rules out abbreviations and actions such as --initialize.
func (s *StartOptions) CheckShared(ctx context.Context, shared option.Set) error {
	for _, name := range slices.Sorted(maps.Keys(shared)) {
		known, err := s.conn.hasOption(ctx, name)
		if err != nil {
			return err
		}
		if !known {
			return fmt.Errorf("%w: it has no system variable %s", ErrInvalidConfig, name)
		}
	}
	if err := CheckMemory(shared); err != nil {
		return err
	}
	trial := *s
	trial.cfg.Shared = func() option.Set { return shared }
	if err := trial.ValidateConfig(ctx); err != nil {
		return err
	}
	return trial.checkCollation(ctx)
}

// checkCollation refuses a collation of another character set, with which mysqld would not start.
func (s *StartOptions) checkCollation(ctx context.Context) error {
	own, _, err := configuredArgs(ctx, s.cfg)
	next := option.Parse(own)
	charset, collation := strings.ToLower(next.Text("character_set_server")), strings.ToLower(next.Text("collation_server"))
	if err != nil || !plainVariableName.MatchString(charset) || !plainVariableName.MatchString(collation) {
		return err
	}
	err = s.conn.readOne(ctx, []any{new(string)}, "SELECT CONVERT('' USING `"+charset+"`) COLLATE `"+collation+"`")
	if flavor.Is(err, flavor.WrongValue) {
		return fmt.Errorf("%w: %w (set character_set_server and collation_server together)", ErrInvalidConfig, err)
	}
	return err
}

// CheckText refuses a text that a session of the running server rejects, such as an unknown engine.
func (s *StartOptions) CheckText(ctx context.Context, o option.Option) error {
	value := o.Value()
	name, err := s.conn.variableOf(ctx, o.Name())
	if _, isNumber := asNumber(value); isNumber || name == "" || err != nil {
		return err
	}
	if VariableName(name) != name || slices.Contains([]string{"true", "false"}, strings.ToLower(value)) { // SET takes these only without quotes
		return nil
	}
	pool, err := s.conn.connected()
	if err != nil {
		return err
	}
	session, err := pool.Open(ctx)
	if err != nil {
		return err
	}
	defer session.Close()
	_, err = session.Conn.ExecContext(ctx, "SET SESSION "+name+" = ?", value)
	switch {
	case flavor.Is(err, flavor.WrongValue) && name == "time_zone":
		return fmt.Errorf("%w: %s: %w (a named zone needs the time zone tables: load them on the primary)", ErrInvalidConfig, o.Name(), err)
	case flavor.Is(err, flavor.WrongValue):
		return fmt.Errorf("%w: %s: %w", ErrInvalidConfig, o.Name(), err)
	case conn.IsServerError(err): // a session cannot set this variable
		return nil
	}
	return err
}

// CheckValue refuses a value that mysqld would replace: a number below the minimum or with a wrong unit, or an
// unknown word for a switch. It also refuses a buffer that leaves no memory for backups.
func (s *StartOptions) CheckValue(ctx context.Context, name, value string) error {
	if err := checkMemory(name, value, memory.TemporaryServer); err != nil {
		return err
	}
	var minimum, current sql.NullString
	if err := s.conn.readOne(ctx, []any{&minimum, &current}, s.conn.flavor().MinimumQuery(), name); err != nil && !errors.Is(err, sql.ErrNoRows) {
		return err
	}
	if current.String == "ON" || current.String == "OFF" {
		return s.checkSwitch(ctx, name, value)
	}
	if err := checkUnit(name, value, current.String); err != nil {
		return err
	}
	number, isNumber := asNumber(value)
	if !isNumber {
		return nil
	}
	n, _ := strconv.ParseFloat(number, 64)
	now, _ := strconv.ParseFloat(current.String, 64)
	// A minimum above the current value is not real: it can be a negative number that is shown as unsigned.
	if least, err := strconv.ParseFloat(minimum.String, 64); err == nil && n < least && least <= now {
		return fmt.Errorf("%w: %s=%s is below the minimum of %s (a size is in bytes unless it ends in K, M or G)",
			ErrInvalidConfig, name, number, minimum.String)
	}
	return nil
}

var (
	integerPattern = regexp.MustCompile(`^-?[0-9]+$`)
	unitPattern    = regexp.MustCompile(`(?i)^[-+]?[0-9]+([KMGTPE])i?B?(.*)$`)
	durationName   = regexp.MustCompile(`_(timeout|time|seconds)$`)
)

// checkUnit refuses 500ms, 8e9 and the like for a variable whose current value is an integer. mysqld takes the first
// letter for the unit of a size, and ignores the rest.
func checkUnit(name, value, current string) error {
	m := unitPattern.FindStringSubmatch(strings.TrimSpace(value))
	if m == nil || !integerPattern.MatchString(current) || m[2] == "" && !durationName.MatchString(name) {
		return nil
	}
	return fmt.Errorf("%w: in %s=%s, %q would be read as the size unit %siB (write a plain number)", ErrInvalidConfig, name, value, m[1], strings.ToUpper(m[1]))
}

// switchValues are the values that a boolean option takes. mysqld reads any other, even "yes", as OFF.
var switchValues = map[string]bool{"on": true, "true": true, "1": true, "off": false, "false": false, "0": false}

func (s *StartOptions) checkSwitch(ctx context.Context, name, value string) error {
	if _, valid := switchValues[strings.ToLower(value)]; valid || VariableName(name) != name {
		return nil
	}
	var current string // a word if the variable has more values than ON and OFF
	if err := s.conn.readOne(ctx, []any{&current}, "SELECT @@global."+name); err != nil || current != "0" && current != "1" {
		return err
	}
	return fmt.Errorf("%w: %s=%s would be read as OFF (write ON or OFF)", ErrInvalidConfig, name, value)
}

// buffers are the variables whose whole size mysqld uses sooner or later.
var buffers = []string{"innodb_buffer_pool_size", "innodb_log_buffer_size", "key_buffer_size", "query_cache_size", "aria_pagecache_buffer_size"}

// CheckMemory refuses a buffer that is larger than the memory that mysqld may use. It would accept that, and be killed.
func CheckMemory(options option.Set) error {
	for _, name := range buffers {
		if err := checkMemory(name, options.Text(name), 0); err != nil {
			return err
		}
	}
	return nil
}

func checkMemory(name, value string, spare int64) error {
	number, isNumber := asNumber(value)
	if !isNumber || !slices.Contains(buffers, name) {
		return nil
	}
	wanted, _ := strconv.ParseFloat(number, 64)
	switch total := memory.Read("/").Total; {
	case total == 0:
	case wanted > float64(total):
		return fmt.Errorf("%w: %s=%s exceeds the host's memory of %d MiB", ErrInvalidConfig, name, value, total>>20)
	case wanted > float64(max(total-spare, total/4)):
		return fmt.Errorf("%w: %s=%s leaves less than %d MiB of the host's %d MiB for the second mysqld of a backup",
			ErrInvalidConfig, name, value, spare>>20, total>>20)
	}
	return nil
}

// Persisted returns the value that SET PERSIST has given an option's variable. It overrides all options.
func (s *StartOptions) Persisted(name string) (value string, found bool) {
	text, _ := os.ReadFile(filepath.Join(s.cfg.DataDir, datadir.PersistedFile))
	persisted, _ := datadir.ParsePersisted(text)
	if names := variable.SetBy(name); len(names) > 0 {
		return datadir.PersistedValue(persisted, names[0]) // the others are MariaDB's, which persists nothing
	}
	return "", false
}

// ApplyOption gives a variable of the running server the value that the next start would give it.
func (s *Server) ApplyOption(ctx context.Context, name string) error {
	if _, found := s.Options.Persisted(name); found {
		return nil
	}
	if variable.DeferredReason(name) != "" || variable.KeptByApplier(name) || len(variable.SetBy(name)) == 0 {
		return ErrStaticVariable
	}
	own, _, err := configuredArgs(ctx, s.cfg)
	if err != nil {
		return err
	}
	next := option.Parse(append(own, s.Options.startArgs(s.Connections.flavor(), "", ownSettings{})...))
	names := []string{name}
	if pair := []string{"character_set_server", "collation_server"}; slices.Contains(pair, name) { // setting one changes the other
		names = pair
	}
	for i, name := range names {
		value, persisted := s.Options.Persisted(name)
		switch {
		case persisted:
		case next.Has(name):
			value = next.Value(name)
		case i > 0:
			continue // the character set has brought its default collation
		default:
			value = "DEFAULT"
		}
		if err := s.setOption(ctx, name, value); err != nil {
			return err
		}
		if value == "DEFAULT" && s.hasValueFromStart(ctx, name) {
			return ErrStaticVariable
		}
	}
	return nil
}

// hasValueFromStart reports whether a variable has the value that mysqld's command line gave it. For some variables, such
// as the time zone, that is what DEFAULT means until the next start.
func (s *Server) hasValueFromStart(ctx context.Context, name string) bool {
	args, _ := process.CommandLine(s.Process.PID()) // empty if mysqld has exited
	started := option.Parse(args)
	if !started.Has(name) {
		return false
	}
	now, err := s.RunningValue(ctx, started[name])
	return err != nil || SameOptionValue(now, started.Text(name))
}

// RunningValue returns the value of an option's variable. If that is known to match the option, or if the agent
// changes it with the server's role, it returns the option's own text.
func (s *Server) RunningValue(ctx context.Context, o option.Option) (string, error) {
	name, err := s.Connections.variableOf(ctx, o.Name())
	if name == "" || err != nil {
		return o.Text(), err
	}
	value, err := s.Monitor.ReadVariable(ctx, name)
	if number, isNumber := asNumber(o.Text()); isNumber && number == value || variable.DeferredReason(o.Name()) != "" {
		return o.Text(), err
	}
	return value, err
}

func (s *Server) setOption(ctx context.Context, name, value string) error {
	name, err := s.Connections.variableOf(ctx, name)
	if err != nil {
		return err
	}
	_, err = s.Monitor.SetVariable(ctx, Variable{name, value})
	if n, notNumber := strconv.ParseInt(value, 10, 64); conn.IsServerError(err) && notNumber == nil { // a switch takes 1, but not '1'
		_, err = s.Monitor.SetVariable(ctx, Variable{name, n})
	} else if on, isSwitch := switchValues[strings.ToLower(value)]; conn.IsServerError(err) && isSwitch { // nor 'true'
		_, err = s.Monitor.SetVariable(ctx, Variable{name, on})
	}
	return err
}

// SetInherited repeats the SET GLOBAL statements of a server from before its takeover, and returns those that fail.
// Clients that have connected meanwhile would keep the former values, so they are disconnected.
func (s *Server) SetInherited(ctx context.Context, in Inheritance) (failed []string, err error) {
	changed := false
	for _, i := range in.Options {
		value := option.Option(i.Option).Text()
		if !i.Dynamic {
			continue
		}
		if now, err := s.Monitor.ReadVariable(ctx, i.Name()); err == nil && SameOptionValue(now, value) {
			continue
		}
		changed = true
		if s.setOption(ctx, i.Name(), value) != nil {
			failed = append(failed, i.Name()+"="+value)
		}
	}
	if changed {
		err = s.Primary.KillClients(ctx)
	}
	return failed, err
}

// TryNewSessions does what a new agent and a new replica do first, because open sessions keep their former values.
func (s *Server) TryNewSessions(ctx context.Context) error {
	fresh, err := Inspect(ctx, s.cfg)
	if err != nil {
		return err
	}
	defer fresh.Connections.Close()
	if _, err := fresh.Monitor.Status(ctx); err != nil {
		return err
	}
	connector, err := mysql.NewConnector(conn.NewConfig("unix", s.cfg.Socket, s.cfg.Account.User, s.cfg.Account.Password))
	if err != nil {
		return err
	}
	plain := sql.OpenDB(connector)
	defer plain.Close()
	return plain.QueryRowContext(ctx, "SHOW VARIABLES LIKE 'SERVER_ID'").Scan(new(string), new(string))
}
