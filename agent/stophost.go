package agent

import (
	"context"
	"errors"
	"net/http"

	"ha/agent/node/lease"
	"ha/api"
	"ha/coded"
	"ha/config"
	"ha/mysqlctl"
)

// stopForShutdown shuts mysqld down cleanly because its host is stopping. It stays down until the agent
// starts again. A primary that another member could succeed has to step down first.
func (a *Agent) stopForShutdown(ctx context.Context, _ struct{}) (struct{}, error) {
	p := a.node.Load()
	if p == nil {
		return struct{}{}, errors.New("the agent is starting")
	}
	n, ok := (*p).(stopsMysqld)
	if s := a.fsm.State(); !ok || len(s.DataMembers()) > 1 && (*p).Reigns() {
		return struct{}{}, errors.New("mysqld may be serving as the primary")
	}
	a.log.Info("stopping mysqld for a shutdown of this host")
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanEnd)
	defer cancel()
	return struct{}{}, n.StopForShutdown(ctx)
}

// StopSoleMysqld shuts down the mysqld of a cluster that has no other one, and reports whether it did.
// There is nobody to step down for, and [StepDown] would kill it.
func StopSoleMysqld(ctx context.Context, cfg config.Config) bool {
	actx, cancel := context.WithTimeout(ctx, askBound)
	defer cancel()
	self, err := askLocal[api.Self](actx, &cfg, http.MethodGet, api.PathSelf, nil)
	return err == nil && !cfg.Witness && len(self.State.DataMembers()) == 1 && askStop(ctx, &cfg) == nil
}

// StopMysqld shuts this host's mysqld down after [StepDown], while disks and network are still there.
// If the agent does not do it, a mysqld that is not a primary gets SIGTERM.
func StopMysqld(ctx context.Context, cfg config.Config) error {
	ctx, cancel := context.WithTimeout(ctx, cleanEnd+answerBound)
	defer cancel()
	agentErr := pingLocal(ctx, &cfg)
	if agentErr == nil {
		if agentErr = askStop(ctx, &cfg); agentErr == nil {
			return nil
		}
	}
	md := withoutLogin(cfg.MySQL)
	if found, _ := md.Adopt(ctx); !found { // it cannot log in, and need not
		return nil
	}
	if role, err := storedRole(cfg.DataDir); err != nil || role == lease.RolePrimary {
		return coded.Failed("mysqld is not stopped, as it may be the primary: %w", errors.Join(agentErr, err))
	}
	if err := md.Terminate(ctx); err != nil {
		return coded.Failed("the agent did not stop mysqld (%w), and neither could this: %w", agentErr, err)
	}
	return nil
}

func askStop(ctx context.Context, cfg *config.Config) error {
	ctx, cancel := context.WithTimeout(ctx, cleanEnd+answerBound)
	defer cancel()
	_, err := askLocal[struct{}](ctx, cfg, http.MethodPost, api.PathStopForShutdown, struct{}{})
	return err
}

// withoutLogin is this host's mysqld for a command that has no password: it can be found and signalled.
func withoutLogin(m config.MySQL) *mysqlctl.Server {
	return mysqlctl.New(mysqlctl.Config{Mysqld: m.Mysqld, DataDir: m.DataDir, Socket: m.Socket, PidFile: m.PidFile, LogFile: m.LogFile,
		Host: m.Host, Port: m.Port, Account: mysqlctl.Account{User: agentAccount}}, nil)
}
