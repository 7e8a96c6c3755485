package agent

import (
	"context"
	"time"

	"ha/agent/coordinator"
	"ha/api"
	"ha/internal/wait"
)

const (
	// maxNotes wait to be told; more than that in a minute tell nobody anything.
	maxNotes = 32
	// noteTries and notePause: a coordinator may have to be elected first.
	noteTries = 120
	notePause = 500 * time.Millisecond
)

// note has something that happened on this node stand in the cluster's events. It
// returns at once; what cannot be told within a minute is in the log only.
func (a *Agent) note(text string) {
	select {
	case a.notes <- text[:min(len(text), coordinator.MaxNote)]:
	default:
		a.log.Warn("too much happens: not in the events", "what", text)
	}
}

// keepNoting tells the coordinator, in order.
func (a *Agent) keepNoting(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case text := <-a.notes:
			a.sendNote(ctx, api.Note{Node: a.id, Text: text})
		}
	}
}

func (a *Agent) sendNote(ctx context.Context, n api.Note) {
	var err error
	for range noteTries {
		limited, cancel := context.WithTimeout(ctx, 2*time.Second)
		_, err = atCoordinator(limited, a, api.PathNote, a.coord.TakeNote, n)
		cancel()
		if err == nil || wait.For(ctx, notePause) != nil {
			return
		}
	}
	a.log.Warn("not in the events", "what", n.Text, "err", err)
}
