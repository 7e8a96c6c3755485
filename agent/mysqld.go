package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ha/agent/node/supervisor"
	"ha/agent/restart"
	"ha/api"
	"ha/coded"
	"ha/mysqlctl"
)

const (
	// roleBound is what handing the primary's role over may take before its mysqld is
	// stopped. Nothing has changed where it is not done by then.
	roleBound = 20 * time.Second
	// cleanEnd is what mysqld's orderly end may take: it writes its changed pages.
	cleanEnd = 5 * time.Minute
)

// stopsMysqld is a node that can stop and start its mysqld for a person.
type stopsMysqld interface {
	StopMysqld(ctx context.Context, by string) error
	StopForShutdown(ctx context.Context) error
	StartMysqld(ctx context.Context) error
}

// mysqldJob is what somebody has asked for last, to be done with this node's mysqld.
type mysqldJob struct {
	a        *Agent
	stopping atomic.Bool // mysqld is about to stop, or its restart is not over yet

	mu  sync.Mutex
	id  string
	now api.MysqldDone
	// previousID and previous are of the job before it.
	previousID string
	previous   api.MysqldDone
	// interrupt is set while the job only waits for the node's duties, and ends that wait.
	interrupt func()
	done      chan struct{} // closed when the job has ended
}

func (j *mysqldJob) isStopping(context.Context) (api.MysqldStopping, error) {
	return api.MysqldStopping{Stopping: j.stopping.Load()}, nil
}

func (j *mysqldJob) doing(what string) { j.set(func(d *api.MysqldDone) { d.Doing = what }) }

func (j *mysqldJob) warn(text string) {
	j.set(func(d *api.MysqldDone) {
		if text != "" && !slices.Contains(d.Warnings, text) {
			d.Warnings = append(slices.Clip(d.Warnings), text)
		}
	})
}

func (j *mysqldJob) set(change func(*api.MysqldDone)) {
	j.mu.Lock()
	defer j.mu.Unlock()
	change(&j.now)
}

// take begins what is asked for, once, or tells how far it is.
func (j *mysqldJob) take(_ context.Context, ask api.AskMysqld) (api.MysqldDone, error) {
	a := j.a
	p := a.node.Load()
	switch {
	case ask.Node != string(a.id):
		return api.MysqldDone{}, coded.Failed("%s was asked, and the question is for %s", a.cfg.Name, ask.Node)
	case a.cfg.Witness:
		return api.MysqldDone{}, coded.Usage("%s is a witness: it has no mysqld", a.cfg.Name)
	case p == nil:
		return api.MysqldDone{}, coded.Busy("the agent of %s is starting", a.cfg.Name).WithHint("Try again in a moment.")
	}
	n, ok := (*p).(stopsMysqld)
	if !ok || ask.Do != api.MysqldStop && ask.Do != api.MysqldStart && ask.Do != api.MysqldRestart {
		return api.MysqldDone{}, coded.Usage("%q cannot be done with a mysqld", ask.Do)
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.previousID == ask.ID && ask.ID != "" { // its client still asks: do not do it a second time
		return j.previous, nil
	}
	if j.id != ask.ID {
		if interrupt, done := j.interrupt, j.done; interrupt != nil {
			interrupt()
			j.mu.Unlock()
			<-done
			j.mu.Lock()
		}
		if j.id != "" && !j.now.Done {
			return api.MysqldDone{}, coded.Busy("%s is at it already: %s", a.cfg.Name, j.now.Doing).WithHint("Wait until that is done.")
		}
		j.previousID, j.previous = j.id, j.now
		j.id, j.now = ask.ID, api.MysqldDone{Name: a.cfg.Name, Do: ask.Do, Doing: "it begins"}
		a.log.Info("a person asks for mysqld", "what", ask.Do, "by", ask.By)
		j.done = make(chan struct{})
		go j.do(*p, n, ask)
	}
	now := j.now
	now.Primary = a.primaryName()
	return now, nil
}

// do does it. It goes on whether or not somebody waits for it.
func (j *mysqldJob) do(side nodeSide, n stopsMysqld, ask api.AskMysqld) {
	err := j.run(context.Background(), side, n, ask)
	j.stopping.Store(false)
	if err != nil {
		j.a.log.Warn("what a person asked of mysqld was not done", "what", ask.Do, "err", err)
	}
	j.set(func(d *api.MysqldDone) {
		d.Done, d.Doing, j.interrupt = true, "", nil
		if err != nil {
			d.Failed, d.Exit = err.Error(), coded.ExitCode(err)
		}
		if e := new(coded.Error); errors.As(err, &e) {
			d.Code, d.Hint = e.Word, e.Hint
		}
		close(j.done)
	})
}

func (j *mysqldJob) run(ctx context.Context, side nodeSide, n stopsMysqld, ask api.AskMysqld) error {
	if ask.Do == api.MysqldStart {
		if err := j.start(ctx, n); err != nil {
			return err
		}
		j.set(func(d *api.MysqldDone) { d.Started = true })
		if err := j.awaitDuties(ctx, ackerBound, func(c restart.Cluster) string { return c.MissingAfterStart(j.a.id) }); err != nil {
			j.warn(err.Error())
		}
		return nil
	}
	if ask.Do == api.MysqldRestart {
		if err := j.validate(ctx, side); err != nil {
			return err
		}
	}
	duties, err := j.stop(ctx, side, n, ask)
	if err != nil || ask.Do == api.MysqldStop {
		return err
	}
	if err := j.start(ctx, n); err != nil {
		return err
	}
	return j.awaitDuties(ctx, dutiesBound, func(c restart.Cluster) string { return c.Missing(duties) })
}

func (j *mysqldJob) start(ctx context.Context, n stopsMysqld) error {
	j.doing("mysqld starts")
	ctx, cancel := context.WithTimeout(ctx, j.a.startBound())
	defer cancel()
	return n.StartMysqld(ctx)
}

func (a *Agent) startBound() time.Duration {
	if m := a.cfg.MySQL; m.StartTimeout > 0 && !m.Found.StartTimeout {
		return m.StartTimeout
	}
	return 24 * time.Hour // the node itself ends a start that stands still
}

// stop hands the primary's role over, if this node has it, and stops mysqld then. It returns the
// duties that the node had.
func (j *mysqldJob) stop(ctx context.Context, side nodeSide, n stopsMysqld, ask api.AskMysqld) (restart.Duties, error) {
	a := j.a
	c, err := j.awaitAckers(ctx, ask.Do)
	duties := c.DutiesOf(a.id)
	if err != nil {
		return duties, err
	}
	if others := len(c.State.DataMembers()) > 1; others && a.reigns(side) {
		j.doing("another node becomes the primary")
		hctx, cancel := context.WithTimeout(ctx, roleBound)
		err := a.handOver(hctx, side)
		cancel()
		if err != nil {
			return duties, coded.Refused(coded.CodeNoSuccessor, "%s is the primary, and no other node could take over: %w", a.cfg.Name, err)
		}
		if _, err := j.awaitAckers(ctx, ask.Do); err != nil { // they connect to the new primary
			return duties, err
		}
	}
	j.doing("mysqld ends")
	by := ask.By
	if ask.Do == api.MysqldRestart {
		by = ""
	}
	sctx, cancel := context.WithTimeout(ctx, cleanEnd)
	defer cancel()
	if err := n.StopMysqld(sctx, by); err != nil {
		if errors.Is(err, supervisor.ErrStays) {
			return duties, coded.Busy("%w", err)
		}
		return duties, fmt.Errorf("stop mysqld: %w", err)
	}
	return duties, nil
}

// started answers api.PathStarted.
func (a *Agent) started(ctx context.Context) (mysqlctl.Started, error) {
	p := a.node.Load()
	if a.cfg.Witness {
		return mysqlctl.Started{}, coded.Usage("%s is a witness: it has no mysqld", a.cfg.Name)
	}
	t := a.trust.Load()
	if p == nil || t == nil {
		return mysqlctl.Started{}, coded.Busy("the agent of %s is starting", a.cfg.Name).WithHint("Try again in a moment.")
	}
	server := t.admin
	if server == nil {
		return mysqlctl.Started{}, coded.Failed("how the mysqld of %s is started is not known", a.cfg.Name)
	}
	st, err := server.Started(ctx)
	if err != nil {
		return st, coded.Failed("how mysqld is started is not known: %w", err).WithHint("See mysql.defaults_file and mysql.options in the configuration of %s.", a.cfg.Name)
	}
	return st, nil
}
