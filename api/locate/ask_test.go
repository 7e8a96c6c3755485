package locate

import (
	"fmt"
	"log/slog"
	"net/http"
	"testing"
	"time"

	"ha/api"
	"ha/internal/wire"
)

func TestAsk(t *testing.T) {
	id, err := wire.NewIdentity(wire.DeriveKeys("right"), "agent")
	if err != nil {
		t.Fatal(err)
	}
	agent, err := wire.Listen(t.Context(), "127.0.0.1:0", id, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer agent.Close()
	go func() {
		_ = agent.Serve(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"primary": "n1"}`) }))
	}()
	for _, c := range []struct {
		secret  string
		timeout time.Duration
		want    string
	}{{"right", time.Minute, "n1"}, {"wrong", time.Minute, ""}, {"right", 0, ""}} {
		st, err := Ask[api.Status](t.Context(), Cluster{Secret: c.secret, Addrs: []string{agent.Addr().String()}}, api.PathStatus, c.timeout)
		if st.Primary != c.want || (err != nil) != (c.want == "") {
			t.Errorf("%+v: got %q, %v", c, st.Primary, err)
		}
	}
}
