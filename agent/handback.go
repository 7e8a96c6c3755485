package agent

import (
	"context"
	"errors"
	"time"

	"ha/agent/coordinator"
	"ha/api"
	"ha/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// catchUp is how long the former source may take to get what it has missed. Nobody waits for it.
const catchUp = time.Hour

// handBack gives the writes back to the server that the cluster has followed: it gets what it
// has missed as a replica, the cluster is closed, and it is opened with the last row.
func (a *Agent) handBack(ctx context.Context, ask api.AskCutover, job *cutoverJob) (api.Cutover, error) {
	s := a.fsm.State()
	o := s.Former
	if s.Outside != nil { // it was closed, and the source not opened
		o = s.Outside
	}
	if o == nil {
		return api.Cutover{}, coded.Refused(coded.CodeNoReplica, "this cluster has followed no other server").WithHint("only a cluster that was taken over can be handed back")
	}
	if now := s.Received(); now.Primary != a.id || now.Phase != raftfsm.PhaseSettled {
		return api.Cutover{}, coded.Busy("%s is not the settled primary now", a.cfg.Name).WithHint("try again when `ha status` shows one")
	}
	done := api.Cutover{Source: o.Address(), Plan: []string{
		o.Address() + " follows " + a.cfg.Name + " and gets what it has missed",
		a.cfg.Name + " becomes read-only; writers wait from here on",
		o.Address() + " applies the last row and takes the writes; the cluster follows it",
	}}
	f, err := connectOutside(ctx, o, ask.User, ask.Password)
	if err != nil {
		return done, coded.Refused(coded.CodeNotReady, "%w", err).WithHint("start that server and give an account that may do all there")
	}
	defer f.Close()
	if err := f.Take(ctx); err != nil {
		return done, coded.Busy("%w", err).WithHint("wait until that has ended")
	}
	if err := noOthersReplica(ctx, f, &s); err != nil {
		return done, err
	}
	check, err := newCutoverCheck(job, o, f, ask.Discard)
	if err == nil {
		err = check.reverse(ctx)
	}
	if err != nil {
		return done, err
	}
	check.addTo(&done)
	if s.Outside == nil {
		if err := a.follower(ctx, f, o, ask); err != nil {
			return done, err
		}
	}
	if ask.DryRun {
		return done, nil
	}
	if !job.attended() {
		return done, coded.Timeout("nobody waits any more for %s to take the writes", o.Address()).WithHint("it goes on following: run this again")
	}
	began := time.Now()
	if err := a.tellHandBack(ctx, false); err != nil {
		return done, err
	}
	if err := a.awaitClosed(ctx); err != nil {
		return done, err
	}
	s = a.fsm.State()
	limited, cancel := context.WithTimeout(ctx, ask.Timeout)
	defer cancel()
	if err := f.Await(limited, s.Floor); err != nil {
		return done, coded.Failed("%s is not opened: %w", o.Address(), err).
			WithHint("the cluster is closed and has every row. Mend that server and run this again, or go on with the cluster: ha cutover --source-is-off")
	}
	events, eventsErr := check.own.EventStates(ctx) // the cluster is closed, so they are final
	if err := errors.Join(f.Leave(ctx), f.OpenWrites(ctx)); err != nil {
		return done, coded.Failed("open %s: %w", o.Address(), err).WithHint("it has every row: SET GLOBAL super_read_only=OFF, read_only=OFF there")
	}
	done.Primary, done.ClosedMS = o.Address(), time.Since(began).Milliseconds()
	if eventsErr == nil {
		eventsErr = f.RestoreEvents(ctx, events)
	}
	if eventsErr != nil {
		addNote(&done, "enable the events that should run on "+o.Address()+" with ALTER EVENT, because that failed: "+eventsErr.Error())
	}
	return done, nil
}

// follower has the former source follow this primary until it has what it has missed.
func (a *Agent) follower(ctx context.Context, f *mysqlctl.Foreign, o *raftfsm.Outside, ask api.AskCutover) error {
	if !ask.DryRun { // nobody writes there while it gets what it has missed
		if _, err := f.CloseWrites(ctx); err != nil {
			return coded.Refused(coded.CodeNotReady, "%s was not made read-only: %w", o.Address(), err)
		}
	}
	has, err := f.Executed(ctx)
	if err != nil {
		return coded.Failed("read what %s has: %w", o.Address(), err)
	}
	md := a.trust.Load().md
	own, err := md.WaitExecuted(ctx, gtid.Set{}) // what it has now
	if err != nil {
		return coded.Failed("read what %s has: %w", a.cfg.Name, err)
	}
	if more := has.Minus(own); !more.IsEmpty() {
		hint := "somebody has written there after the cutover: look at them first"
		if !ask.DryRun {
			hint += "; that server is read-only until then"
		}
		return coded.Refused(coded.CodeErrant, "%s has transactions that this cluster lacks: %s", o.Address(), more).WithHint("%s", hint)
	}
	if ask.DryRun {
		return nil
	}
	if err := f.FollowFor(ctx, mysqlctl.Source{Host: a.cfg.MySQL.Host, Port: a.cfg.MySQL.Port, User: o.User, Password: o.Password, NoTLS: o.Plain}); err != nil {
		return coded.Failed("have %s follow %s: %w", o.Address(), a.cfg.Name, err).WithHint("nothing has changed for the cluster")
	}
	limited, cancel := context.WithTimeout(ctx, catchUp)
	defer cancel()
	for { // until what is written meanwhile arrives at once
		began := time.Now()
		if err := f.Await(limited, own); err != nil {
			return coded.Failed("%s does not get what it has missed: %w", o.Address(), err).
				WithHint("nothing has changed for the cluster. Where its binary logs do not go back that far, copy the data by hand")
		}
		if time.Since(began) < nearBound {
			return nil
		}
		if own, err = md.WaitExecuted(ctx, own); err != nil { // what it has now
			return coded.Failed("read what %s has: %w", a.cfg.Name, err)
		}
	}
}

// nearBound is how late the former source may be when the cluster is closed for it.
const nearBound = 200 * time.Millisecond

// tellHandBack has the coordinator close the cluster for its former source, or only confirm that
// it follows that.
func (a *Agent) tellHandBack(ctx context.Context, confirm bool) error {
	ctx, cancel := context.WithTimeout(ctx, operateBound)
	defer cancel()
	_, err := atCoordinator(ctx, a, api.PathHandBack, a.coord.HandBack, api.CutoverAt{Node: a.id, Confirm: confirm})
	if errors.Is(err, coordinator.ErrNone) {
		return coded.NoQuorum("no coordinator is elected").WithHint("nothing has changed: try again")
	}
	return err
}

// awaitClosed waits until the reign has ended for the former source, or goes on.
func (a *Agent) awaitClosed(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, openedBound)
	defer cancel()
	for began := false; ; {
		s := a.fsm.State()
		began = began || s.Phase == raftfsm.PhaseRevoke
		switch {
		case s.Outside != nil:
			return nil
		case began && s.Phase == raftfsm.PhaseSettled:
			return coded.Busy("the cluster goes on: %s was not closed in time", s.Name(s.Primary)).WithHint("`ha events` says why; end what holds it up and try again")
		}
		if wait.For(ctx, cutoverLook) != nil {
			return coded.Timeout("the cluster is not closed yet").WithHint("`ha status` says what it waits for; then run this again")
		}
	}
}
