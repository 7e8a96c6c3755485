// This file keeps the rows of an encrypted binary log out of the agent's log, which is not encrypted.

package agentlog

import (
	"context"
	"errors"
	"time"

	"ha/internal/wait"
)

const (
	// encryptedPause is the delay before a source that encrypts is asked again.
	encryptedPause = 5 * time.Second
	// encryptionWait is how long commits wait for the source to say whether its new binary log is encrypted. The wait must
	// end, because MySQL accepts no login while an account statement waits for its acknowledgement.
	encryptionWait = 800 * time.Millisecond
)

// ErrEncrypted means that the log does not receive from a source, because the source encrypts its binary log.
var ErrEncrypted = errors.New("the primary encrypts its binary log, and this log would store the rows in clear")

// checkEncryption returns ErrEncrypted if the binary log that the source has just begun is encrypted. If the source does not
// answer in time, it keeps asking in the background, and passes that error to stop, which must cancel ctx.
func (c *connection) checkEncryption(ctx context.Context, stop context.CancelCauseFunc) error {
	if c.describe == nil {
		return nil
	}
	answered := make(chan struct{})
	go func() {
		defer close(answered)
		info, err := c.describe(ctx)
		for err != nil && wait.Sleep(ctx, connectPause) {
			info, err = c.describe(ctx)
		}
		if info.Encrypted {
			stop(ErrEncrypted)
		}
	}()
	select {
	case <-answered:
	case <-time.After(encryptionWait):
	}
	return context.Cause(ctx)
}

// SourceEncrypts reports whether the last connection failed with ErrEncrypted.
func (l *Log) SourceEncrypts() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.seen.encrypted
}
