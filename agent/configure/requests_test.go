package configure

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"ha/agent/cluster/rpc"
	"ha/config"
	"ha/config/settings"
	"ha/raftfsm"
)

// checkAnswers answers for members whose addresses say how their checks end.
type checkAnswers struct{}

func (checkAnswers) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	switch r.URL.Host {
	case "slow":
		return nil, context.DeadlineExceeded
	case "broken":
		rpc.Reply(w, false, errors.New("too many connections"))
	default:
		rpc.Reply(w, r.URL.Host == "good", nil)
	}
	return w.Result(), nil
}

func TestUncheckedOptionsNameTheCause(t *testing.T) {
	const key = config.OptionPrefix + "back_log"
	for _, c := range []struct{ members, value, want string }{
		{"stopped", "77", "no mysqld is running"},
		{"stopped slow", "77", "slow: timed out"},
		{"broken slow", "77", "too many connections"},
		{"good slow broken", "77", ""},
		{"slow", "", ""},
	} {
		var state raftfsm.State
		for name := range strings.FieldsSeq(c.members) {
			state.Members = append(state.Members, raftfsm.Member{Name: name, Address: name})
		}
		svc := withSecret(t.TempDir(), "one")
		svc.Cluster, svc.HTTP = fixedCluster{state: state}, &http.Client{Transport: checkAnswers{}}
		_, err := svc.askMembers(t.Context(), proposal{Section: settings.Section{Values: map[string]string{key: c.value}}, Changed: []string{key}})
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
