package backup

import (
	"context"
	"fmt"
	"time"

	"ha/api"
	"ha/api/stream"
	"ha/internal/contain"
	"ha/xtra"
)

// runPhase runs one phase of a backup and sends progress messages. The messages also let the client
// and the donor each detect that the other has disconnected.
func runPhase(ctx context.Context, s *xtra.Sender, phase string, run func(ctx context.Context, report func(done, total int64)) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	now := make(chan api.BackupProgress, 1)
	done := make(chan error, 1)
	work := contain.Err(ctx, func() error {
		return run(ctx, func(bytes, total int64) {
			select {
			case <-now:
			default:
			}
			now <- api.BackupProgress{Phase: phase, Done: bytes, Total: total}
		})
	})
	go func() { done <- work() }()
	at := api.BackupProgress{Phase: phase}
	tick := time.NewTicker(stream.Beat)
	defer tick.Stop()
	var lost error
	for {
		if lost == nil {
			if lost = s.Note(stream.NoteProgress, at); lost != nil {
				cancel() // keep waiting for run, which may still write files
			}
		}
		select {
		case err := <-done:
			if lost != nil {
				return fmt.Errorf("the client disconnected: %w", lost)
			}
			return err
		case <-tick.C:
			select {
			case at = <-now:
			default:
			}
		}
	}
}
