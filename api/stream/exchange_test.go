package stream

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/xtra"
)

// exchange returns the response of a sender that reports progress, and then ends with the result 7 or with failure.
func exchange(t *testing.T, failure error) []byte {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		err := Respond(r.Context(), w, 0, func(s *xtra.Sender) (any, error) {
			return 7, errors.Join(s.Note(NoteProgress, api.BackupProgress{Done: 3}), failure)
		})
		if !errors.Is(err, failure) {
			t.Errorf("Respond returned %v, want %v", err, failure)
		}
	}))
	defer server.Close()
	resp, err := api.Send(t.Context(), server.Client(), http.MethodGet, server.URL, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	sent, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return sent
}

func TestExchange(t *testing.T) {
	whole := exchange(t, nil)
	for _, tt := range []struct {
		name       string
		sent       []byte
		wantResult int
		wantExit   int
	}{
		{"a result", whole, 7, 0},
		{"the sender's error", exchange(t, coded.Busy("not now")), 0, coded.ExitBusy},
		{"a broken connection", whole[:len(whole)-20], 0, coded.ExitFailed},
	} {
		var done int64
		var result int
		end, err := xtra.ReceiveBlocks(t.Context(), bytes.NewReader(tt.sent), io.Discard, Notes(func(at api.BackupProgress) error {
			done = at.Done
			return nil
		}))
		err = Result(end, err, &result)
		if result != tt.wantResult || coded.ExitCode(err) != tt.wantExit || err == nil && done != 3 {
			t.Errorf("%s: result %d, progress %d, error %v", tt.name, result, done, err)
		}
	}
}

func TestUnreadableErrorNote(t *testing.T) {
	err := Notes(nil)(noteError, []byte("no JSON"))
	if coded.ExitCode(err) != coded.ExitFailed || !strings.Contains(err.Error(), "no JSON") {
		t.Error(err)
	}
}

// hangUp is a client that disconnects after the first message.
type hangUp struct {
	*httptest.ResponseRecorder
	disconnect func()
}

func (h hangUp) Flush()                         { h.disconnect() }
func (hangUp) SetWriteDeadline(time.Time) error { return nil }

func TestClientMayHangUpOnceItHasTheResult(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	client := hangUp{httptest.NewRecorder(), cancel}
	if err := Respond(ctx, client, 0, func(*xtra.Sender) (any, error) { return 7, nil }); err != nil {
		t.Errorf("the sender has failed: %v", err)
	}
	if end, err := xtra.ReceiveBlocks(t.Context(), client.Body, io.Discard, nil); string(end) != "7" || err != nil {
		t.Errorf("the client got %q, %v", end, err)
	}
}
