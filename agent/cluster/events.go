package cluster

import (
	"context"
	"errors"
	"time"

	"ha/agent/cluster/rpc"
	"ha/agent/coordinator"
	"ha/api"
	"ha/health/status/explain"
	"ha/internal/wait"
	"ha/raftfsm"
)

const (
	// maxQueuedEvents limits how many events may wait for delivery to the coordinator.
	maxQueuedEvents = 32
	// eventAttempts and eventRetryDelay control retries of sending an event. Together they last longer than an election.
	eventAttempts   = 120
	eventRetryDelay = 500 * time.Millisecond
)

// Record adds an event about this node to the cluster's events. It returns at once. An event that cannot
// be delivered within a minute is only logged.
func (cn *Conn) Record(text string) {
	select {
	case cn.events <- text[:min(len(text), coordinator.MaxEventText)]:
	default:
		cn.Log.Warn("event dropped: too many events are queued", "what", text)
	}
}

// deliverEvents delivers queued events to the coordinator, in order.
func (cn *Conn) deliverEvents(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case text := <-cn.events:
			cn.deliverEvent(ctx, text)
		}
	}
}

func (cn *Conn) deliverEvent(ctx context.Context, text string) {
	var err error
	for range eventAttempts {
		limited, cancel := context.WithTimeout(ctx, 2*time.Second)
		err = cn.RecordNow(limited, text)
		cancel()
		if err == nil || wait.For(ctx, eventRetryDelay) != nil {
			return
		}
	}
	cn.Log.Warn("event dropped: cannot deliver it to the coordinator", "what", text, "err", err)
}

// RecordNow adds an event about this node to the cluster's events, and waits for the coordinator.
func (cn *Conn) RecordNow(ctx context.Context, text string) error {
	_, err := atCoordinator(ctx, cn, api.PathNote, cn.Coordinator.RecordEvent, api.Note{Node: cn.ID, Text: text})
	return err
}

// primarySettled is called by the coordinator when a change of primary is complete. It saves the coordinator's
// observations for `ha explain`, because a later coordinator would not know them.
func (cn *Conn) primarySettled(took time.Duration, switchover bool) {
	cn.outage(took, switchover)
	s, v, _, leading := cn.Coordinator.Status()
	if !leading {
		return
	}
	seen := explain.Observe(&s, &v)
	select {
	case cn.failovers <- seen:
	default: // the queue is full; drop the observation so that the coordinator is not blocked
	}
}

// saveFailovers stores the queued details of failovers in the replicated state, where `ha explain` reads them.
func (cn *Conn) saveFailovers(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case seen := <-cn.failovers:
			limited, cancel := context.WithTimeout(ctx, rpc.CoordinatorTimeout)
			if err := cn.WriteSharedRecord(limited, explain.Page, func(text string) (string, error) { return explain.Add(text, seen) }); err != nil {
				cn.Log.Debug("cannot save the details of a failover", "epoch", seen.Epoch, "err", err)
			}
			cancel()
		}
	}
}

// recordAttempts is how often WriteSharedRecord tries when other agents change the same record at the same time.
const recordAttempts = 10

// WriteSharedRecord updates a record that all agents share. change maps the current text to the new text, and is
// called again if another agent wrote the record first.
func (cn *Conn) WriteSharedRecord(ctx context.Context, key string, change func(text string) (string, error)) error {
	s, err := cn.LatestState(ctx) // in an older copy, a change may look like none
	if err != nil {
		return err
	}
	for p, try := s.SharedRecord(key), 1; ; try++ {
		next, err := change(p.Text)
		if err != nil || next == p.Text {
			return err
		}
		record := raftfsm.SharedRecord{Key: key, Text: next, Index: p.Index} // the index makes a repeated write harmless
		now, err := acrossElections(ctx, func(ctx context.Context) (raftfsm.SharedRecord, error) {
			return atCoordinator(ctx, cn, api.PathPage, cn.Coordinator.WriteRecord, record)
		})
		switch {
		case err != nil:
			return err
		case now.Text == next:
			return nil
		case try == recordAttempts || ctx.Err() != nil:
			return errors.Join(errors.New("cannot update the shared record "+key+": other agents keep changing it"), ctx.Err())
		}
		p = now
	}
}
