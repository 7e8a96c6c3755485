package agent

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ha/api"
	"ha/coded"
	"ha/config"
	"ha/doctor"
	"ha/mysqlctl"
	"ha/raftnode"
)

// doctorBound is what an agent may need to look at its mysqld: each question to that has a
// bound of its own.
const doctorBound = 2 * time.Minute

// mysqldHere is how this host's mysqld is run, for commands that look at it without its agent.
func mysqldHere(c *config.Config) mysqlctl.Config {
	id, _ := os.ReadFile(filepath.Join(c.DataDir, raftnode.IDFile)) // no agent has run yet
	return mysqldOf(c, serverIDOf(c, strings.TrimSpace(string(id))), "")
}

func hostOf(c *config.Config, file string) *doctor.Host {
	if p, decides := firstPlaces(context.Background(), c, slog.New(slog.DiscardHandler)); decides {
		c.TakePlaces(p) // as the agent will
	}
	return &doctor.Host{Root: "/", Config: c, File: file, Mysqld: mysqldHere(c), Locked: lockedBy,
		Missing: func() error { return missingDisk(c) }}
}

// CheckHost looks at what an agent with this configuration, read from file, would find here.
func CheckHost(ctx context.Context, c *config.Config, file string) []api.Finding {
	h := hostOf(c, file)
	err := pingLocal(ctx, c)
	h.Agent = err == nil || errors.Is(err, fs.ErrPermission) // somebody else's may run
	return h.Look(ctx, false)
}

// Doctor looks at this host, and at its mysqld: through the agent, which can log in, or by
// itself with the account in a my.cnf.
func Doctor(ctx context.Context, c *config.Config, file string, login string, fix bool) (api.Diagnosis, error) {
	for _, dir := range []string{c.DataDir, c.MySQL.DataDir} {
		if _, err := os.ReadDir(dir); errors.Is(err, fs.ErrPermission) {
			return api.Diagnosis{}, coded.Usage("this user may not look: %w", err).WithHint("run it as the agent's user, which is root as a rule")
		}
	}
	h := hostOf(c, file)
	h.Agent = pingLocal(ctx, c) == nil
	d := api.Diagnosis{Findings: h.Look(ctx, fix)}
	if c.Witness {
		return d, nil
	}
	if h.Agent {
		actx, cancel := context.WithTimeout(ctx, doctorBound)
		defer cancel()
		own, err := askLocal[api.Diagnosis](actx, c, http.MethodPost, api.PathDoctor, api.AskDoctor{Fix: fix})
		if err == nil {
			return api.Diagnosis{Findings: append(d.Findings, own.Findings...), Advice: own.Advice, Skipped: own.Skipped}, nil
		}
		d.Skipped = append(d.Skipped, "what the agent knows: "+err.Error()) // an older one does not know the question
	}
	if pid, _ := lockedBy(filepath.Join(c.MySQL.DataDir, "ibdata1")); pid == 0 {
		d.Skipped = append(d.Skipped, "variables, accounts and tables: no mysqld runs on "+c.MySQL.DataDir)
		return d, nil
	}
	h.LogInAs(doctor.Client(cmp.Or(login, doctor.ClientFile())))
	found, err := h.Ask(ctx, fix)
	d.Findings = append(d.Findings, found...)
	if err != nil {
		d.Skipped = append(d.Skipped, "variables, accounts and tables: "+err.Error()+" (start the agent, or name a my.cnf that may log in: --login FILE)")
	}
	return d, nil
}

// diagnose looks at the own mysqld for [Doctor], and adds what the cluster says of this node.
func (a *Agent) diagnose(ctx context.Context, ask api.AskDoctor) (api.Diagnosis, error) {
	if a.cfg.Witness {
		return api.Diagnosis{}, coded.Usage("%s is a witness: it has no mysqld", a.cfg.Name)
	}
	h := hostOf(&a.cfg, "")
	s := a.fsm.State()
	h.Mysqld = a.mysqldConfig(s.AgentPassword)
	found, err := h.Ask(ctx, ask.Fix)
	d := api.Diagnosis{Findings: found}
	if err != nil {
		d.Skipped = append(d.Skipped, err.Error())
	}
	asked := err == nil
	if t := a.trust.Load(); t != nil && t.admin != nil {
		d.Advice = doctor.Advise(&s, t.admin.SyncTime())
	}
	st, err := a.Status(ctx)
	if err != nil {
		d.Skipped = append(d.Skipped, "the cluster's status: "+err.Error())
	}
	for _, i := range st.Issues {
		known := slices.ContainsFunc(d.Findings, func(f api.Finding) bool { return f.Code == i.Code })
		// What the cluster knows of a variable may be seconds older than what mysqld has just said.
		over := asked && mysqlctl.Settable(i.Code)
		if (i.Node == "" || i.Node == a.cfg.Name) && !known && !over {
			d.Findings = append(d.Findings, api.Finding{Code: i.Code, Text: i.Text, Do: i.Next})
		}
	}
	return d, nil
}

// pingLocal fails where no agent with this configuration answers on this host.
func pingLocal(ctx context.Context, c *config.Config) error {
	ctx, cancel := context.WithTimeout(ctx, askBound)
	defer cancel()
	_, err := askLocal[api.Ping](ctx, c, http.MethodGet, api.PathPing, nil)
	return err
}

// askLocal asks the agent of this host at its unix socket.
func askLocal[Out any](ctx context.Context, c *config.Config, method, path string, in any) (out Out, err error) {
	id, err := os.ReadFile(filepath.Join(c.DataDir, raftnode.IDFile))
	if err != nil {
		return out, coded.Failed("no agent has run here: %w", err)
	}
	return askSocket[Out](ctx, localSocket(c.RuntimeDir, strings.TrimSpace(string(id))), method, path, in)
}
