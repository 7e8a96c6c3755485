package cluster

import (
	"fmt"
	"net/url"
	"syscall"
	"testing"

	"ha/agent/component"
	"ha/api"
	"ha/config"
	"ha/internal/coded"
	"ha/raftfsm"
	"ha/raftnode"
	"ha/raftnode/state"
)

func TestEventsQuery(t *testing.T) {
	cn := New(&component.Env{Config: &config.Config{}})
	s := raftfsm.State{Events: []raftfsm.Event{{Index: 2}, {Index: 4}, {Index: 6}}}
	for _, c := range []struct{ after, n, want string }{
		{"", "", "246"}, {"2", "", "46"}, {"3", "9", "46"}, {"6", "", ""},
		{"", "2", "46"}, {"2", "1", "6"}, {"", "0", ""}, {"x", "-1", "246"},
	} {
		out, err := cn.Events(s, "", url.Values{"after": {c.after}, "n": {c.n}})
		got := ""
		for _, e := range out.Events {
			got += fmt.Sprint(e.Index)
		}
		if err != nil || got != c.want || out.Events == nil { // nil would be null in JSON
			t.Errorf("%+v: got %#v, %v", c, out.Events, err)
		}
	}
}

func TestMajority(t *testing.T) {
	for _, c := range []struct {
		voters, reached string
		want            bool
	}{
		{"", "n", false}, {"a", "a", true}, {"ab", "a", false}, {"abc", "ac", true},
		{"abc", "an", false}, {"abc", "ax", false}, {"abcd", "ab", false},
	} {
		servers, reached := []api.RaftServer{{ID: "n"}}, map[raftfsm.NodeID]bool{}
		for _, id := range c.voters {
			servers = append(servers, api.RaftServer{ID: raftfsm.NodeID(id), Voter: true})
		}
		for _, id := range c.reached {
			reached[raftfsm.NodeID(id)] = true
		}
		if got := majority(servers, reached); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}

func TestRaftAddressesAreUnique(t *testing.T) {
	servers := []raftnode.Server{{ID: "a", Addr: "db1:1"}, {ID: "b", Addr: "db2:1"}}
	for address, want := range map[string]string{"db1:1": "db1:1", "db2:1": "db2:1/a", "db3:1": "db3:1"} {
		if got := raftAddress(raftfsm.Member{ID: "a", Address: address}, servers); got != want {
			t.Errorf("%s: got %s, want %s", address, got, want)
		}
	}
}

func TestStoreErrorsHaveCodeAndFix(t *testing.T) {
	for err, want := range map[error]string{
		RaftError(fmt.Errorf("open: %w", raftnode.ErrDamaged)): coded.CodeRaftDamaged,
		RaftError(raftnode.ErrOldStore):                        coded.CodeOldStore,
		RaftError(raftnode.ErrGivenUp):                         coded.CodeLeftBehind,
		RaftError(state.ErrTooNew):                             coded.CodeOldRelease,
		DataDirError("lock", syscall.ENOSPC):                   coded.CodeRaftDisk,
		DataDirError("lock", syscall.EROFS):                    coded.CodeRaftDisk,
	} {
		if got := coded.From(err); got.Code != want || got.Hint == "" {
			t.Errorf("%v: got %s with the hint %q, want %s", err, got.Code, got.Hint, want)
		}
	}
}
