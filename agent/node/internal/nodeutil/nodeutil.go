// Package nodeutil holds the timeouts and helpers that the parts of a node share.
package nodeutil

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"ha/internal/wait"
)

const (
	// QueryTimeout limits one query to mysqld. A server that answers none for this long counts as hung.
	QueryTimeout = time.Second
	// SendTimeout limits one call to the coordinator. It must exceed the round trip of a bad network.
	SendTimeout = 2 * time.Second
)

// Signal wakes the reader of a channel of capacity one.
func Signal(ch chan struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

// Sleep waits for d. It returns false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool {
	return wait.For(ctx, d) == nil
}

// WriteDurably writes a small file so that it survives a power loss.
func WriteDurably(path, text string) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	err = errors.Join(err, f.Sync(), f.Close())
	if err != nil {
		return err
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
