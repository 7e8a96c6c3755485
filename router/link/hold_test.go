package link

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"ha/api/routing"
	"ha/router/proxy"
)

type recorder struct {
	Proxy
	calls string
}

func (r *recorder) AwaitLocks(ctx context.Context)         { r.calls += "L"; <-ctx.Done() }
func (r *recorder) Prepare(context.Context, *proxy.Server) { r.calls += "P" }
func (r *recorder) Hold(context.Context)                   { r.calls += "H" }
func (r *recorder) Release()                               { r.calls += "R" }

func TestSteps(t *testing.T) {
	for steps, want := range map[string]string{"": "", "L": "LR", "LLPH": "LLPHR", "PH": "PHR", "LPHLPH": "LPHHR"} {
		p := &recorder{}
		h := holder{proxy: p, log: slog.New(slog.DiscardHandler)}
		for _, s := range steps {
			h.begin(t.Context(), routing.Step{Request: 1, Locks: s == 'L', Hold: s == 'H', Within: time.Minute}, nil, func() {})
		}
		if h.follow(routing.Cluster{}, proxy.Routes{Primary: &proxy.Server{}}); p.calls != want {
			t.Errorf("%s: %s", steps, p.calls)
		}
	}
}
