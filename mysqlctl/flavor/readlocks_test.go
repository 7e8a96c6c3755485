package flavor

import (
	"database/sql"
	"errors"
	"io"
	"slices"
	"testing"
)

func TestConfirmedLocksSurviveAFailedQuery(t *testing.T) {
	dump := readLock{session: 7, thread: 1, explicit: sql.NullBool{Bool: true, Valid: true}}
	unknown := readLock{session: 8, thread: 2}
	queries := 0
	got, err := confirmedLocks(t.Context(), func() ([]readLock, error) {
		if queries++; queries > 2 {
			return nil, io.ErrUnexpectedEOF
		}
		return []readLock{dump, unknown}, nil
	})
	if !errors.Is(err, io.ErrUnexpectedEOF) || !slices.Equal(got, []readLock{dump}) {
		t.Errorf("got %+v and %v, want the dump's lock and the error", got, err)
	}
}
