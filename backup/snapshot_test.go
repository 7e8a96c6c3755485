package backup

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ha/api"
	"ha/mysqlctl"
	"ha/xtra"
)

// A client that hangs keeps its hold request open, but must not keep the donor's disk space or block other backups.
func TestSnapshotOfAHungClientIsDeleted(t *testing.T) {
	for _, c := range []struct {
		idle           time.Duration
		evict, deleted bool
	}{
		{hungAfter / 2, true, false},
		{hungAfter + time.Minute, true, true},
		{ResumeWithin - time.Minute, false, false},
		{ResumeWithin + 2*time.Minute, false, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			d := &Donor{Server: mysqlctl.Config{DataDir: filepath.Join(t.TempDir(), "mysql")}, Log: slog.New(slog.DiscardHandler)}
			must(t, os.MkdirAll(d.data(), 0o750))
			d.running.Lock()
			s, err := d.newSnapshot(xtra.Manifest{}, api.SnapshotRequest{})
			must(t, err)
			s.held.Store(true)
			time.Sleep(c.idle)
			if c.evict {
				s.evict(t.Context())
			}
			synctest.Wait()
			if fileExists(d.dir()) == c.deleted {
				t.Errorf("%+v: the snapshot exists: %t", c, c.deleted)
			}
			s.hurry()
			<-s.gone
		})
	}
}

func TestDonorWithRecipientsRefusesUnencryptedBackups(t *testing.T) {
	d := &Donor{MustEncrypt: func() bool { return true }}
	for _, serve := range []http.HandlerFunc{d.ServeHTTP, d.serveSnapshot} {
		w := httptest.NewRecorder()
		serve(w, httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", strings.NewReader("{}")))
		if w.Code == http.StatusOK || !strings.Contains(w.Body.String(), "does not send its data unencrypted") {
			t.Errorf("status %d: %s", w.Code, w.Body)
		}
	}
}
