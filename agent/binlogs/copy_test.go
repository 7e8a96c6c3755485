package binlogs

import (
	"net/http/httptest"
	"testing"
	"time"

	"ha/api"
	"ha/mysqlctl"
)

type deadlineRecorder struct {
	*httptest.ResponseRecorder
	deadline time.Time
}

func (r *deadlineRecorder) SetWriteDeadline(at time.Time) error {
	r.deadline = at
	return nil
}

// A frozen receiver must not hold the sender forever.
func TestCopyHasAWriteDeadline(t *testing.T) {
	svc := copyService{logs: mysqlctl.New(mysqlctl.Config{DataDir: t.TempDir()}, nil).Binlogs}
	w := &deadlineRecorder{ResponseRecorder: httptest.NewRecorder()}
	if err := svc.send(t.Context(), w, api.AskBinlogCopy{}); err != nil || w.Body.Len() == 0 || w.deadline.IsZero() {
		t.Errorf("%d bytes with the deadline %v: %v", w.Body.Len(), w.deadline, err)
	}
}
