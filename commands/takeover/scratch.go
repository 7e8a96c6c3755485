// This file finds out whether the agent can run mysqld on this host, before the old server is stopped.

package takeover

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"

	"ha/config/host"
	"ha/internal/apparmor"
	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/temporary"
	"ha/xtra"
)

// scratchOptions keep the scratch server small.
var scratchOptions = []string{"--loose-innodb-redo-log-capacity=8M", "--loose-innodb-log-file-size=8M", "--innodb-buffer-pool-size=32M"}

// missingRules returns the server's AppArmor profile with the rules that it lacks, or nil.
func (t *Takeover) missingRules() (*apparmor.Profile, string) {
	p := apparmor.Confining(t.cfg.MySQL.Mysqld)
	if p == nil {
		return nil, ""
	}
	if rules := host.StoredMysqldConfig(t.cfg).DeniedRules(p, true); rules != "" {
		return p, rules
	}
	return nil, ""
}

// scratchSteps returns the lines of the plan for tryScratchServer.
func (t *Takeover) scratchSteps() (steps []string) {
	if p, rules := t.missingRules(); p != nil {
		steps = append(steps, "the server's AppArmor profile is extended for ha's copies and sockets: `"+rules+"` is added to "+p.Local())
	}
	return append(steps, "an empty scratch mysqld is started and removed, to try the program, its user and its confinement")
}

// tryScratchServer creates and starts an empty server beside the data, as rebuilds and backups do later. It leaves out
// the options, which may need plugins that only the real data have. validateStart has checked those.
func (t *Takeover) tryScratchServer(ctx context.Context) error {
	if p, rules := t.missingRules(); p != nil {
		if err := p.Extend(ctx, rules); err != nil {
			return coded.Refused(coded.CodeAppArmor, "AppArmor denies mysqld the files that ha needs: %w", err).
				WithHint("mysqld was not stopped: %s", p.Advice(rules))
		}
	}
	host.UseMyCnfUser(ctx, t.cfg, slog.New(slog.DiscardHandler)) // the agent logs its warnings
	if err := host.PrepareDirs(t.cfg); err != nil {
		return coded.Failed("prepare directories for mysqld's socket: %w", err).WithHint("mysqld was not stopped")
	}
	live := host.StoredMysqldConfig(t.cfg)
	dir := xtra.Place{DataDir: live.DataDir}.WorkDir(".check")
	run := mysqlctl.Config{Mysqld: live.Mysqld, DataDir: live.DataDir, Socket: live.Socket, PidFile: live.PidFile, User: live.User, ServerID: 1,
		Options: scratchOptions, Account: mysqlctl.Account{User: host.AgentAccount, Password: host.RandomHex(16)}}
	s := temporary.New(run, dir, dir+".log", ".check", nil)
	remove := func() error { return errors.Join(os.RemoveAll(dir), os.RemoveAll(dir+".log")) }
	err := errors.Join(temporary.Discard(ctx, s, false, io.NopCloser(nil)), remove()) // after an interrupted run
	if err == nil {
		err = s.Initialize(ctx)
	}
	if err == nil {
		err = s.Start(ctx)
	}
	if err = errors.Join(err, temporary.Stop(s, true), remove()); err != nil {
		return coded.Refused(coded.CodeNotReady, "the agent could not run mysqld on this host: %w", err).
			WithHint("mysqld was not stopped: correct the cause, and run the command again")
	}
	return nil
}
