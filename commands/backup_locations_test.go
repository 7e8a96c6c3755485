package commands

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"ha/api"
	"ha/raftfsm"
)

func TestNewestState(t *testing.T) {
	const own, coordinators = 1, 2
	for name, c := range map[string]struct {
		node, leader raftfsm.NodeID // what the agent at the coordinator's address says
		want         uint64
	}{
		"the coordinator":       {"b", "b", coordinators},
		"a deposed coordinator": {"b", "", own},
		"another agent":         {"c", "c", own},
	} {
		server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			api.WriteJSON(w, api.Self{Node: c.node, Leader: c.leader, State: raftfsm.State{Version: coordinators}})
		}))
		members := []raftfsm.Member{{ID: "b", Address: server.Listener.Addr().String()}}
		self := api.Self{Node: "a", Leader: "b", State: raftfsm.State{Version: own, Members: members}}
		if got := newestState(t.Context(), server.Client(), &self).Version; got != c.want {
			t.Errorf("%s: version %d, want %d", name, got, c.want)
		}
		server.Close()
	}
}
