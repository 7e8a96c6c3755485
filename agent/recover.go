package agent

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"time"

	"ha/api"
	"ha/coded"
	"ha/config"
	"ha/raftfsm"
	"ha/raftnode"
	"ha/raftnode/state"
)

// When more than half of the voting agents are gone for good, nobody can decide anything any more. A person
// then says on a surviving host which hosts are lost. This agent writes that down and starts anew, alone in
// its Raft group; the other survivors are let in as any member is, and what follows is decided as ever.

const (
	// recoverBound is what looking around and writing it down may take.
	recoverBound = 30 * time.Second
	// anewAfter leaves the answer time to get out before the agent starts anew.
	anewAfter = 200 * time.Millisecond
)

// errAnew ends an agent whose Raft group is to be formed anew; [Run] starts the next one.
var errAnew = coded.Failed("the Raft group is formed anew when this agent starts").WithHint("start it")

// Run runs an agent until ctx ends (nil) or it cannot go on, and a new one in its place when its Raft group
// is to be formed anew.
func Run(ctx context.Context, cfg config.Config, log *slog.Logger, version string) error {
	for {
		a, err := New(cfg, log, version)
		if err != nil {
			return err
		}
		if err = a.Run(ctx); !errors.Is(err, errAnew) {
			return a.afterGivenUp(err)
		}
		log.Warn("starting anew to recover the cluster")
	}
}

// Recover asks the agent of this host to recover the cluster, or what that would do.
func Recover(ctx context.Context, cfg config.Config, ask api.AskRecover) (api.Recovery, error) {
	ctx, cancel := context.WithTimeout(ctx, recoverBound+answerBound)
	defer cancel()
	r, err := askLocal[api.Recovery](ctx, &cfg, http.MethodPost, api.PathRecover, ask)
	if err != nil {
		return r, coded.Unreachable("the agent of this host does not answer: %w", err).
			WithHint("run this on a surviving host, as root, while its agent runs; name the agent's configuration with --config")
	}
	return r, nil
}

// LocalStatus is the cluster as the agent of this host sees it.
func LocalStatus(ctx context.Context, cfg config.Config) (api.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, askBound)
	defer cancel()
	return askLocal[api.Status](ctx, &cfg, http.MethodGet, api.PathStatus, nil)
}

// recover answers `ha recover`. Its refusals are a part of the answer, which says what was found.
func (a *Agent) recover(ctx context.Context, ask api.AskRecover) (api.Recovery, error) {
	ctx, cancel := context.WithTimeout(ctx, recoverBound)
	defer cancel()
	a.awaitLeader(ctx) // an election is no lost majority
	r := a.remains(ctx)
	doc := r.document()
	no := r.refused()
	if no == nil && !ask.DryRun {
		if no = r.named(ask.Lost); no == nil {
			no = a.giveUp(ctx, r)
		}
		doc.Begun = no == nil
	}
	if no != nil {
		doc.Exit, doc.Code, doc.Text, doc.Next = no.Code, no.Word, no.Error(), no.Hint
	}
	return doc, nil
}

// giveUp writes down that the lost hosts are given up. From then on it is done, whatever happens.
func (a *Agent) giveUp(ctx context.Context, r *remains) *coded.Error {
	if busy := a.raft.Promise(string(a.id)); busy != "" {
		return recovering(r.state.Name(raftfsm.NodeID(busy)))
	}
	above, busy := r.here.Stored.Index, ""
	for _, s := range r.up {
		if s.Node != a.id {
			m, _ := r.member(s.Node)
			now, err := call[api.Survivor](ctx, a.client, m.Address, api.PathSurvivor, api.AskSurvivor{By: a.id})
			if err != nil {
				a.raft.Unpromise(string(a.id))
				return coded.Busy("%s does not answer any more: %w", m.Name, err).WithHint("run `ha recover` again")
			}
			busy = now.Busy
			_ = a.raft.Learn(now.Lineage) // of a recovery that did not reach this host
			s = now
		}
		if busy != "" {
			a.raft.Unpromise(string(a.id))
			return recovering(busy)
		}
		above = max(above, s.Stored.Index)
		if s.Report != nil {
			above = max(above, s.Report.Token.Index)
		}
	}
	var lost []raftnode.GivenUp
	for _, m := range r.lost {
		lost = append(lost, raftnode.GivenUp{ID: string(m.ID), Name: m.Name})
	}
	f := state.Formation{At: time.Now().UnixMilli(), Text: "the majority was lost: " + r.names(r.lost) + " given up on " + a.cfg.Name}
	if later := r.laterEpoch(); later != nil {
		f.Epoch, f.Primary = later.epoch, later.primary
	}
	note, err := json.Marshal(f)
	if err != nil {
		return coded.Failed("%w", err)
	}
	l, err := a.raft.GiveUp(lost, above, note)
	if err != nil {
		a.raft.Unpromise(string(a.id))
		return coded.Failed("nothing was changed: %w", err)
	}
	a.log.Warn("the cluster goes on without the lost hosts", "recovery", l, "lost", r.names(r.lost))
	r.ask(ctx, r.survivors(), api.AskSurvivor{Lineage: &l}) // else they hear of it by gossip
	time.AfterFunc(anewAfter, func() {
		select {
		case a.fatal <- errAnew:
		default: // it ends anyway
		}
	})
	return nil
}

func recovering(by string) *coded.Error {
	e := coded.Busy("%s is recovering the cluster", by).WithHint("wait for `ha status`, or try again in %s", raftnode.PromiseLasts)
	e.Word = coded.CodeInProgress
	return e
}

// survivor answers an agent that looks for what is left of its group.
func (a *Agent) survivor(ctx context.Context, ask api.AskSurvivor) (api.Survivor, error) {
	s := api.Survivor{Node: a.id, Name: a.cfg.Name, Cluster: a.cluster(), Leader: a.coordinating(ctx), Lineage: a.raft.Lineage()}
	if ask.Lineage != nil {
		if err := a.raft.Learn(*ask.Lineage); err != nil {
			return s, coded.Failed("%s does not note the recovery: %w", a.cfg.Name, err)
		}
	}
	var err error
	if s.Stored, err = a.raft.Stored(); err != nil {
		return s, coded.Failed("the Raft store of %s cannot be read: %w", a.cfg.Name, err)
	}
	if n := a.node.Load(); n != nil {
		r := (*n).Report()
		s.Report = &r
	}
	if ask.By != "" {
		if busy := a.raft.Promise(string(ask.By)); busy != "" {
			st := a.fsm.State()
			s.Busy = st.Name(raftfsm.NodeID(busy))
		}
	}
	if len(ask.Reach) > 0 {
		st := a.fsm.State()
		s.Reached = a.reached(ctx, slices.DeleteFunc(slices.Clone(st.Members), func(m raftfsm.Member) bool { return !slices.Contains(ask.Reach, m.ID) }))
	}
	return s, nil
}

// coordinating is who coordinates. Whose majority has died leads for a moment yet, and is not it.
func (a *Agent) coordinating(ctx context.Context) raftfsm.NodeID {
	id, _ := a.raft.Leader()
	if id == string(a.id) {
		ctx, cancel := context.WithTimeout(ctx, statusBound)
		defer cancel()
		if a.raft.VerifyLeader(ctx) != nil {
			return ""
		}
	}
	return raftfsm.NodeID(id)
}

// afterGivenUp ends a mysqld that may be writable yet where an earlier agent died before it could.
func (a *Agent) afterGivenUp(err error) error {
	if !errors.Is(err, raftnode.ErrGivenUp) {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), killBound)
	defer cancel()
	if _, kill := stepDownAlone(ctx, a.cfg); kill != nil {
		a.log.Error("mysqld may be writable still: stop it", "err", kill)
	}
	return err
}

// givenUpError is [raftnode.ErrGivenUp] for a person.
func givenUpError(err error) error {
	return coded.Refused(coded.CodeLeftBehind, "%w: with others that were, it could make a second primary", err).
		WithHint("%s", removedHint)
}
