// This file checks cluster-wide options, and applies them to the running server.

package mysqlctl

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"ha/mysqlctl/conn"
	"ha/mysqlctl/datadir"
	"ha/mysqlctl/option"
)

// SharedArgs returns the cluster-wide options as arguments, sorted by name.
func (c Config) SharedArgs() (args []string) {
	if c.Shared == nil {
		return nil
	}
	for _, o := range slices.Sorted(maps.Values(c.Shared())) {
		args = append(args, string(o))
	}
	return args
}

// variableOf returns the system variable that an option sets.
func variableOf(name string) string {
	if name == "default_time_zone" {
		return "time_zone"
	}
	return name
}

// CheckShared is like ValidateConfig, with other cluster-wide options. Each must have the full name of a variable of
// the running server, which rules out abbreviations and actions such as --initialize.
func (s *StartOptions) CheckShared(ctx context.Context, shared option.Set) error {
	for _, name := range slices.Sorted(maps.Keys(shared)) {
		known, err := s.conn.flavor().HasVariable(ctx, s.conn.read, variableOf(name))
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
	return trial.ValidateConfig(ctx)
}

// CheckMemory refuses a buffer that is larger than this host's memory. mysqld would accept it, and be killed.
func CheckMemory(options option.Set) error {
	var kilobytes float64
	text, _ := os.ReadFile("/proc/meminfo")
	_, _ = fmt.Sscanf(string(text), "MemTotal: %f", &kilobytes) // stays 0 if it is unknown
	for _, name := range []string{"innodb_buffer_pool_size", "innodb_log_buffer_size", "key_buffer_size", "query_cache_size", "aria_pagecache_buffer_size"} {
		number, _ := asNumber(options.Text(name))
		if n, _ := strconv.ParseFloat(number, 64); kilobytes > 0 && n > kilobytes*1024 {
			return fmt.Errorf("%w: %s=%s exceeds the host's memory of %.0f MiB", ErrInvalidConfig, name, options.Text(name), kilobytes/1024)
		}
	}
	return nil
}

// Persisted returns the value that SET PERSIST has given an option's variable. It overrides all options.
func (s *StartOptions) Persisted(name string) (value string, found bool) {
	text, _ := os.ReadFile(filepath.Join(s.cfg.DataDir, datadir.PersistedFile))
	persisted, _ := datadir.ParsePersisted(text)
	return datadir.PersistedValue(persisted, variableOf(name))
}

// ApplyOption gives a variable of the running server the value that the next start would give it.
func (s *Server) ApplyOption(ctx context.Context, name string) error {
	if _, found := s.Options.Persisted(name); found {
		return nil
	}
	if deferredReasons[name] != "" {
		return ErrStaticVariable
	}
	own, _, err := configuredArgs(ctx, s.cfg)
	if err != nil {
		return err
	}
	value := "DEFAULT"
	if next := option.Parse(append(own, s.Options.startArgs(s.Connections.flavor(), "", ownSettings{})...)); next.Has(name) {
		value = next.Value(name)
	}
	_, err = s.Monitor.SetVariable(ctx, Variable{variableOf(name), value})
	if n, notNumber := strconv.ParseInt(value, 10, 64); conn.IsServerError(err) && notNumber == nil { // a switch takes 1, but not '1'
		_, err = s.Monitor.SetVariable(ctx, Variable{variableOf(name), n})
	}
	return err
}
