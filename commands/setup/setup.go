// Package setup implements `ha setup`, which makes a host with systemd a member of a cluster, or a router's host.
// Start at [Host.Plan].
//
// A plan is the difference between the host and the request, so an interrupted setup continues when it is run again.
// Each step is on disk before the next begins, and the agent is enabled last. A single server with data is adopted
// through package takeover, and any other is left to `ha takeover`.
package setup

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"ha/api"
	"ha/config"
	"ha/internal/coded"
	"ha/internal/fsutil"
)

const (
	dataDir        = "/var/lib/ha"
	configFile     = "/etc/ha/ha.toml"
	secretFile     = "/etc/ha/secret"
	routerFile     = "/etc/ha/router.env"
	credentialFile = "/etc/ha/router.credential"
)

// Request says what the host is to become.
type Request struct {
	Join            []string
	Listen          string
	Witness, Router bool
	Restore         *Restore
	// Login and Discard are the flags of `ha takeover`, for a server with data.
	Login   string
	Discard []string
	// ShowSecret lets the summary of a new cluster contain its secret.
	ShowSecret bool
	// SecretFile holds the cluster's secret, or a router's credential. Without it, Ask is called if one is needed.
	SecretFile string
	Ask        func(what string) (string, error)
}

// Host is the machine to set up.
type Host struct {
	root      string // the prefix of the system's files
	systemctl func(ctx context.Context, args ...string) (string, error)
	check     func(ctx context.Context, c config.Config, fix bool) []api.Finding
	status    func(ctx context.Context, secret string, agents []string) (api.Status, error)
	rebuilds  func(ctx context.Context, secret string, agents []string) (api.Rebuilds, error)
	// progress receives the current activity, and note what must stay visible.
	progress, note func(string)
}

// ThisHost returns this machine. progress receives the current activity, and note what must stay visible.
func ThisHost(progress, note func(string)) *Host {
	return &Host{root: "/", systemctl: runSystemctl, check: checkHost, status: fetchStatus, rebuilds: fetchRebuilds, progress: progress, note: note}
}

func (h *Host) path(name string) string { return filepath.Join(h.root, name) }

// Plan is what remains to be done on a host.
type Plan struct {
	Steps []Step
	// Refusal says why the host is not set up even after the steps, if that is so.
	Refusal error
	// Notices lists what changes for the application of an adopted server.
	Notices []string
	// Restarts means that the steps restart a server with data. They are run only after [Plan.Consent].
	Restarts bool

	consented bool
	finish    func(context.Context) (string, error)
}

// Step is one change.
type Step struct {
	Text string
	do   func(context.Context) error
	// restarts marks the steps that need consent.
	restarts bool
}

// Consent allows the restart of a server with data.
func (p *Plan) Consent() { p.consented = true }

// Outcome returns why the host is not set up after the steps, or nil.
func (p *Plan) Outcome() error {
	if p.Restarts && !p.consented {
		return coded.Refused(coded.CodeNotEmpty, "the server holds data, and is left as it is until you agree to its restart").
			WithHint("Run `ha setup --yes` (docs/start/one-server.md). `ha takeover` restarts it without enabling the agent.")
	}
	return p.Refusal
}

func (p *Plan) add(text string, do func(context.Context) error) {
	p.Steps = append(p.Steps, Step{Text: text, do: do})
}

// Plan checks the request and the host, and changes nothing.
func (h *Host) Plan(ctx context.Context, r Request) (*Plan, error) {
	switch {
	case r.Router && r.Witness:
		return nil, coded.Usage("--router and --witness cannot be combined").WithHint("Run ha setup once for each.")
	case r.Restore != nil && (len(r.Join) > 0 || r.Router || r.Witness):
		return nil, coded.Usage("--restore starts a new cluster, so it cannot be combined with --join, --witness or --router").
			WithHint("Restore on one host. The others get the data when they join it.")
	case (r.Router || r.Witness) && len(r.Join) == 0:
		return nil, coded.Usage("a witness or a router needs a running cluster").WithHint("Add --join with the address of one of its hosts.")
	}
	var join []string
	for _, addr := range r.Join {
		join = append(join, config.WithPort(addr, config.DefaultPort))
	}
	r.Join = join
	if r.Router {
		return h.planRouter(ctx, r)
	}
	return h.planNode(ctx, r)
}

// Run executes the plan, waits until the host works, and returns what to tell the operator.
func (p *Plan) Run(ctx context.Context) (string, error) {
	for _, s := range p.Steps {
		if s.restarts && !p.consented {
			break
		}
		if err := s.do(ctx); err != nil {
			return "", err
		}
	}
	if err := p.Outcome(); err != nil {
		return "", err
	}
	return p.finish(ctx)
}

// writing returns a step's function that writes a file for root only.
func writing(path, text string) func(context.Context) error {
	return func(context.Context) error {
		dir := filepath.Dir(path)
		if err := errors.Join(os.MkdirAll(dir, 0o755), fsutil.ReplaceDurably(path, []byte(text), 0o600), fsutil.SyncDir(filepath.Dir(dir))); err != nil {
			return coded.Failed("write %s: %w", path, err).WithHint("Correct that, and run the command again.")
		}
		return nil
	}
}

// secret reads the secret or the credential that the operator supplies.
func (r *Request) secret(what string) (string, error) {
	if r.SecretFile == "" {
		return r.Ask(what)
	}
	c := config.Config{SecretFile: r.SecretFile}
	err := c.ReadSecret()
	return c.Secret, err
}
