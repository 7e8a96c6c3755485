package agent

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"ha/agent/coordinator"
	"ha/agent/node/lease"
	"ha/agent/node/supervisor"
	"ha/api"
	"ha/coded"
	"ha/config"
	"ha/raftfsm"
	"ha/raftnode"
)

const (
	// killBound is what killing mysqld may take: a big one's memory is freed first.
	killBound = 12 * time.Second
	// askBound is what asking for it may take.
	askBound = 3 * time.Second
	// handOverAgain is how soon a switchover is asked for again.
	handOverAgain = 500 * time.Millisecond
	// answerBound is what an agent may need for its answer beyond that.
	answerBound = 2 * time.Second
)

// localSocket is where the agent with that id serves this host.
func localSocket(runtimeDir, id string) string {
	return filepath.Join(runtimeDir, "ha-"+id+".sock")
}

// stepDown makes this host fit to be stopped: it has the primary's role handed
// over, or ends mysqld so that no waiting commit is acknowledged.
func (a *Agent) stepDown(ctx context.Context, req api.StepDown) (api.StepDownReply, error) {
	p := a.node.Load()
	if p == nil {
		return api.StepDownReply{}, errors.New("the agent is starting")
	}
	n := *p
	if a.cfg.Witness || !a.reigns(n) {
		a.leaveLeadership(ctx)
		return api.StepDownReply{Done: api.StepDownNothing, Primary: a.primaryName()}, nil
	}
	a.log.Info("stepping down", "timeout", req.Timeout)
	sctx, cancel := context.WithTimeout(ctx, req.Timeout)
	why := a.handOver(sctx, n)
	cancel()
	if why == nil {
		a.leaveLeadership(ctx)
		a.log.Info("stepped down", "primary", a.primaryName())
		return api.StepDownReply{Done: api.StepDownSwitched, Primary: a.primaryName()}, nil
	}
	// Whoever asked may be gone: this is done nevertheless.
	kctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), killBound)
	defer cancel()
	if err := n.EndForGood(kctx, supervisor.KillShutdown, fmt.Errorf("its host is stopping: %w", why)); err != nil {
		return api.StepDownReply{}, fmt.Errorf("no switchover (%w), and mysqld is not dead: %w", why, err)
	}
	a.log.Warn("stepped down by killing mysqld, which stays down", "why", why)
	a.leaveLeadership(ctx)
	return api.StepDownReply{Done: api.StepDownKilled, Why: why.Error()}, nil
}

// reigns says that this node is the primary, by the group's record or by what it
// knows of its own server.
func (a *Agent) reigns(n nodeSide) bool {
	s := a.fsm.State()
	return s.Primary == a.id && n.Report().Mysqld != raftfsm.MysqldDown || n.Reigns()
}

func (a *Agent) primaryName() string {
	s := a.fsm.State()
	return s.Name(s.Primary)
}

// handOver waits until another node is the primary and this one's server is
// closed; the error says why that is not so.
func (a *Agent) handOver(ctx context.Context, n nodeSide) error {
	why := error(coordinator.ErrNone)
	for {
		s, changed := a.fsm.Watch()
		if s.Primary != a.id && s.Phase == raftfsm.PhaseSettled && !n.Reigns() {
			return nil
		}
		if len(s.DataMembers()) < 2 {
			return errors.New("no other member has a mysqld")
		}
		if s.Primary == a.id && s.Phase == raftfsm.PhaseSettled && s.Request == nil {
			if err := a.askHandOver(ctx); err == nil {
				why = errors.New("it was asked for and did not come about")
			} else if ctx.Err() == nil {
				why = err
			}
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("no switchover in time: %w", why)
		case <-changed:
		case <-time.After(handOverAgain):
		}
	}
}

func (a *Agent) askHandOver(ctx context.Context) error {
	left := time.Minute
	if end, ok := ctx.Deadline(); ok {
		left = time.Until(end)
	}
	req := api.HandOver{From: a.id, Timeout: left}
	ctx, cancel := context.WithTimeout(ctx, askBound) // it may hang, and another one be elected
	defer cancel()
	_, err := atCoordinator(ctx, a, api.PathHandOver, a.coord.TakeHandOver, req)
	return err
}

// leaveLeadership hands coordination over, so that stopping this agent costs no
// election. It need not work.
func (a *Agent) leaveLeadership(ctx context.Context) {
	if !a.raft.IsLeader() {
		return
	}
	if s, v, _, leading := a.coord.Status(); leading {
		if to := coordinator.OtherVoter(&s, &v); to != "" {
			a.coord.Handover(ctx, s, to, "this host is being stopped")
		}
	}
}

// StepDown has the agent of this host make it fit to be stopped. Where no agent
// answers it sees to it itself that no waiting commit is acknowledged.
func StepDown(ctx context.Context, cfg config.Config, timeout time.Duration) (api.StepDownReply, error) {
	id, err := os.ReadFile(filepath.Join(cfg.DataDir, raftnode.IDFile))
	if err != nil {
		return api.StepDownReply{}, coded.Failed("no agent has run here: %w", err).WithHint("give the agent's own configuration with --config")
	}
	actx, cancel := context.WithTimeout(ctx, timeout+killBound+answerBound)
	defer cancel()
	r, agentErr := askSocket[api.StepDownReply](actx, localSocket(cfg.RuntimeDir, strings.TrimSpace(string(id))), http.MethodPost, api.PathStepDown, api.StepDown{Timeout: timeout})
	if agentErr == nil {
		return r, nil
	}
	r, err = stepDownAlone(context.WithoutCancel(ctx), cfg)
	if err != nil {
		return r, coded.Failed("the agent did not do it (%w), and neither could this: %w", agentErr, err)
	}
	if r.Done == api.StepDownKilled {
		r.Why = "the agent did not do it: " + agentErr.Error()
	}
	return r, nil
}

// askSocket asks the agent at the unix socket.
func askSocket[Out any](ctx context.Context, socket, method, path string, in any) (out Out, err error) {
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "unix", socket)
	}}}
	body, err := json.Marshal(in)
	if err != nil {
		return out, err
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://local"+path, bytes.NewReader(body))
	if err != nil {
		return out, err
	}
	resp, err := client.Do(req)
	if err != nil {
		return out, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(io.LimitReader(resp.Body, 1024))
		return out, errors.New(string(bytes.TrimSpace(text)))
	}
	return out, json.NewDecoder(resp.Body).Decode(&out)
}

// storedRole is the role that the last order gave this node.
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

// stepDownAlone kills a mysqld that the last order made a primary. There is no
// password for it here, so it is not poisoned: SIGKILL answers nobody either.
func stepDownAlone(ctx context.Context, cfg config.Config) (api.StepDownReply, error) {
	if cfg.Witness {
		return api.StepDownReply{Done: api.StepDownNothing}, nil
	}
	if role, err := storedRole(cfg.DataDir); err != nil || role != lease.RolePrimary {
		return api.StepDownReply{Done: api.StepDownNothing}, err
	}
	md := withoutLogin(cfg.MySQL)
	ctx, cancel := context.WithTimeout(ctx, killBound)
	defer cancel()
	found, _ := md.Adopt(ctx) // it cannot log in, and need not
	if !found {
		return api.StepDownReply{Done: api.StepDownNothing}, nil
	}
	return api.StepDownReply{Done: api.StepDownKilled}, supervisor.KillWithoutAgent(ctx, md, cfg.DataDir, errors.New("its host is stopping, and the agent does not answer"))
}
