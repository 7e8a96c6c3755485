// Package cutover moves the writes from an external server to the cluster that replicates from it, and back again.
// Start at cutover.go. check.go and writers.go have the checks that come before it, and handback.go reverses it.
//
// raftfsm/external.go decides how the cluster replicates until then, and mysqlctl/external operates on the external
// server. Putting a running mysqld under an agent's control is in commands/takeover.
package cutover

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"ha/agent/cluster"
	"ha/agent/cluster/rpc"
	"ha/agent/component"
	"ha/api"
	"ha/health/verify"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/external"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// Service runs one cutover at a time. A cutover that has begun continues even if its client goes away.
type Service struct {
	*component.Env
	conn     *cluster.Conn
	compared Compared
	// sourceClosed is true if the external source has been left read-only, so that no server accepts writes.
	sourceClosed atomic.Bool
	// errant holds the transactions that this node, as the receiver, has and the external source lacks. It is nil before the first check.
	errant atomic.Pointer[gtid.Set]

	mu     sync.Mutex
	jobID  string
	ended  chan struct{}
	result api.Cutover
	err    error
	asked  atomic.Int64 // time of the client's last request, in Unix milliseconds
	check  atomic.Value // string that describes the check in progress
}

// recordPause is the interval between attempts to record a cutover.
const recordPause = 300 * time.Millisecond

// Compared takes the result of a comparison of all data with the external source's, and when it began.
type Compared func(ctx context.Context, began time.Time, result api.VerifyResult)

// New returns the service that carries out `ha cutover` on this node.
func New(env *component.Env, conn *cluster.Conn, compared Compared) *Service {
	return &Service{Env: env, conn: conn, compared: compared}
}

// Run watches the external source. When the agent stops, Run waits briefly for a running cutover, but
// does not interrupt it.
func (svc *Service) Run(ctx context.Context) error {
	component.RunBounded(ctx, svc.watchSource)
	svc.mu.Lock()
	ended := svc.ended
	svc.mu.Unlock()
	component.AwaitStop(ended)
	return nil
}

// Routes serves `ha cutover`.
func (svc *Service) Routes(mux *http.ServeMux) {
	mux.HandleFunc("POST "+api.PathCutover, rpc.Post(svc.handleRequest))
}

const (
	// cutoverLag is the highest replication lag at which a cutover may start, because writes stop until the lag is zero.
	cutoverLag = 2 * time.Second
	// recordTimeout is the timeout for recording the cutover in the replicated state. Once the cutover may have
	// been recorded, the source must not be made writable again.
	recordTimeout = 30 * time.Second
	// writableTimeout is how long the cluster's first primary may take to become writable after a cutover.
	writableTimeout = 30 * time.Second
	// checkTimeout is the timeout for comparing scheduled events and server settings before a cutover.
	checkTimeout = time.Minute
	pollInterval = 5 * time.Millisecond
)

// progressInterval is how long the agent waits for a cutover to finish before it answers the client with the progress.
const progressInterval = time.Second

// setCheck records which check is in progress; "" means none.
func (svc *Service) setCheck(what string) { svc.check.Store(what) }

// clientWaiting reports whether a client is still waiting for the cutover.
func (svc *Service) clientWaiting() bool {
	return time.Since(time.UnixMilli(svc.asked.Load())) < clientTimeout
}

// clientTimeout is how long a client may go without polling before it is considered gone. A cutover that has
// not yet stopped the writes is then canceled.
const clientTimeout = 10 * time.Second

// handleRequest starts a cutover. The client polls by repeating its request, and gets the progress or the result.
func (svc *Service) handleRequest(ctx context.Context, ask api.AskCutover) (api.Cutover, error) {
	svc.asked.Store(time.Now().UnixMilli())
	svc.mu.Lock()
	if svc.jobID != ask.ID {
		select {
		case <-svc.ended:
		default:
			if svc.ended != nil {
				svc.mu.Unlock()
				return api.Cutover{}, coded.Busy("another cutover is in progress").WithHint("wait until it has finished")
			}
		}
		ended := make(chan struct{})
		svc.jobID, svc.ended = ask.ID, ended
		go func() {
			svc.result, svc.err = svc.cutover(context.Background(), ask)
			svc.result.Done = true
			close(ended)
		}()
	}
	ended := svc.ended
	svc.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, progressInterval)
	defer cancel()
	select {
	case <-ended:
		return svc.result, svc.err
	case <-ctx.Done():
		if check, _ := svc.check.Load().(string); check != "" {
			return api.Cutover{Doing: check, Preparing: true}, nil
		}
		doing := "waiting for the source's last transaction"
		if ask.Back {
			doing = "the former source is catching up"
		}
		return api.Cutover{Doing: doing}, nil
	}
}

// cutover makes the external source read-only, waits for its last transaction, and has the cluster take over.
// If a step fails before the cutover is recorded, the source is made writable again.
func (svc *Service) cutover(ctx context.Context, ask api.AskCutover) (api.Cutover, error) {
	if ask.Back {
		ctx, cancel := context.WithTimeout(ctx, catchUpTimeout+ask.Timeout+writableTimeout)
		defer cancel()
		return svc.handBack(ctx, ask)
	}
	s, err := svc.CurrentState(ctx)
	o := s.External
	switch {
	case err != nil:
		return api.Cutover{}, err
	case o == nil:
		return api.Cutover{}, coded.Refused(coded.CodeNoReplica, "this cluster does not replicate from an external source").
			WithHint("`ha status` shows the cluster's state")
	case o.Receiver != svc.ID:
		return api.Cutover{}, coded.Busy("the cutover must run on %s, which has meanwhile become the node that replicates from %s",
			s.Name(o.Receiver), o.Address()).WithHint("try again")
	}
	done := api.Cutover{Source: o.Address()}
	if err := svc.mayCutOver(&s, ask.Off); err != nil {
		return done, err
	}
	var f *external.Server
	if !ask.Off {
		connect, cancel := context.WithTimeout(ctx, checkTimeout)
		defer cancel()
		if f, err = verify.ConnectExternal(connect, o, ask.User, ask.Password); err != nil {
			return done, coded.Refused(coded.CodeNotReady, "%w", err).
				WithHint("use --user to name an account that may make the source read-only; if the source is permanently down: ha cutover --source-is-off")
		}
		defer f.Close()
	}
	check, err := svc.quickChecks(ctx, o, f, ask)
	if err != nil {
		return done, err
	}
	if ask.SkipVerify || ask.Off {
		check.skipComparison(&s)
	} else if err := check.compareData(ctx, &s); err != nil { // the comparison has no timeout; it runs as long as a client is waiting
		return done, err
	}
	acks, err := check.awaitAckers(ctx, ask.DryRun)
	if err != nil {
		return done, err
	}
	done.Plan = cutoverPlan(o.Address(), svc.Config.Name, acks, f)
	check.addTo(&done)
	if ask.DryRun {
		return done, nil
	}
	if err := svc.stillMayCutOver(ctx, o, f, ask); err != nil {
		return done, err
	}
	ctx, cancel := context.WithTimeout(ctx, ask.Timeout+recordTimeout+writableTimeout)
	defer cancel()
	if ask.Off {
		return svc.cutOverAlone(ctx, done)
	}
	svc.Log.Info("making the external source read-only", "addr", o.Address(), "by", ask.By)
	began := time.Now()
	rules := f.ReadOnlyRules()
	if err := f.CloseWrites(ctx); err != nil {
		return done, svc.reopenSource(ctx, f, o, fmt.Errorf("%s could not be made read-only: %w", o.Address(), err),
			"end the sessions that block SET "+rules.Variable+", or use an account that may set it, and try again")
	}
	last, err := svc.awaitLastTransaction(ctx, f, ask.Timeout)
	if err != nil {
		return done, svc.reopenSource(ctx, f,
			o, fmt.Errorf("the last transaction of %s did not arrive: %w", o.Address(), err), "check the lag in `ha status` and try again")
	}
	events, err := mysqlctl.ExternalEventStates(ctx, f)
	if err == nil {
		err = check.own.Events.ExpectEvents(ctx, events)
	}
	if err != nil {
		return done, svc.reopenSource(ctx, f, o, fmt.Errorf("could not save which scheduled events are enabled on %s: %w", o.Address(), err), "try again")
	}
	if err := confirmFinal(ctx, f, last); err != nil {
		return done, svc.reopenSource(ctx, f, o, fmt.Errorf("%s has not stopped taking writes: %w", o.Address(), err), "stop what writes to it, and try again")
	}
	if !rules.Durable {
		addNote(&done, "put "+rules.Variable+"=ON into the my.cnf of "+o.Address()+": otherwise it will accept writes after a restart")
	}
	return svc.recordCutover(ctx, done, last, began, f)
}

// quickChecks runs the checks that need no comparison of data: the source's state, scheduled events and
// settings. f is nil if the source is down.
func (svc *Service) quickChecks(ctx context.Context, o *raftfsm.ExternalSource, f *external.Server, ask api.AskCutover) (*cutoverCheck, error) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	check, err := svc.newCheck(o, f, ask.Discard)
	if err != nil {
		return nil, err
	}
	if ask.Off && svc.probeSource(ctx, *o, false).takesWrites {
		return nil, coded.Refused(coded.CodeNotReady, "%s is not down: it answers and accepts writes", o.Address()).
			WithHint("leave out --source-is-off: the source is then made read-only, and nothing is lost")
	}
	if s := svc.Cluster.CachedState(); f != nil {
		if err := svc.mayClose(ctx, f, &s); err != nil {
			return nil, err
		}
		if err := check.otherWriters(ctx); err != nil {
			return nil, err
		}
	}
	if err := check.memoryTables(ctx); err != nil {
		return nil, err
	}
	return check, check.eventsAndSettings(ctx)
}

// stillMayCutOver repeats the quick checks, because the comparison of data may have taken hours.
func (svc *Service) stillMayCutOver(ctx context.Context, o *raftfsm.ExternalSource, f *external.Server, ask api.AskCutover) error {
	if _, err := svc.quickChecks(ctx, o, f, ask); err != nil {
		return err
	}
	s, err := svc.CurrentState(ctx)
	switch {
	case err != nil:
		return err
	case !svc.clientWaiting():
		return coded.Timeout("the cutover was canceled because the `ha cutover` command is no longer connected").WithHint("nothing has changed: run it again")
	}
	if err := svc.checkSameSource(*o, s.External); err != nil {
		return err
	}
	return svc.mayCutOver(&s, ask.Off)
}

// checkSameSource returns an error if the source or the receiver has changed during the checks, or a doubt has arisen.
// A doubt may have ended, because the cutover's own comparison ends it.
func (svc *Service) checkSameSource(before raftfsm.ExternalSource, now *raftfsm.ExternalSource) error {
	const again = "nothing has changed: try again"
	if now != nil && now.Doubts != before.Doubts {
		return coded.Busy("during the checks, a doubt has arisen whether the cluster has the data of %s", before.Address()).WithHint(again)
	}
	if now != nil {
		before.Doubted = now.Doubted
		before.Cleared = now.Cleared
	}
	if now == nil || *now != before {
		return coded.Busy("%s no longer replicates from %s", svc.Config.Name, before.Address()).WithHint(again)
	}
	return nil
}

// reopenSource makes the source writable again after a failed cutover, and returns the error for the operator. It
// first confirms that the cluster still replicates from the source, because a node may have taken over the writes.
func (svc *Service) reopenSource(ctx context.Context, f *external.Server, o *raftfsm.ExternalSource, why error, next string) error {
	if follows := svc.conn.RecordHandBack(ctx, true); follows != nil {
		return coded.NoQuorum("%w; the source may still be read-only: %w", why, follows).WithHint("%s", reopenHint(o.Address(), f))
	}
	if opened := f.OpenWrites(ctx); opened != nil {
		return coded.Failed("%w; the source may still be read-only: %w", why, opened).WithHint("%s", reopenHint(o.Address(), f))
	}
	return coded.Refused(coded.CodeNotReady, "%w", why).WithHint("%s accepts writes again: %s", o.Address(), next)
}

// reopenHint tells an operator what to do about a source that stays read-only.
func reopenHint(source string, f *external.Server) string {
	return "if, and only if, `ha status` still shows \"follows " + source + "\", make the source writable again: " + f.ReadOnlyRules().Undo
}

// cutoverPlan lists the steps of a cutover. f is nil if the source is down.
func cutoverPlan(source, node, acks string, f *external.Server) []string {
	first := source + " is assumed to be permanently down: transactions that were not replicated are lost"
	if f != nil {
		rules := f.ReadOnlyRules()
		first = source + " becomes read-only until it restarts"
		if rules.Durable {
			first = source + " becomes read-only, also after a restart"
		}
		if rules.EndsSessions {
			first += ", and its clients are disconnected"
		}
		first += "; from this step on, no server accepts writes"
	}
	return []string{first, node + " applies the last transaction", node + " becomes the primary and accepts writes; " + acks}
}

// mayCutOver returns an error if this node cannot become the primary, or lags so much that writes would stop too long.
func (svc *Service) mayCutOver(s *raftfsm.State, off bool) error {
	n := svc.Node()
	if n == nil {
		return coded.Busy("the agent of %s is starting", svc.Config.Name).WithHint("try again in a moment")
	}
	r := n.Report()
	c, unfit := r.Replica, svc.Fitness(raftfsm.UseCutover)
	switch {
	case r.Mysqld != raftfsm.MysqldRunning || c == nil || c.SQLError != "" || !c.SQLRunning:
		return coded.Refused(coded.CodeNotReady, "the replication SQL thread of %s is not running", svc.Config.Name).WithHint("`ha status` shows why")
	case !c.IORunning && !off:
		return coded.Refused(coded.CodeNotReady, "the replication receiver thread of %s is not running: %s", svc.Config.Name, c.IOError).
			WithHint("`ha status` shows what to do; if the source is permanently down: ha cutover --source-is-off")
	case unfit.Code == coded.CodeMaintenance:
		return coded.Refused(unfit.Code, "%s replicates from the source, but is under maintenance", svc.Config.Name).
			WithHint("ha maintenance %s off", svc.Config.Name)
	case unfit.Code != "":
		return coded.Refused(coded.CodeNotReady, "%s replicates from the source, but cannot become the primary (%s): %s", svc.Config.Name,
			unfit.Code, unfit.Text).WithHint("fix that problem, or let another node replicate from the source: `ha status`")
	case c.Lag > cutoverLag && !off:
		return coded.Refused(coded.CodeNotReady, "%s lags by %s, and a cutover would block writes for that long", svc.Config.Name, c.Lag.Round(time.Second)).
			WithHint("wait until it has caught up: `ha status`")
	case len(s.Rebuilds) > 0:
		return coded.Busy("a rebuild is in progress").WithHint("wait until it has finished: ha rebuild status")
	}
	return nil
}

// mayClose checks that the source may be made read-only: no other cutover holds its lock, it has all of this node's
// transactions, and it is not itself a replica. It takes that lock.
func (svc *Service) mayClose(ctx context.Context, f *external.Server, s *raftfsm.State) error {
	if err := f.LockCutover(ctx); err != nil {
		return coded.Busy("%w", err).WithHint("wait until the other cutover has finished")
	}
	r := svc.LastReport()
	own, err := missingAtSource(ctx, f, r.Executed.Minus(r.NoOps))
	if err != nil {
		return coded.Failed("read the source's gtid_executed: %w", err)
	}
	own = own.Minus(svc.findNoOps(ctx, own))
	if !own.IsEmpty() {
		return coded.Refused(coded.CodeErrant, "%s has transactions that its source lacks: %s", svc.Config.Name, own).
			WithHint("%s", errantAdvice(svc.Config.Name))
	}
	return refuseChainedSource(ctx, f, s)
}

// refuseChainedSource returns an error if the external source itself replicates from a server outside the cluster.
func refuseChainedSource(ctx context.Context, f *external.Server, s *raftfsm.State) error {
	sources, err := f.Sources(ctx)
	if err != nil {
		return coded.Failed("read the source's replication channels: %w", err)
	}
	for _, from := range sources {
		if !slices.ContainsFunc(s.Members, func(m raftfsm.Member) bool { return net.JoinHostPort(m.MySQLHost, strconv.Itoa(m.MySQLPort)) == from }) {
			return coded.Refused(coded.CodeNotReady, "the source is itself a replica of %s, which would keep accepting writes", from).
				WithHint("make this cluster replicate from that upstream server instead, or stop replication on the source: STOP REPLICA; RESET REPLICA ALL")
		}
	}
	return nil
}

// awaitLastTransaction waits until this node has applied the read-only source's last transaction.
func (svc *Service) awaitLastTransaction(ctx context.Context, f *external.Server, limit time.Duration) (gtid.Set, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	last, err := f.Executed(ctx)
	if err != nil {
		return last, err
	}
	_, err = svc.Node().Mysqld.Replica.WaitExecuted(ctx, last)
	return last, err
}

// cutOverAlone cuts over without the source, which an operator has declared down. The cluster keeps the
// transactions that it has received so far.
func (svc *Service) cutOverAlone(ctx context.Context, done api.Cutover) (api.Cutover, error) {
	began := time.Now()
	executed, err := svc.Node().Mysqld.Replica.Drain(ctx)
	if err != nil {
		return done, coded.Refused(coded.CodeNotReady, "%s cannot apply its relay log: %w", svc.Config.Name, err).WithHint("`ha status` shows why")
	}
	addNote(&done, "never start "+done.Source+" as a writable server: its writes would not reach the cluster")
	return svc.recordCutover(ctx, done, executed, began, nil)
}

// recordCutover retries until the coordinator has recorded the cutover, then waits for the primary. f is nil
// if the source is down.
func (svc *Service) recordCutover(ctx context.Context, done api.Cutover, last gtid.Set, began time.Time, f *external.Server) (api.Cutover, error) {
	off := f == nil
	at := api.CutoverAt{Node: svc.ID, Floor: last, Off: off}
	for until := time.Now().Add(recordTimeout); ; {
		err := svc.conn.RecordCutover(ctx, at)
		if err == nil {
			break
		}
		if e, ok := errors.AsType[*coded.Error](err); ok && off && e.Code == coded.CodeBehind {
			return done, err
		}
		if time.Now().After(until) || wait.For(ctx, recordPause) != nil {
			hint := "when `ha status` shows a coordinator, run `ha cutover` again"
			if !off {
				hint += ", or: " + reopenHint(done.Source, f)
			}
			return done, coded.NoQuorum("%s is read-only, and it is unknown whether the cutover was recorded: %w", done.Source, err).WithHint("%s", hint)
		}
	}
	for until := time.Now().Add(writableTimeout); time.Now().Before(until); {
		if s := svc.Cluster.CachedState(); s.Primary != "" && svc.serves(&s) {
			done.Primary, done.ClosedMS = s.Name(s.Primary), time.Since(began).Milliseconds()
			return done, nil
		}
		if wait.For(ctx, pollInterval) != nil {
			break
		}
	}
	return done, coded.Timeout("the cluster has taken over from %s, but its primary is not writable yet", done.Source).
		WithHint("`ha status` shows what it is waiting for")
}

// serves reports whether the primary accepts writes. If the primary is another node, a completed promotion
// is taken as proof.
func (svc *Service) serves(s *raftfsm.State) bool {
	if s.Primary != svc.ID {
		return s.Phase == raftfsm.PhaseSettled
	}
	r := svc.LastReport()
	return r.Mysqld == raftfsm.MysqldRunning && !r.SuperReadOnly && !r.ReadOnly
}
