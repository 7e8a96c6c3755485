package restart

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"ha/agent/cluster/rpc"
	"ha/agent/component"
	"ha/agent/node/supervisor"
	"ha/agent/restart/shutdown"
	"ha/api"
	"ha/config/host"
	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/raftfsm"
)

// Coordinator is the part of the cluster connection that is needed to stop a primary.
type Coordinator interface {
	RequestHandOver(ctx context.Context) error
	LeaveLeadership(ctx context.Context)
	RaftServers() []raftfsm.RaftServer
}

// Service stops, starts and restarts this node's mysqld on request, and prepares the host for a shutdown.
// It runs one request at a time.
type Service struct {
	*component.Env
	component.Defaults
	conn Coordinator

	stops    stops
	progress progress

	mu    sync.Mutex
	jobID string
	now   api.MysqldDone
	// previousID and previous hold the ID and result of the previous request, whose client may still be polling.
	previousID string
	previous   api.MysqldDone
	// interrupt ends the current request early. It is set only while waiting for mysqld to resume replicating.
	interrupt func()
	done      chan struct{} // closed when the job has ended
}

const (
	// switchoverTimeout limits the switchover that precedes stopping a primary's mysqld. If it expires, mysqld keeps running.
	switchoverTimeout = 20 * time.Second
	// handOverInterval is the interval at which a primary that is about to stop repeats its request for a switchover.
	handOverInterval = 500 * time.Millisecond
	// slotLength is the length of the time slots in which replicas take turns to restart mysqld automatically.
	// A replica may begin its restart only in the first half of its slot.
	slotLength = 10 * time.Second
)

// NewService returns the service.
func NewService(env *component.Env, conn Coordinator) *Service { return &Service{Env: env, conn: conn} }

// Run waits until the agent stops, and then gives a running request a moment to finish.
func (svc *Service) Run(ctx context.Context) error {
	<-ctx.Done()
	svc.mu.Lock()
	done := svc.done
	svc.mu.Unlock()
	component.AwaitStop(done)
	return nil
}

// Routes serves `ha mysqld`.
func (svc *Service) Routes(mux *http.ServeMux) {
	mux.HandleFunc("GET "+api.PathStarted, rpc.Get(svc.started))
	mux.HandleFunc("POST "+api.PathMysqld, rpc.Post(svc.handleRequest))
	mux.HandleFunc("GET "+api.PathMysqld, rpc.Get(svc.isStopping))
}

// LocalRoutes serves the commands that run when the host stops.
func (svc *Service) LocalRoutes(mux *http.ServeMux) {
	mux.HandleFunc("POST "+api.PathStepDown, rpc.Post(svc.stepDown))
	mux.HandleFunc("POST "+api.PathStopTogether, rpc.Post(svc.stopTogether))
	mux.HandleFunc("POST "+api.PathStopForShutdown, rpc.Post(svc.stopForShutdown))
}

// FillReport adds whether mysqld is being shut down or restarted on request.
func (svc *Service) FillReport(r *raftfsm.Report) {
	r.Stopping, r.Restart = svc.stops.begun.positive(), svc.progress.observe(r.Mysqld)
}

func (svc *Service) isStopping(context.Context) (api.MysqldStopping, error) {
	return api.MysqldStopping{Stopping: svc.stops.any()}, nil
}

func (svc *Service) doing(what string) { svc.set(func(d *api.MysqldDone) { d.Doing = what }) }

func (svc *Service) warn(text string) {
	svc.set(func(d *api.MysqldDone) {
		if text != "" && !slices.Contains(d.Warnings, text) {
			d.Warnings = append(slices.Clip(d.Warnings), text)
		}
	})
}

func (svc *Service) set(change func(*api.MysqldDone)) {
	svc.mu.Lock()
	defer svc.mu.Unlock()
	change(&svc.now)
}

// nodeWithMysqld returns this host's node. It fails on a witness, and while the agent is starting.
func (svc *Service) nodeWithMysqld() (*component.LocalNode, error) {
	if svc.Config.Witness {
		return nil, coded.Usage("%s is a witness: it has no mysqld", svc.Config.Name)
	}
	if n := svc.Node(); n != nil {
		return n, nil
	}
	return nil, coded.Busy("the agent of %s is starting", svc.Config.Name).WithHint("Try again in a moment.")
}

// handleRequest begins to start, stop or restart mysqld. If the request is repeated, it only returns the progress.
func (svc *Service) handleRequest(_ context.Context, ask api.AskMysqld) (api.MysqldDone, error) {
	if ask.Node != string(svc.ID) {
		return api.MysqldDone{}, coded.Failed("%s received a request that is meant for node %s", svc.Config.Name, ask.Node)
	}
	n, err := svc.nodeWithMysqld()
	if err != nil {
		return api.MysqldDone{}, err
	}
	if ask.Do != api.MysqldStop && ask.Do != api.MysqldStart && ask.Do != api.MysqldRestart {
		return api.MysqldDone{}, coded.Usage("unknown mysqld action %q: use start, stop or restart", ask.Do)
	}
	svc.mu.Lock()
	defer svc.mu.Unlock()
	if svc.previousID == ask.ID && ask.ID != "" { // the client of the previous job is still polling, so return that job's result
		return svc.previous, nil
	}
	if svc.jobID != ask.ID {
		if interrupt, done := svc.interrupt, svc.done; interrupt != nil {
			interrupt()
			svc.mu.Unlock()
			<-done
			svc.mu.Lock()
		}
		if svc.jobID != "" && !svc.now.Done {
			return api.MysqldDone{}, coded.Busy("%s is busy with another request: %s", svc.Config.Name, svc.now.Doing).WithHint("Wait until it has finished.")
		}
		svc.previousID, svc.previous = svc.jobID, svc.now
		svc.jobID, svc.now = ask.ID, api.MysqldDone{Name: svc.Config.Name, Do: ask.Do, Doing: "starting the request"}
		svc.Log.Info("an operator asked to start, stop or restart mysqld", "what", ask.Do, "by", ask.By)
		svc.done = make(chan struct{})
		go svc.do(n, ask)
	}
	now := svc.now
	now.Primary = svc.primaryName()
	return now, nil
}

// do starts, stops or restarts mysqld as requested. It continues even if the client disconnects.
func (svc *Service) do(n component.Node, ask api.AskMysqld) {
	err := svc.run(context.Background(), n, ask)
	if err != nil {
		svc.Log.Warn("the requested start, stop or restart of mysqld failed", "what", ask.Do, "err", err)
	}
	svc.set(func(d *api.MysqldDone) {
		d.Done = true
		d.Doing = ""
		svc.interrupt = nil
		if err != nil {
			d.Failed, d.Exit = err.Error(), coded.ExitCode(err)
		}
		if e := new(coded.Error); errors.As(err, &e) {
			d.Code, d.Hint = e.Code, e.Hint
		}
		close(svc.done)
	})
}

func (svc *Service) run(ctx context.Context, n component.Node, ask api.AskMysqld) error {
	if ask.Do == api.MysqldRestart && ask.Process != "" {
		return svc.replace(ctx, ask)
	}
	if ask.Do == api.MysqldStart {
		if err := svc.start(ctx, n); err != nil {
			return err
		}
		svc.set(func(d *api.MysqldDone) { d.Started = true })
		if err := svc.awaitDuties(ctx, ackerTimeout, func(c Cluster) string { return c.MissingAfterStart(svc.ID) }); err != nil {
			svc.warn(err.Error())
		}
		return nil
	}
	if ask.Do == api.MysqldRestart {
		if err := svc.validate(ctx, n); err != nil {
			return err
		}
	}
	defer svc.stops.announced.add()()
	duties, err := svc.stop(ctx, n, ask)
	if err != nil || ask.Do == api.MysqldStop {
		return err
	}
	if err := svc.start(ctx, n); err != nil {
		return err
	}
	return svc.awaitDuties(ctx, dutiesTimeout, func(c Cluster) string { return c.Missing(duties) })
}

func (svc *Service) start(ctx context.Context, n component.Node) error {
	svc.doing("starting mysqld")
	ctx, cancel := context.WithTimeout(ctx, svc.startTimeout())
	defer cancel()
	svc.progress.enter(raftfsm.Restarting)
	before := host.ReadClusterOptions(svc.Config)
	err := n.StartMysqld(ctx)
	if err == nil {
		svc.progress.enter(raftfsm.Restarted)
		if now := host.ReadClusterOptions(svc.Config); now.StartFailed && (!before.StartFailed || !maps.Equal(before.Wanted, now.Wanted)) {
			return &coded.Error{Exit: coded.ExitFailed, Code: coded.CodeClusterOptions, Msg: "the server runs with its former options, because " + now.Rejected,
				Hint: "Correct or remove the option with `ha config set`."}
		}
		return nil
	}
	svc.progress.enter("")
	if errors.Is(err, supervisor.ErrLeftDown) {
		return underMaintenance(svc.Config.Name, "started")
	}
	return err
}

func underMaintenance(name, action string) error {
	return coded.Refused(coded.CodeMaintenance, "%s is under maintenance, so its mysqld was not %s", name, action).
		WithHint("The agent manages mysqld again after `ha maintenance %s off`.", name)
}

func (svc *Service) startTimeout() time.Duration {
	if m := svc.Config.MySQL; m.StartTimeout > 0 && !m.Found.StartTimeout {
		return m.StartTimeout
	}
	return 24 * time.Hour // the node aborts a start that makes no progress
}

// stop hands over the primary role, if this node has it, and then stops mysqld. It returns what the node was
// doing for the cluster before the stop.
func (svc *Service) stop(ctx context.Context, n component.Node, ask api.AskMysqld) (Duties, error) {
	c, err := svc.awaitAckers(ctx, ask.Do)
	duties := c.DutiesOf(svc.ID)
	if err != nil {
		return duties, err
	}
	if others := len(c.State.DataMembers()) > 1; others && svc.isPrimary(n) {
		svc.doing("switching over to another node")
		hctx, cancel := context.WithTimeout(ctx, switchoverTimeout)
		err := svc.handOver(hctx, n)
		cancel()
		if err != nil {
			return duties, coded.Refused(coded.CodeNoSuccessor, "%s is the primary, and no other node could take over: %w", svc.Config.Name, err)
		}
		if _, err := svc.awaitAckers(ctx, ask.Do); err != nil { // wait for the replicas to connect to the new primary
			return duties, err
		}
	}
	by := ask.By
	if ask.Do == api.MysqldRestart {
		by = ""
		s := svc.Cluster.CachedState() // read last, because the maintenance may have begun while the restart waited
		if m, _ := s.Member(svc.ID); m.Maintained() {
			return duties, underMaintenance(m.Name, "restarted")
		}
	}
	return duties, svc.shutDown(ctx, n, by)
}

// shutDown stops mysqld. by names the operator who keeps it down, and is empty for a restart.
func (svc *Service) shutDown(ctx context.Context, n component.Node, by string) error {
	svc.doing("stopping mysqld")
	if by == "" {
		svc.progress.enter(raftfsm.Restarting)
	}
	defer svc.BeginShutdown(ctx)()
	sctx, cancel := context.WithTimeout(ctx, shutdown.CleanStopTimeout)
	defer cancel()
	if err := n.StopMysqld(sctx, by); err != nil {
		svc.progress.enter("")
		if errors.Is(err, supervisor.ErrStillRunning) {
			return coded.Busy("%w", err)
		}
		return fmt.Errorf("stop mysqld: %w", err)
	}
	return nil
}

// started returns the options with which this node's mysqld is started.
func (svc *Service) started(ctx context.Context) (mysqlctl.Started, error) {
	n, err := svc.nodeWithMysqld()
	if err != nil {
		return mysqlctl.Started{}, err
	}
	if n.Admin == nil {
		return mysqlctl.Started{}, coded.Failed("cannot determine the startup options of the mysqld of %s", svc.Config.Name)
	}
	st, err := n.Admin.Options.Started(ctx)
	if err != nil {
		return st, coded.Failed("cannot determine mysqld's startup options: %w", err).
			WithHint("See mysql.defaults_file and mysql.options in the configuration of %s.", svc.Config.Name)
	}
	return st, nil
}
