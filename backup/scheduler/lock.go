package scheduler

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"time"

	"ha/internal/wait"
	"ha/raftfsm"
)

// backupsPage says whose turn it is to take a backup, and when each node took its last.
const backupsPage = "backups"

type backupsText struct {
	Turn *turn `json:"turn,omitempty"`
	// Taken is when it was begun, by the node's own clock: nobody else reads it.
	Taken map[raftfsm.NodeID]time.Time `json:"taken,omitempty"`
}

// turn is held by a node for as long as it writes other beats. Hosts' clocks differ, so
// others see by their own how long that is ago.
type turn struct {
	Node raftfsm.NodeID `json:"node"`
	Beat int            `json:"beat"`
}

const (
	beatEvery = 20 * time.Second
	// beatBound is after how long without a beat a holder gives up, and turnBound after
	// how long others take the turn from it.
	beatBound = time.Minute
	turnBound = 3 * time.Minute
	// askEvery is how often a node that waits looks for one that was silent.
	askEvery = 5 * time.Second
)

var errNotMyTurn = errors.New("it is another node's turn")

func readBackups(text string) (b backupsText) {
	_ = json.Unmarshal([]byte(text), &b) // what is no page of ours is written anew
	return b
}

func (b backupsText) text() (string, error) {
	text, err := json.Marshal(b)
	return string(text), err
}

// claim takes the turn if nobody has it, or the one who has is the holder that was silent.
func (b backupsText) claim(self raftfsm.NodeID, silent turn) (backupsText, error) {
	if b.Turn != nil && b.Turn.Node != self && *b.Turn != silent {
		return b, errNotMyTurn
	}
	next := turn{Node: self, Beat: 1}
	if b.Turn != nil {
		next.Beat = b.Turn.Beat + 1
	}
	b.Turn = &next
	return b, nil
}

// beat goes on with it.
func (b backupsText) beat(self raftfsm.NodeID) (backupsText, error) {
	if b.Turn == nil || b.Turn.Node != self {
		return b, errNotMyTurn
	}
	b.Turn = &turn{self, b.Turn.Beat + 1}
	return b, nil
}

// end gives it back.
func (b backupsText) end(self raftfsm.NodeID) (backupsText, error) {
	if b.Turn == nil || b.Turn.Node != self {
		return b, errNotMyTurn
	}
	b.Turn = nil
	return b, nil
}

func (svc *Service) writeBackups(ctx context.Context, change func(backupsText) (backupsText, error)) error {
	return svc.Cluster.WritePage(ctx, backupsPage, func(text string) (string, error) {
		b, err := change(readBackups(text))
		if err != nil {
			return "", err
		}
		return b.text()
	})
}

// inTurn runs something while no other node of the cluster does so. It is ended if the
// turn is lost: then this node was cut off, and another one may take it.
func (svc *Service) inTurn(ctx context.Context, run func(context.Context) error) error {
	if err := svc.awaitTurn(ctx); err != nil {
		return err
	}
	held, lose := context.WithCancelCause(ctx)
	defer lose(nil)
	renewing, stop := context.WithCancel(held)
	var renewal sync.WaitGroup
	renewal.Go(func() { svc.keepTurn(renewing, lose) })
	err := run(held)
	if lost := context.Cause(held); err != nil && lost != nil && ctx.Err() == nil {
		err = lost
	}
	stop()
	renewal.Wait()
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	defer cancel()
	if err := svc.writeBackups(last, func(b backupsText) (backupsText, error) { return b.end(svc.ID) }); err != nil {
		svc.Log.Debug("turn not given back: the others wait for its end", "err", err)
	}
	return err
}

func (svc *Service) awaitTurn(ctx context.Context) error {
	var seen turn
	since := time.Now()
	for {
		s, changed := svc.Cluster.Watch()
		holder := turn{}
		if t := readBackups(s.SharedRecord(backupsPage).Text).Turn; t != nil {
			holder = *t
		}
		if holder != seen {
			seen, since = holder, time.Now()
		}
		silent := turn{}
		if _, member := s.Member(holder.Node); !member || time.Since(since) > turnBound {
			silent = holder
		}
		err := svc.writeBackups(ctx, func(b backupsText) (backupsText, error) { return b.claim(svc.ID, silent) })
		if err == nil {
			return nil
		}
		if !errors.Is(err, errNotMyTurn) { // there is no coordinator, or one of an older release
			svc.Log.Debug("no turn to take a backup", "err", err)
			changed = nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-changed:
			_ = wait.For(ctx, time.Second) // much changes
		case <-time.After(askEvery):
		}
	}
}

func (svc *Service) keepTurn(ctx context.Context, lose func(error)) {
	for last := time.Now(); wait.For(ctx, beatEvery) == nil; {
		now := time.Now()
		limited, cancel := context.WithTimeout(ctx, beatEvery)
		err := svc.writeBackups(limited, func(b backupsText) (backupsText, error) { return b.beat(svc.ID) })
		cancel()
		switch {
		case err == nil:
			last = now
		case errors.Is(err, errNotMyTurn):
			lose(errNotMyTurn)
			return
		case time.Since(last) > beatBound:
			lose(errors.New("the cluster cannot be asked whose turn it is: " + err.Error()))
			return
		}
	}
}
