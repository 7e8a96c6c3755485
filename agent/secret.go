package agent

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"ha/api"
	"ha/coded"
	"ha/config"
	"ha/raftfsm"
	"ha/wire"
)

// secretPatience is how long such a change may take before the status speaks of it.
const secretPatience = 15 * time.Second

// secrets are the cluster's secret as this agent has it, in use and in its file.
type secrets struct {
	a        *Agent
	identity *wire.Identity

	steps sync.Mutex // one at a time; a disk may hold one up

	mu    sync.Mutex
	now   wire.Secrets // changed by a step only
	since time.Time    // it has been as it is
}

func (a *Agent) newSecrets(identity *wire.Identity) *secrets {
	return &secrets{a: a, identity: identity, now: wire.ReadSecrets(a.cfg.Secret), since: time.Now()}
}

// step does one step of changing the secret, or finds it done.
func (s *secrets) step(_ context.Context, ask api.SecretStep) (api.SecretState, error) {
	s.steps.Lock()
	defer s.steps.Unlock()
	path, name := s.a.cfg.SecretPath, s.a.cfg.Name
	if path == "" {
		return api.SecretState{}, coded.Refused(coded.CodeSecretFile, "%s has its secret in its configuration, or none: there is no file to put another one", name).
			WithHint("put the secret into a file of its own, name that with secret_file, and restart the agent")
	}
	if ask.Do == api.SecretLook {
		if err := replaceable(path); err != nil {
			return api.SecretState{}, coded.Refused(coded.CodeSecretFile, "%s cannot replace %s: %w", name, path, err).
				WithHint("put the secret into a file in a directory that the agent may write to")
		}
		return s.state(), nil
	}
	if len(ask.Secret) < config.MinSecret {
		return api.SecretState{}, coded.Usage("a secret of %d characters can be guessed", len(ask.Secret))
	}
	next, ok := afterStep(s.now, ask.Do, ask.Secret)
	if !ok {
		return api.SecretState{}, coded.Refused(coded.CodeSecretStep, "%s is at another step of changing the secret: somebody else changes it as well", name).
			WithHint("repeat `ha secret rotate`: it goes on where it was left")
	}
	if next != s.now {
		if err := s.use(path, next); err != nil {
			return api.SecretState{}, coded.Failed("%s: %w", name, err).WithHint("repeat `ha secret rotate` when that is mended")
		}
		s.a.log.Info("a step of changing the cluster's secret is done", "step", ask.Do, "file", path)
	}
	return s.state(), nil
}

func (s *secrets) state() api.SecretState {
	return api.SecretState{Name: s.a.cfg.Name, Uses: s.now.Uses, Next: s.now.Next, Last: s.now.Last, File: s.a.cfg.SecretPath}
}

// afterStep is what an agent has after a step towards secret; the same where that was done before. Not ok: the
// step cannot be done from there.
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

// use writes the file first: an agent that is started meanwhile is not behind.
func (s *secrets) use(path string, next wire.Secrets) error {
	if err := replaceSecret(path, next.String()+"\n"); err != nil {
		return fmt.Errorf("replace %s: %w", path, err)
	}
	keys := wire.DeriveKeys(next.String())
	if err := s.identity.Use(keys); err != nil {
		return err
	}
	if g := s.a.gossip.Load(); g != nil {
		if err := g.UseKey(keys.GossipKey()); err != nil {
			return err
		}
	}
	s.mu.Lock()
	s.now, s.since = next, time.Now()
	s.mu.Unlock()
	if next.Last == "" {
		s.a.wire.Forget()
	}
	return nil
}

// problems goes into this node's reports.
func (s *secrets) problems() []raftfsm.Problem {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.now.Next == "" && s.now.Last == "" || time.Since(s.since) < secretPatience {
		return nil
	}
	return []raftfsm.Problem{{Code: coded.CodeSecretHalf, Text: "a change of the cluster's secret was begun and not ended, and two secrets are good: repeat `ha secret rotate`"}}
}

// replaceable says why a file could not be replaced by rename.
func replaceable(path string) error {
	file, err := filepath.EvalSymlinks(path)
	if err != nil {
		return err
	}
	if mounts, err := mountPoints(); err == nil && slices.Contains(mounts, file) {
		return errors.New("it is a mount of its own")
	}
	if err := unix.Access(filepath.Dir(file), unix.W_OK|unix.X_OK); err != nil {
		return fmt.Errorf("%s: %w", filepath.Dir(file), err)
	}
	return nil
}

// replaceSecret puts a text in the place of a file at once; owner and mode stay.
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
	defer os.Remove(f.Name()) // in vain once it is renamed
	if st, ok := old.Sys().(*syscall.Stat_t); ok && (int(st.Uid) != os.Geteuid() || int(st.Gid) != os.Getegid()) {
		err = f.Chown(int(st.Uid), int(st.Gid))
	}
	if err == nil {
		err = f.Chmod(old.Mode().Perm())
	}
	if err == nil {
		_, err = f.WriteString(text)
	}
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), file); err != nil {
		return err
	}
	dir, err := os.Open(filepath.Dir(file))
	if err != nil {
		return err
	}
	defer dir.Close()
	return dir.Sync()
}
