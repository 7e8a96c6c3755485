package unattended

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"ha/agent/acks"
	"ha/agent/node/lease"
	"ha/agent/node/mysqld"
	"ha/agent/node/received"
	"ha/config"
	"ha/config/host"
	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/raftfsm"
	"ha/raftnode"
)

// handOverTimeout is what a stopping agent allows too.
const handOverTimeout = 8 * time.Second

const nothingOwed = "nothing to hand over: the agent was not acknowledging commits, and none waits here"

// HandOver has this host's mysqld acknowledge commits in place of an agent that has died, and says what it did. On the
// primary, it releases the commits that have missed their acknowledgement meanwhile.
func HandOver(ctx context.Context, cfg *config.Config, log *slog.Logger) (string, error) {
	if cfg.Witness || !acks.WasAcknowledging(cfg.DataDir) && !commitsWait(ctx, cfg) {
		return nothingOwed, nil
	}
	unlock, err := excludeAgent(cfg.DataDir)
	if err != nil {
		return "", err
	}
	defer unlock()
	ctx, cancel := context.WithTimeout(ctx, handOverTimeout)
	defer cancel()
	run, err := login(cfg)
	if err != nil {
		return "nothing to hand over: cannot log in to mysqld: " + err.Error(), nil
	}
	server := mysqlctl.New(run, log)
	defer server.Connections.Close()
	if running, err := server.Adopt(ctx); err != nil || !running {
		return "nothing to hand over: mysqld is not running", err
	}
	st, err := server.Monitor.InspectStatus(ctx)
	if err != nil {
		return "", coded.Failed("read the status of mysqld: %w", err)
	}
	return HandOverTo(ctx, cfg, mysqld.Of(server), st, log)
}

// excludeAgent takes the lock of the Raft store, which a running or frozen agent holds. An agent could otherwise seal the
// server just before the handover starts its receiver again.
func excludeAgent(dataDir string) (unlock func(), err error) {
	store, err := os.Open(filepath.Join(dataDir, raftnode.StoreFile))
	if err != nil {
		return nil, coded.Failed("check that no agent runs: %w", err)
	}
	if err := unix.Flock(int(store.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		return nil, errors.Join(coded.Busy("the agent of this host is running").WithHint("stop it: it then hands over by itself"), store.Close())
	}
	return func() { _ = store.Close() }, nil
}

// HandOverTo is [HandOver] for a server whose status has just been read.
func HandOverTo(ctx context.Context, cfg *config.Config, md *mysqld.Server, st mysqlctl.Status, log *slog.Logger) (string, error) {
	token, err := lastToken(cfg.DataDir)
	if err != nil {
		return "", coded.Failed("read the token file: %w", err)
	}
	if st.Replica == nil && !st.ReadOnly {
		return release(ctx, md, token)
	}
	duty, err := acks.OpenAbandoned(md, cfg.DataDir, log)
	if err != nil {
		return "", coded.Failed("read the state of the agent's log: %w", err)
	}
	if !duty.Owed(&st) {
		return nothingOwed, nil
	}
	if why := unfit(cfg, &st, duty.LogLost()); why != "" {
		return "", coded.Refused(coded.CodeNotReady, "mysqld must not acknowledge commits: %s", why).WithHint("run this on another replica, or start the agent")
	}
	received.NoteHandOver(received.Config{DataDir: cfg.DataDir, Epoch: token.Epoch, Now: lease.SystemClock{}.Boottime,
		NewestRelayLog: md.Files.NewestRelayLog, Log: log}, st)
	if err := duty.HandOver(ctx); err != nil {
		return "", coded.Failed("make mysqld acknowledge commits: %w", err)
	}
	return "mysqld now acknowledges commits in place of the agent", nil
}

func lastToken(dataDir string) (raftfsm.Token, error) {
	tokens, err := lease.OpenTokens(dataDir)
	if err != nil {
		return raftfsm.Token{}, err
	}
	token := tokens.Now().Token
	return token, tokens.Close()
}

// unfit returns why the server may not acknowledge, by what this host knows, or "".
func unfit(cfg *config.Config, st *mysqlctl.Status, logLost bool) string {
	r := &raftfsm.Report{Node: "self", Mysqld: raftfsm.MysqldRunning}
	for _, p := range st.Problems {
		if p.Code != coded.CodeSyncRelay { // the handover makes it sync
			r.Problems = append(r.Problems, raftfsm.Problem{Code: p.Code, Text: p.Text})
		}
	}
	if logLost {
		r.Problems = append(r.Problems, raftfsm.Problem{Code: coded.CodeLogLost, Text: "the agent's log is damaged"})
	}
	if host.Unverified(cfg) {
		r.Problems = append(r.Problems, raftfsm.Problem{Code: coded.CodeUnverified, Text: "its data are not verified"})
	}
	alone := &raftfsm.State{Members: []raftfsm.Member{{ID: r.Node, Name: cfg.Name}}}
	return raftfsm.OwnFitness(alone, r, raftfsm.UseAck).Text
}
