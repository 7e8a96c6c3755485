package privileged

import (
	"strings"
	"testing"
	"time"
)

func TestOnlyRecentWritersAreReported(t *testing.T) {
	w, now := writers{}, time.Now()
	w.update(map[string]int64{"idle": 1, "busy": 1, "revoked": 1}, now)
	w.update(map[string]int64{"idle": 1, "busy": 2}, now.Add(time.Minute))
	for after, want := range map[time.Duration]string{time.Minute: "busy idle", reportFor: "busy", 2 * reportFor: ""} {
		if got := strings.Join(w.active(now.Add(after)), " "); got != want {
			t.Errorf("after %s: %q, want %q", after, got, want)
		}
	}
}
