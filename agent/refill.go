package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"ha/agent/node"
	"ha/api"
	"ha/api/stream"
	"ha/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/raftfsm"
)

const (
	// refillAgain is how soon a primary is asked again that does not answer, refillPatience
	// for how long.
	refillAgain    = 100 * time.Millisecond
	refillPatience = time.Second
	// lateState is how long this node may take to hear of what the order rests on that starts
	// its mysqld.
	lateState = 2 * time.Second
	// turnTime is for how long it is one replica's turn to restart its mysqld. The first half
	// of it is for beginning.
	turnTime = 10 * time.Second
)

// memory serves the rows of this primary's MEMORY tables.
func (d *dataReader) memory(ctx context.Context, q api.AskMemory, say func(api.MemoryNote)) {
	r, err := d.a.memoryRows(ctx, d, q)
	if err != nil {
		e := stream.ErrorNote(err)
		say(api.MemoryNote{Error: &e})
		return
	}
	say(api.MemoryNote{Refill: &r})
}

func (a *Agent) memoryRows(ctx context.Context, d *dataReader, q api.AskMemory) (mysqlctl.Refill, error) {
	if s := a.fsm.State(); s.Primary != a.id || s.Phase != raftfsm.PhaseSettled {
		return mysqlctl.Refill{}, coded.Busy("%s is not the settled primary now", a.cfg.Name)
	}
	if why, _ := a.noCopyNow(); why != "" { // who asks has a mysqld to start: it waits for no other
		return mysqlctl.Refill{}, coded.Busy("%s cannot be read: %s", a.cfg.Name, why)
	}
	own, free, err := d.open(ctx)
	if err != nil {
		return mysqlctl.Refill{}, err
	}
	defer free()
	return own.MemoryRows(ctx, q.Tables)
}

// hookRefill lets the node fill its MEMORY tables.
func (a *Agent) hookRefill(c *node.Config) { c.Refill, c.MayRestart = a.refillFrom, a.mayRestart }

// mayRestart says that this replica may stop acknowledging for a moment: it is its turn, by
// the clock, and no other acker has to return first.
func (a *Agent) mayRestart(ctx context.Context) bool {
	s := a.fsm.State()
	data := s.DataMembers()
	turn, into := time.Now().UnixMilli()/turnTime.Milliseconds(), time.Now().UnixMilli()%turnTime.Milliseconds()
	if len(data) == 0 || data[turn%int64(len(data))].ID != a.id || into > turnTime.Milliseconds()/2 {
		return false
	}
	return a.restartView(ctx).MayStop(a.id).WaitFor == ""
}

// refillFrom asks the primary. order is the last one that this node was given. Where there is
// no primary nothing is waited for: the server that is to start may become it.
func (a *Agent) refillFrom(ctx context.Context, order raftfsm.Token, tables []mysqlctl.MemoryTable) (*mysqlctl.Refill, error) {
	var last error
	for began := time.Now(); ; {
		s, patience := a.fsm.State(), refillPatience
		p, known := s.Member(s.Primary)
		switch {
		case s.Epoch < order.Epoch || s.Epoch == order.Epoch && s.AuthIndex < order.Index:
			last, patience = errors.New("who is the primary was not known yet"), lateState
		case !known || s.Phase != raftfsm.PhaseSettled:
			return nil, errors.New("there was no primary then")
		case p.ID == a.id:
			return nil, errors.New("this node was the primary")
		default:
			r, err := askMemory(ctx, a.streams, p.Address, tables)
			if err == nil {
				return r, nil
			}
			last = fmt.Errorf("%s: %w", p.Name, err)
		}
		if time.Since(began) > patience || wait.For(ctx, refillAgain) != nil {
			return nil, last
		}
	}
}

func askMemory(ctx context.Context, client *http.Client, addr string, tables []mysqlctl.MemoryTable) (*mysqlctl.Refill, error) {
	in, err := stream.Open(ctx, client, addr, api.PathMemory, api.AskMemory{Tables: tables})
	if err != nil {
		return nil, err
	}
	defer in.Close()
	var note api.MemoryNote
	switch err := json.NewDecoder(in).Decode(&note); {
	case err != nil:
		return nil, in.Because(err)
	case note.Error != nil:
		return nil, note.Error
	case note.Refill == nil:
		return nil, errors.New("it gave no answer")
	}
	return note.Refill, nil
}
