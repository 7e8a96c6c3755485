// Package local is the client for the Unix socket of the agent on this host. The agent serves that socket in
// agent/routes.go. Requests over the network use the client of package api.
package local

import (
	"context"
	"errors"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"ha/api"
	"ha/config"
	"ha/internal/coded"
	"ha/raftnode"
)

const (
	// AskTimeout limits a simple request to an agent.
	AskTimeout = 3 * time.Second
	// ReplyMargin is added to the timeout of a request, so that the agent has time to report its own timeout.
	ReplyMargin = 2 * time.Second
	// RecoverTimeout limits the agent's work on a request to recover the cluster.
	RecoverTimeout = 30 * time.Second
)

// Socket returns the path of the Unix socket of the agent with this ID.
func Socket(runtimeDir, id string) string {
	return filepath.Join(runtimeDir, "ha-"+id+".sock")
}

// Ask sends a request to the agent of this host.
func Ask[Out any](ctx context.Context, c *config.Config, method, path string, in any) (out Out, err error) {
	id, err := os.ReadFile(filepath.Join(c.DataDir, raftnode.IDFile))
	if err != nil {
		return out, coded.Failed("no agent has run on this host: %w", err)
	}
	return AskSocket[Out](ctx, Socket(c.RuntimeDir, strings.TrimSpace(string(id))), method, path, in)
}

// AskSocket sends a request to the agent at a Unix socket.
func AskSocket[Out any](ctx context.Context, socket, method, path string, in any) (out Out, err error) {
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "unix", socket)
	}}}
	out, err = api.Call[Out](ctx, client, method, "http://local"+path, in)
	if failed, ok := errors.AsType[*api.StatusError](err); ok {
		return out, errors.New(failed.Text)
	}
	return out, err
}

// Ping fails if no agent with this configuration answers on this host.
func Ping(ctx context.Context, c *config.Config) error {
	ctx, cancel := context.WithTimeout(ctx, AskTimeout)
	defer cancel()
	_, err := Ask[api.Ping](ctx, c, http.MethodGet, api.PathPing, nil)
	return err
}

// Status returns the cluster's status as the agent of this host sees it.
func Status(ctx context.Context, cfg config.Config) (api.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, AskTimeout)
	defer cancel()
	return Ask[api.Status](ctx, &cfg, http.MethodGet, api.PathStatus, nil)
}

// Recover asks the agent of this host to recover the cluster or, in a dry run, to return the plan.
func Recover(ctx context.Context, cfg config.Config, ask api.AskRecover) (api.Recovery, error) {
	ctx, cancel := context.WithTimeout(ctx, RecoverTimeout+ReplyMargin)
	defer cancel()
	r, err := Ask[api.Recovery](ctx, &cfg, http.MethodPost, api.PathRecover, ask)
	if err != nil {
		return r, coded.Unreachable("the agent of this host does not answer: %w", err).
			WithHint("run this command as root on a surviving host whose agent is running, and give that agent's configuration with --config")
	}
	return r, nil
}
