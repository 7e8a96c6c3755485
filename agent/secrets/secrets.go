// Package secrets rotates the cluster's secret on this agent. It rewrites the secret file, and switches the keys of TLS
// and gossip. commands/secret takes all agents through the steps, and internal/wire derives the keys.
package secrets

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"ha/agent/cluster/rpc"
	"ha/agent/component"
	"ha/api"
	"ha/config"
	"ha/config/host"
	"ha/gossip"
	"ha/internal/coded"
	"ha/internal/fsutil"
	"ha/internal/wire"
	"ha/raftfsm"
)

// Service manages the cluster's secret, both in memory and in the secret file.
type Service struct {
	*component.Env
	component.Defaults
	identity *wire.Identity
	wire     *wire.Server
	gossip   func() *gossip.Gossip

	steps sync.Mutex // serializes the steps of a rotation, which may wait for a disk
	mu    sync.Mutex
	now   wire.Secrets // the current secrets, which only a step of a rotation changes
	since time.Time    // when the secrets last changed
}

// New returns the service. The function gossip returns nil until gossip has started.
func New(env *component.Env, identity *wire.Identity, server *wire.Server, gossip func() *gossip.Gossip) *Service {
	return &Service{Env: env, identity: identity, wire: server, gossip: gossip, now: wire.ReadSecrets(env.Config.Secret), since: time.Now()}
}

// Routes registers the endpoint that `ha secret rotate` calls.
func (s *Service) Routes(mux *http.ServeMux) {
	mux.HandleFunc("POST "+api.PathSecret, rpc.Post(s.step))
}

// WithGossipKey calls use with the gossip key, which does not change until use returns.
func (s *Service) WithGossipKey(use func(key []byte)) {
	s.steps.Lock()
	defer s.steps.Unlock()
	use(wire.DeriveKeys(s.now.String()).GossipKey())
}

// rotationGrace is how long a secret rotation may stay unfinished before `ha status` reports it as a problem.
const rotationGrace = 15 * time.Second

// step performs one step of the rotation. Repeating a step has no effect.
func (s *Service) step(ctx context.Context, ask api.SecretStep) (api.SecretState, error) {
	s.steps.Lock()
	defer s.steps.Unlock()
	path, name := s.Config.SecretPath, s.Config.Name
	if path == "" {
		return api.SecretState{}, coded.Refused(coded.CodeSecretFile, "%s has no secret file to write the new secret to", name).
			WithHint("move the secret to a separate file, set secret_file to it, and restart the agent")
	}
	if ask.Do == api.SecretLook {
		if err := replaceable(path); err != nil && !ask.Stored {
			return api.SecretState{}, coded.Refused(coded.CodeSecretFile, "%s cannot replace %s: %w", name, path, err).
				WithHint("put the secret into a file in a directory that the agent may write to; with the Helm chart, raise secretGeneration instead")
		}
		return s.state(), nil
	}
	if len(ask.Secret) < config.MinSecret {
		return api.SecretState{}, coded.Usage("the secret is too short: with only %d characters it can be guessed", len(ask.Secret))
	}
	next, ok := afterStep(s.now, ask.Do, ask.Secret)
	if !ok {
		return api.SecretState{}, coded.Refused(coded.CodeSecretStep,
			"%s cannot perform this step of the secret rotation, because another rotation is in progress", name).
			WithHint("repeat `ha secret rotate`: it resumes where it stopped")
	}
	if next != s.now {
		if err := s.reseal(ctx, ask.Do, next); err != nil {
			return api.SecretState{}, coded.Failed("%s cannot encrypt the stored credentials with the new secret: %w", name, err).
				WithHint("repeat `ha secret rotate` when the cluster has a coordinator and that host can write to its data_dir")
		}
		if err := s.use(next, ask.Stored); err != nil {
			return api.SecretState{}, coded.Failed("%s: %w", name, err).WithHint("fix the error, then repeat `ha secret rotate`")
		}
		s.Log.Info("secret rotation step done", "step", ask.Do, "file", path)
	}
	return s.state(), nil
}

// Valid returns the secrets that are valid now.
func (s *Service) Valid() wire.Secrets {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.now
}

func (s *Service) state() api.SecretState {
	return api.SecretState{Name: s.Config.Name, Uses: s.now.Uses, Next: s.now.Next, Last: s.now.Last, File: s.Config.SecretPath}
}

// afterStep returns the secrets that an agent has after the rotation step do, where secret is the new secret.
// Repeating a step changes nothing. ok is false if the step is not possible from the current state.
func afterStep(now wire.Secrets, do, secret string) (next wire.Secrets, ok bool) {
	switch {
	case do == api.SecretAccept && (now.Next == secret || now.Uses == secret), do == api.SecretUse && now.Uses == secret:
		return now, true
	case do == api.SecretAccept && now == wire.Secrets{Uses: now.Uses}:
		return wire.Secrets{Uses: now.Uses, Next: secret}, true
	case do == api.SecretUse && now.Next == secret:
		return wire.Secrets{Uses: secret, Last: now.Uses}, true
	case do == api.SecretEnd && now.Uses == secret:
		return wire.Secrets{Uses: secret}, true
	}
	return now, false
}

// use switches the agent to the secrets in next. It writes the file first, so that a restart cannot lose them.
func (s *Service) use(next wire.Secrets, stored bool) error {
	if path := s.Config.SecretPath; !stored {
		if err := replaceSecret(path, next.String()+"\n"); err != nil {
			return fmt.Errorf("replace %s: %w", path, err)
		}
	}
	keys := wire.DeriveKeys(next.String())
	if err := s.identity.Use(keys); err != nil {
		return err
	}
	if g := s.gossip(); g != nil {
		if err := g.UseKey(keys.GossipKey()); err != nil {
			return err
		}
	}
	s.mu.Lock()
	s.now, s.since = next, time.Now()
	s.mu.Unlock()
	if next.Last == "" {
		s.wire.CloseUntrusted()
	}
	return nil
}

// Problems reports a rotation that was not finished.
func (s *Service) Problems() []raftfsm.Problem {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.now.Next == "" && s.now.Last == "" || time.Since(s.since) < rotationGrace {
		return nil
	}
	return []raftfsm.Problem{{
		Code: coded.CodeSecretHalf,
		Text: "a rotation of the cluster's secret is unfinished, and two secrets are valid: repeat `ha secret rotate`",
	}}
}

// replaceable fails if a file cannot be replaced by a rename.
func replaceable(path string) error {
	file, err := filepath.EvalSymlinks(path)
	if err != nil {
		return err
	}
	if mounts, err := host.MountPoints(); err == nil && slices.Contains(mounts, file) {
		return errors.New("the file is a mount point")
	}
	if err := unix.Access(filepath.Dir(file), unix.W_OK|unix.X_OK); err != nil {
		return fmt.Errorf("%s: %w", filepath.Dir(file), err)
	}
	return nil
}

// replaceSecret replaces a file's content atomically, preserving owner and mode.
func replaceSecret(path, text string) error {
	file, err := filepath.EvalSymlinks(path)
	if err != nil {
		return err
	}
	old, err := os.Stat(file)
	if err != nil {
		return err
	}
	f, err := os.CreateTemp(filepath.Dir(file), "."+filepath.Base(file)+".*") // 0600
	if err != nil {
		return err
	}
	if st, ok := old.Sys().(*syscall.Stat_t); ok && (int(st.Uid) != os.Geteuid() || int(st.Gid) != os.Getegid()) {
		err = f.Chown(int(st.Uid), int(st.Gid))
	}
	if err == nil {
		err = f.Chmod(old.Mode().Perm())
	}
	return fsutil.Install(f, file, []byte(text), err)
}
