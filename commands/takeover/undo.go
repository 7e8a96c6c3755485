// This file runs mysqld again as before the takeover.

package takeover

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ha/api/local"
	"ha/api/locate"
	"ha/config"
	"ha/config/host"
	"ha/health/doctor"
	"ha/internal/coded"
	"ha/internal/statefile"
	"ha/mysqlctl"
	"ha/mysqlctl/datadir"
	"ha/mysqlctl/option"
	"ha/raftnode"
)

// Undo stops the mysqld that an agent started and runs it as before the takeover. A dry run only returns
// what would be done.
func Undo(ctx context.Context, c *config.Config, login string, dryRun bool) (next string, err error) {
	b, err := readBefore(c)
	if err != nil {
		return "", coded.Refused(coded.CodeNotReady, "there is no record of how mysqld was run before: %w", err).
			WithHint("--back only undoes an earlier `ha takeover` on this host; start mysqld by hand, as you did before")
	}
	return b.undo(ctx, c, login, dryRun)
}

func (b before) undo(ctx context.Context, c *config.Config, login string, dryRun bool) (next string, err error) {
	if local.Ping(ctx, c) == nil {
		return "", coded.Refused(coded.CodeNotReady, "the agent is running and would restart mysqld").WithHint("stop it first: systemctl disable --now ha")
	}
	if b.Source == nil {
		if err := refuseSecondPrimary(ctx, c); err != nil {
			return "", err
		}
	}
	h := doctor.NewHost(c, "")
	pid, _, ours := h.ExistingMysqld()
	if _, hasRun := host.ClusterOfData(c.MySQL.DataDir); pid == 0 && b.Source != nil && !b.Back && hasRun {
		return "", coded.Refused(coded.CodeNotReady, "mysqld is not running, so its original replication source cannot be restored").
			WithHint("start the agent, wait until mysqld runs, stop the agent, and run this again")
	}
	in, err := host.ReadInheritance(c)
	if err != nil {
		return "", coded.Failed("read %s: %w", host.InheritedFile, err).WithHint("repair or remove it")
	}
	if b.ReadOnly != "" {
		in.Options = slices.Insert(in.Options, 0, mysqlctl.Inherited{Option: string(option.New(b.ReadOnly, "ON")), Dynamic: true})
	}
	command, unset := b.startAsBefore(in)
	note := notSetAgain(unset)
	if dryRun && b.Unit != "" {
		note = ""
	}
	if dryRun {
		return "mysqld would be shut down, and then started as before the takeover, with: " + cmp.Or(b.Unit, command) + note, nil
	}
	if pid != 0 && ours {
		if err := replicateAsBefore(ctx, h, b.Source, login); err != nil {
			return "", err
		}
		b.Back = true
		if err := b.write(c); err != nil {
			return "", err
		}
		if err := StopProcess(ctx, pid); err != nil {
			return "", err
		}
	}
	if pid == 0 || ours {
		if err := releaseRelayLog(ctx, c); err != nil {
			return "", err
		}
	}
	if err := datadir.RestorePersisted(c.MySQL.DataDir); err != nil {
		return "", coded.Failed("restore the persisted variables: %w", err)
	}
	if b.Unfinished { // an agent must not go on with it
		b.Unfinished = false
		if err := b.write(c); err != nil {
			return "", err
		}
	}
	if b.Unit == "" && pid != 0 && !ours {
		return "mysqld runs as before", nil
	}
	if b.Unit == "" {
		return "start mysqld as before: " + command + note, nil
	}
	if err := b.switchUnits(ctx, "enable"); err != nil {
		return "", err
	}
	if pid, _, _ := h.ExistingMysqld(); pid == 0 {
		return "", coded.Failed("%s has not started mysqld", b.Unit).
			WithHint("run `systemctl disable ha`, which may block it, and try again; see also: systemctl status %s", b.Unit)
	}
	if len(unset) > 0 {
		unset, err = setAgain(ctx, h, login, in, unset)
	}
	note = notSetAgain(unset)
	if b.ReadOnly != "" && slices.ContainsFunc(unset, func(v string) bool { return strings.Contains(v, b.ReadOnly) }) {
		return "", coded.Failed("mysqld runs under the systemd unit %s, but accepts writes, which it did not before%s", b.Unit, note).
			WithHint("run SET GLOBAL %s=ON now, and add that option to my.cnf", b.ReadOnly)
	}
	if err != nil {
		note += "\nreconnect the clients, which may have connected before the variables were set again: " + err.Error()
	}
	return "mysqld runs as before, under the systemd unit " + b.Unit + note, nil
}

// setAgain sets the variables that the old server had from SET GLOBAL, and returns those that are still unset.
func setAgain(ctx context.Context, h *doctor.Host, login string, in mysqlctl.Inheritance, unset []string) ([]string, error) {
	if err := h.LogInWith(login); err != nil {
		return unset, err
	}
	s, err := mysqlctl.Inspect(ctx, h.Mysqld)
	if err != nil {
		return unset, err
	}
	defer s.Connections.Close()
	return s.SetInherited(ctx, in)
}

func notSetAgain(variables []string) string {
	if len(variables) == 0 {
		return ""
	}
	return "\nthese variables were set with SET GLOBAL, and have to be set again: " + strings.Join(variables, ", ")
}

// rollBack is called after a failure. It starts the old server again, unless mysqld serves under the agent or another
// host may have become the primary. It returns the failure, with what has become of the server.
func (t *Takeover) rollBack(ctx context.Context, agent Agent, failure error, progress func(string)) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*shutdownTimeout)
	defer cancel()
	cause := coded.From(failure)
	pid, _, ours := doctor.NewHost(t.cfg, "").ExistingMysqld()
	peers, _, _ := statefile.ReadJSON[[]string](statefile.Peers.In(t.cfg.DataDir))
	replicates, hasPeers := t.Begin != BeginFound && pid != 0 && ours, t.Begin == BeginFound && len(peers) > 1
	if replicates || hasPeers {
		return cause.WithHint("start the agent to continue the takeover. `ha status` shows what the agent is waiting for")
	}
	progress("going back to the old server")
	err := agent.Stop(ctx)
	if err == nil && t.signalled && pid == t.pid { // it is still shutting down
		err = StopProcess(ctx, pid)
	}
	if isFormerPrimary := t.Begin == BeginJoin && t.before.Source == nil; err == nil && isFormerPrimary {
		err = requireReadOnly(ctx, t.cfg, "the cluster has its own primary")
	}
	next := ""
	if err == nil {
		next, err = t.before.undo(ctx, t.cfg, t.login, false)
	}
	if err != nil {
		return cause.WithHint("the old server does NOT run as before: %v. Correct the cause and run the command again, or: ha takeover --back", err)
	}
	if err := t.forgetCluster(); err != nil {
		next += "; " + err.Error()
	}
	return cause.WithHint("%s. Correct the cause, and run the command again", next)
}

// forgetCluster removes the state of a new cluster that has never had the data, so that the next attempt starts afresh.
func (t *Takeover) forgetCluster() error {
	if _, named := host.ClusterOfData(t.cfg.MySQL.DataDir); named || t.Begin == BeginJoin {
		return nil
	}
	var paths []string
	for _, name := range raftnode.Files() {
		paths = append(paths, filepath.Join(t.cfg.DataDir, name))
	}
	for _, file := range []statefile.File{statefile.Token, statefile.Settings, statefile.ClusterOptions, statefile.Peers} {
		paths = append(paths, file.In(t.cfg.DataDir).String())
	}
	for _, path := range append(paths, statefile.RaftMark.In(t.cfg.MySQL.DataDir).String()) {
		if err := os.RemoveAll(path); err != nil {
			return err
		}
	}
	return nil
}

// releaseRelayLog lets the stopped mysqld replicate with the relay log that its own configuration names.
func releaseRelayLog(ctx context.Context, c *config.Config) error {
	if err := mysqlctl.New(host.StoredMysqldConfig(c), nil).ReleaseRelayLog(ctx); err != nil {
		return coded.Failed("remove the agent's relay log: %w", err).WithHint("mysqld is stopped: remove the cause, and run this again")
	}
	return nil
}

// refuseSecondPrimary returns an error if undoing the takeover would start this mysqld writable while other
// agents of its cluster are still running, because two servers would then accept writes.
func refuseSecondPrimary(ctx context.Context, c *config.Config) error {
	name, err := runningPeer(ctx, c)
	if name == "" || err != nil {
		return err
	}
	return requireReadOnly(ctx, c, "the cluster is still running ("+name+" answers)")
}

// requireReadOnly returns an error unless mysqld is read-only when it is started as before.
func requireReadOnly(ctx context.Context, c *config.Config, why string) error {
	run, closed := host.StoredMysqldConfig(c), false
	variable, err := mysqlctl.ReadOnlyVariable(ctx, run)
	if err == nil {
		closed, err = mysqlctl.StartsReadOnly(ctx, run, variable)
	}
	if err != nil {
		return coded.Failed("check whether mysqld would be read-only: %w", err)
	}
	if !closed {
		return coded.Refused(coded.CodeClusterLives, "%s, and this mysqld would take writes as a second primary", why).
			WithHint("add %s=ON to [mysqld] in its my.cnf and run this again, or stop the other agents first", variable)
	}
	return nil
}

// runningPeer returns the name of another agent in this host's cluster that answers, or "".
func runningPeer(ctx context.Context, c *config.Config) (string, error) {
	var peers []string
	text, err := os.ReadFile(filepath.Join(c.DataDir, locate.PeersFile))
	switch {
	case errors.Is(err, os.ErrNotExist) && len(c.Join) == 0:
		return "", nil // this host has no cluster
	case errors.Is(err, os.ErrNotExist):
		peers, err = c.Join, nil
	case err == nil:
		err = json.Unmarshal(text, &peers)
	}
	if err != nil {
		return "", coded.Failed("check whether the cluster is running: %w", err)
	}
	answers, err := pingAll(ctx, c, peers)
	if len(answers) == 0 {
		return "", err
	}
	return answers[0].Name, nil
}

// replicateAsBefore points a replica at its original source.
func replicateAsBefore(ctx context.Context, h *doctor.Host, src *mysqlctl.Source, login string) error {
	if src == nil {
		return nil
	}
	if err := h.LogInWith(login); err != nil {
		return err
	}
	s, err := mysqlctl.Inspect(ctx, h.Mysqld)
	if err != nil {
		return coded.Failed("log in to mysqld: %w", err).WithHint("use --login FILE, with a [client] account that has all privileges")
	}
	defer s.Connections.Close()
	if err := s.Replica.Rejoin(ctx, *src); err != nil {
		return coded.Failed("restore replication from %s:%d: %w", src.Host, src.Port, err)
	}
	return nil
}
