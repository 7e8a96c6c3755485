package cutover

import (
	"context"
	"errors"
	"time"

	"ha/api"
	"ha/health/verify"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/external"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// catchUpTimeout limits how long the former source may take to catch up with the cluster, which stays writable.
const catchUpTimeout = time.Hour

// handBack returns the writes to the former external source. That server first catches up as a replica. Then
// the cluster becomes read-only, and the server is made writable once it has applied the last transaction.
func (svc *Service) handBack(ctx context.Context, ask api.AskCutover) (api.Cutover, error) {
	s, err := svc.CurrentState(ctx)
	if err != nil {
		return api.Cutover{}, err
	}
	o := s.FormerExternal
	if s.External != nil { // an earlier attempt made the cluster read-only, but not the source writable
		o = s.External
	}
	if o == nil {
		return api.Cutover{}, coded.Refused(coded.CodeNoReplica, "this cluster has never replicated from an external source").
			WithHint("writes can be handed back only after `ha cutover` has moved them to this cluster")
	}
	if now := s.WithReceiverAsPrimary(); now.Primary != svc.ID || now.Phase != raftfsm.PhaseSettled {
		return api.Cutover{}, coded.Busy("%s is not the primary, or a change of primary is in progress", svc.Config.Name).
			WithHint("try again when `ha status` shows a primary")
	}
	done := api.Cutover{Source: o.Address(), Plan: []string{
		o.Address() + " replicates from " + svc.Config.Name + " and catches up",
		svc.Config.Name + " becomes read-only; from this step on, no server accepts writes",
		o.Address() + " applies the last transaction and accepts writes; the cluster replicates from it",
	}}
	f, err := verify.ConnectExternal(ctx, o, ask.User, ask.Password)
	if err != nil {
		return done, coded.Refused(coded.CodeNotReady, "%w", err).
			WithHint("make sure that the former source is running, and use --user to name an account with all privileges on it")
	}
	defer f.Close()
	if err := f.LockCutover(ctx); err != nil {
		return done, coded.Busy("%w", err).WithHint("wait until the other cutover has finished")
	}
	if err := refuseChainedSource(ctx, f, &s); err != nil {
		return done, err
	}
	check, err := svc.newCheck(o, f, ask.Discard)
	if err == nil {
		err = check.checkHandBack(ctx)
	}
	if err != nil {
		return done, err
	}
	check.addTo(&done)
	if s.External == nil {
		if err := svc.catchUpSource(ctx, f, o, ask); err != nil {
			return done, err
		}
	}
	if ask.DryRun {
		return done, nil
	}
	if !svc.clientWaiting() {
		return done, coded.Timeout("the writes were not handed back to %s, because the `ha cutover` command is no longer connected", o.Address()).
			WithHint("that server keeps replicating from the cluster: run this command again")
	}
	began := time.Now()
	if err := svc.conn.RecordHandBack(ctx, false); err != nil {
		return done, err
	}
	if err := svc.awaitClosed(ctx); err != nil {
		return done, err
	}
	s = svc.Cluster.CachedState()
	limited, cancel := context.WithTimeout(ctx, ask.Timeout)
	defer cancel()
	if err := f.Await(limited, s.Floor); err != nil {
		return done, coded.Failed("%s was not made writable: %w", o.Address(), err).
			WithHint("the cluster is read-only and has every transaction. " +
				"Repair that server and run this again, or continue with the cluster: ha cutover --source-is-off")
	}
	events, eventsErr := check.own.Events.EventStates(ctx) // the cluster is read-only, so the states are final
	if err := errors.Join(f.Leave(ctx), f.OpenWrites(ctx)); err != nil {
		return done, coded.Failed("make %s writable: %w", o.Address(), err).WithHint("that server has every transaction: run %s on it", f.ReadOnlyRules().Undo)
	}
	done.Primary, done.ClosedMS = o.Address(), time.Since(began).Milliseconds()
	if eventsErr == nil {
		eventsErr = mysqlctl.RestoreExternalEvents(ctx, f, events)
	}
	if eventsErr != nil {
		addNote(&done, "enable the events that should run on "+o.Address()+" with ALTER EVENT, because enabling them automatically failed: "+eventsErr.Error())
	}
	return done, nil
}

// catchUpSource makes the former source replicate from this primary until it has caught up.
func (svc *Service) catchUpSource(ctx context.Context, f *external.Server, o *raftfsm.ExternalSource, ask api.AskCutover) error {
	if !ask.DryRun { // no client may write to the former source while it catches up
		if err := f.CloseWrites(ctx); err != nil {
			return coded.Refused(coded.CodeNotReady, "%s was not made read-only: %w", o.Address(), err)
		}
	}
	has, err := f.Executed(ctx)
	if err != nil {
		return coded.Failed("read gtid_executed of %s: %w", o.Address(), err)
	}
	md := svc.Node().Mysqld
	own, err := md.Replica.WaitExecuted(ctx, gtid.Set{}) // returns the current gtid_executed
	if err != nil {
		return coded.Failed("read gtid_executed of %s: %w", svc.Config.Name, err)
	}
	if more := has.Beyond(own); !more.IsEmpty() {
		hint := "a client wrote to the former source after the cutover: inspect those transactions first"
		if !ask.DryRun {
			hint += "; the former source has been left read-only"
		}
		return coded.Refused(coded.CodeErrant, "%s has transactions that this cluster lacks: %s", o.Address(), more).WithHint("%s", hint)
	}
	if ask.DryRun {
		return nil
	}
	if err := f.FollowFor(ctx,
		mysqlctl.Source{Host: svc.Config.MySQL.Host, Port: svc.Config.MySQL.Port, User: o.User, Password: o.Password, NoTLS: o.Plain}); err != nil {
		return coded.Failed("make %s replicate from %s: %w", o.Address(), svc.Config.Name, err).WithHint("nothing has changed for the cluster")
	}
	limited, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	for { // until the lag is below handBackLag
		began := time.Now()
		if err := f.Await(limited, own); err != nil {
			return coded.Failed("%s cannot catch up: %w", o.Address(), err).
				WithHint("nothing has changed for the cluster. If the cluster's binary logs do not go back far enough, copy the data manually")
		}
		if time.Since(began) < handBackLag {
			return nil
		}
		if own, err = md.Replica.WaitExecuted(ctx, own); err != nil { // returns the current gtid_executed
			return coded.Failed("read gtid_executed of %s: %w", svc.Config.Name, err)
		}
	}
}

// handBackLag is the replication lag that the former source must get below before the cluster is made read-only.
const handBackLag = 200 * time.Millisecond

// awaitClosed waits until the cluster has become read-only so that the former source can take over. It fails
// if the primary could not be made read-only.
func (svc *Service) awaitClosed(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, writableTimeout)
	defer cancel()
	for began := false; ; {
		s := svc.Cluster.CachedState()
		began = began || s.Phase == raftfsm.PhaseRevoke
		switch {
		case s.External != nil:
			return nil
		case began && s.Phase == raftfsm.PhaseSettled:
			return coded.Busy("the cluster continues to accept writes: %s could not be made read-only in time", s.Name(s.Primary)).
				WithHint("`ha events` shows why; end the sessions that block the primary, and try again")
		}
		if wait.For(ctx, pollInterval) != nil {
			return coded.Timeout("the cluster is not read-only yet").WithHint("`ha status` shows what it is waiting for; then run this again")
		}
	}
}
