package doctor

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"net/http"
	"os"
	"time"

	"ha/api"
	"ha/api/local"
	"ha/config"
	"ha/config/host"
	"ha/internal/coded"
	"ha/mysqlctl/process"
)

// agentCheckTimeout is how long the agent may take to check its mysqld. Each query has its own timeout.
const agentCheckTimeout = 2 * time.Minute

// NewHost returns a Host for checking this machine against the configuration c, which was read from file.
func NewHost(c *config.Config, file string) *Host {
	if p, decides := host.InitialPaths(context.Background(), c, slog.New(slog.DiscardHandler)); decides {
		c.ApplyPaths(p) // the agent will choose the same paths
	}
	return &Host{Root: "/", Config: c, File: file, Mysqld: host.StoredMysqldConfig(c), Locked: process.DataLockedBy,
		Missing: func() error { return host.MissingDisk(c) }}
}

// CheckHost runs the checks of this host that need no mysqld.
func CheckHost(ctx context.Context, c *config.Config, file string) []api.Finding {
	h := NewHost(c, file)
	err := local.Ping(ctx, c)
	h.Agent = err == nil || errors.Is(err, fs.ErrPermission) // another user's agent may be running
	return h.CheckHost(ctx, false)
}

// Run checks this host and its mysqld. A running agent performs the mysqld checks. Otherwise Run logs
// in to mysqld with the account from the option file named by login.
func Run(ctx context.Context, c *config.Config, file string, login string, fix bool) (api.Diagnosis, error) {
	for _, dir := range []string{c.DataDir, c.MySQL.DataDir} {
		if _, err := os.ReadDir(dir); errors.Is(err, fs.ErrPermission) {
			return api.Diagnosis{}, coded.Usage("the current user cannot read the data directories: %w", err).
				WithHint("run the command as the agent's user, usually root")
		}
	}
	h := NewHost(c, file)
	h.Agent = local.Ping(ctx, c) == nil
	var d api.Diagnosis
	d.Add(h.CheckHost(ctx, fix)...)
	if c.Witness {
		return d, nil
	}
	if h.Agent {
		actx, cancel := context.WithTimeout(ctx, agentCheckTimeout)
		defer cancel()
		own, err := local.Ask[api.Diagnosis](actx, c, http.MethodPost, api.PathDoctor, api.AskDoctor{Fix: fix})
		if err == nil {
			return api.Diagnosis{Findings: append(d.Findings, own.Findings...), Advice: append(d.Advice, own.Advice...), Skipped: own.Skipped}, nil
		}
		d.Skipped = append(d.Skipped, "the agent's own checks: "+err.Error()) // older agents do not support this request
	}
	if pid, _ := process.DataLockedBy(c.MySQL.DataDir); pid == 0 {
		d.Skipped = append(d.Skipped, "variables, accounts and tables: no mysqld is running on "+c.MySQL.DataDir)
		return d, nil
	}
	unreadable := h.LogInWith(login)
	found, err := h.CheckServer(ctx, fix)
	if err != nil {
		err = cmp.Or(unreadable, err)
	}
	d.Add(found...)
	if err != nil {
		d.Skipped = append(d.Skipped, "variables, accounts and tables: "+err.Error()+" (start the agent, or give a my.cnf with a valid account: --login FILE)")
	}
	return d, nil
}
