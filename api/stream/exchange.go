// This file has both ends of an exchange: data with notes in between, and then a result or an error.

package stream

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"ha/api"
	"ha/internal/coded"
	"ha/xtra"
)

// Kinds of messages that a sender can put between the data in a stream.
const (
	NoteProgress = "progress" // api.BackupProgress
	noteError    = "error"    // coded.Error
)

// Respond answers with a stream that carries what run sends, and then its result or its error. limit is in bytes per
// second, or 0 for none.
func Respond(ctx context.Context, w http.ResponseWriter, limit int64, run func(*xtra.Sender) (any, error)) error {
	s, err := xtra.NewSender(NewWriter(ctx, w, limit))
	if err != nil {
		return err
	}
	defer s.Abort()
	result, err := run(s)
	if err == nil {
		err = s.End(result)
	}
	if err != nil {
		_ = s.Note(noteError, coded.From(err)) // the client may have disconnected
	}
	return err
}

// NoteFunc handles a message between the data of a stream. An error ends the stream.
type NoteFunc = func(kind string, text []byte) error

// Notes returns a handler that passes the sender's progress on, and fails with the sender's error.
func Notes(progress func(api.BackupProgress) error) NoteFunc {
	return func(kind string, text []byte) error {
		switch kind {
		case noteError:
			if own := api.ReadError(text); own != nil {
				return own
			}
			return coded.Failed("the donor failed: %s", text)
		case NoteProgress:
			var at api.BackupProgress
			if err := json.Unmarshal(text, &at); err != nil {
				return err
			}
			return progress(at)
		}
		return nil
	}
}

// Result takes what a receiver of package xtra has returned, and decodes the stream's last message into result.
func Result(end []byte, err error, result any) error {
	if errors.Is(err, xtra.ErrTruncated) {
		return coded.Failed("lost the connection to the donor: %w", err)
	}
	if err != nil {
		return err
	}
	if err := json.Unmarshal(end, result); err != nil {
		return fmt.Errorf("read the donor's result: %w", err)
	}
	return nil
}
