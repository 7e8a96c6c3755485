// Package shutdown prepares mysqld for a shutdown of its host. It asks the agent to do so, and acts on mysqld directly
// if the agent does not answer. It implements `ha step-down`, whose request agent/restart/stepdown.go serves. The
// agent also uses [KillPrimary] when its node is excluded from the cluster.
package shutdown

import (
	"context"
	"errors"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"ha/agent/node/lease"
	"ha/agent/node/supervisor"
	"ha/api"
	"ha/api/local"
	"ha/config"
	"ha/config/host"
	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/raftnode"
)

const (
	// KillTimeout is how long to wait for a killed mysqld to exit. Freeing a large server's memory takes time.
	KillTimeout = 12 * time.Second
	// CleanStopTimeout limits a clean shutdown of mysqld, which flushes dirty pages.
	CleanStopTimeout = 5 * time.Minute
)

// ErrNotStopped means that a container's agent exits although mysqld is still running.
var ErrNotStopped = errors.New("mysqld was not stopped, and ends with its container")

// StepDown asks the agent to prepare this host for a shutdown. If the agent fails or does not answer,
// StepDown kills a primary's mysqld itself, so that no client is told that an unreplicated commit succeeded.
func StepDown(ctx context.Context, cfg config.Config, timeout time.Duration) (api.StepDownReply, error) {
	id, err := os.ReadFile(filepath.Join(cfg.DataDir, raftnode.IDFile))
	if err != nil {
		return api.StepDownReply{}, coded.Failed("no agent has run on this host: %w", err).WithHint("give the agent's own configuration with --config")
	}
	actx, cancel := context.WithTimeout(ctx, timeout+KillTimeout+local.ReplyMargin)
	defer cancel()
	r, agentErr := local.AskSocket[api.StepDownReply](actx,
		local.Socket(cfg.RuntimeDir, strings.TrimSpace(string(id))), http.MethodPost, api.PathStepDown, api.StepDown{Timeout: timeout})
	if agentErr == nil {
		return r, nil
	}
	r, err = KillPrimary(context.WithoutCancel(ctx), cfg)
	if err != nil {
		return r, coded.Failed("the agent did not step down (%w), and this command could not kill mysqld: %w", agentErr, err)
	}
	if r.Done == api.StepDownKilled {
		r.Why = "the agent did not step down: " + agentErr.Error()
	}
	return r, nil
}

// storedRole returns the role that the coordinator last assigned to this node, as saved in data_dir.
func storedRole(dataDir string) (lease.Role, error) {
	if _, err := os.Stat(filepath.Join(dataDir, lease.TokenFile)); errors.Is(err, fs.ErrNotExist) {
		return lease.RoleNone, nil
	}
	tokens, err := lease.OpenTokens(dataDir)
	if err != nil {
		return lease.RoleNone, err
	}
	role := tokens.Now().Role
	return role, tokens.Close()
}

// KillPrimary kills mysqld if the coordinator last made this node the primary. It needs neither the agent nor a
// password.
func KillPrimary(ctx context.Context, cfg config.Config) (api.StepDownReply, error) {
	if cfg.Witness {
		return api.StepDownReply{Done: api.StepDownNothing}, nil
	}
	if role, err := storedRole(cfg.DataDir); err != nil || role != lease.RolePrimary {
		return api.StepDownReply{Done: api.StepDownNothing}, err
	}
	md := withoutLogin(cfg.MySQL)
	ctx, cancel := context.WithTimeout(ctx, KillTimeout)
	defer cancel()
	found, _ := md.Adopt(ctx) // the login fails, but only the process is needed
	if !found {
		return api.StepDownReply{Done: api.StepDownNothing}, nil
	}
	return api.StepDownReply{Done: api.StepDownKilled}, supervisor.KillWithoutAgent(ctx,
		md, md.Process.PID(), cfg.DataDir, errors.New("its host is stopping, and the agent does not answer"))
}

// StopWithCluster stops mysqld if no server of the cluster remains, and returns why none does, or "" if it did nothing.
// This avoids [StepDown], which kills a primary that has no replica to switch over to.
func StopWithCluster(ctx context.Context, cfg config.Config, timeout time.Duration) (why string) {
	actx, cancel := context.WithTimeout(ctx, local.AskTimeout)
	defer cancel()
	self, err := local.Ask[api.Self](actx, &cfg, http.MethodGet, api.PathSelf, nil)
	if err != nil {
		return ""
	}
	if len(self.State.DataMembers()) == 1 {
		if askStop(ctx, &cfg) != nil {
			return ""
		}
		return "no other node has a mysqld"
	}
	ctx, cancel = context.WithTimeout(ctx, CleanStopTimeout+local.ReplyMargin)
	defer cancel()
	if stopped, err := local.Ask[bool](ctx, &cfg, http.MethodPost, api.PathStopTogether, api.StepDown{Timeout: timeout}); err != nil || !stopped {
		return ""
	}
	return "all hosts are shutting down"
}

// StopMysqld shuts this host's mysqld down after [StepDown], while the disks and the network are still available.
// If the agent fails to stop mysqld, StopMysqld sends it SIGTERM, unless it may be the primary.
func StopMysqld(ctx context.Context, cfg config.Config) error {
	ctx, cancel := context.WithTimeout(ctx, CleanStopTimeout+local.ReplyMargin)
	defer cancel()
	agentErr := local.Ping(ctx, &cfg)
	if agentErr == nil {
		if agentErr = askStop(ctx, &cfg); agentErr == nil {
			return nil
		}
	}
	md := withoutLogin(cfg.MySQL)
	if found, _ := md.Adopt(ctx); !found { // the login fails, but only the process is needed
		return nil
	}
	if role, err := storedRole(cfg.DataDir); err != nil || role == lease.RolePrimary {
		return coded.Failed("mysqld was not stopped because it may be the primary: %w", errors.Join(agentErr, err))
	}
	if err := md.Terminate(ctx); err != nil {
		return coded.Failed("the agent did not stop mysqld (%w), and neither could this command: %w", agentErr, err)
	}
	return nil
}

func askStop(ctx context.Context, cfg *config.Config) error {
	ctx, cancel := context.WithTimeout(ctx, CleanStopTimeout+local.ReplyMargin)
	defer cancel()
	_, err := local.Ask[struct{}](ctx, cfg, http.MethodPost, api.PathStopForShutdown, struct{}{})
	return err
}

// withoutLogin returns a handle for this host's mysqld that cannot log in, but can find and signal the process.
func withoutLogin(m config.MySQL) *mysqlctl.Server {
	return mysqlctl.New(mysqlctl.Config{Mysqld: m.Mysqld, DataDir: m.DataDir, Socket: m.Socket, PidFile: m.PidFile, LogFile: m.LogFile,
		Host: m.Host, Port: m.Port, Account: mysqlctl.Account{User: host.AgentAccount}}, nil)
}
