package backup

import (
	"context"
	"errors"
	"fmt"

	"ha/internal/coded"
	"ha/xtra"
)

// ErrStopped means that a backup or restore had begun writing and was stopped because the disk was nearly full.
var ErrStopped = errors.New("stopped before the disk was full")

// requireSpace returns an HA-NO-SPACE error if dir does not have room for need bytes.
func requireSpace(dir string, need int64, hint string) error {
	return noSpace(xtra.CheckSpace(dir, need), hint)
}

// watchSpace calls write, and cancels it when the free space in dir drops to the reserved minimum.
func watchSpace(ctx context.Context, dir, hint string, write func(context.Context) error) error {
	err := xtra.Watch(ctx, dir, write)
	if errors.Is(err, xtra.ErrNoSpace) && coded.CodeOf(err) == "" {
		return noSpace(fmt.Errorf("%w: %w", ErrStopped, err), hint)
	}
	return err
}

func noSpace(err error, hint string) error {
	if errors.Is(err, xtra.ErrNoSpace) {
		return coded.Refused(coded.CodeNoSpace, "%w", err).WithHint("%s", hint)
	}
	return err
}
