// This file detects requests that outdated DNS has led to another node, and reconnects.

package cluster

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptrace"
	"slices"
	"sync"

	"ha/api"
	"ha/internal/hostnames"
	"ha/internal/wire"
	"ha/raftfsm"
	"ha/raftnode/state"
)

// memberTransport detects requests that were sent to one member's address and reached another node. That happens
// when hosts have exchanged IP addresses and DNS is out of date. A busy connection would otherwise stay in the
// pool, and lead to the wrong node long after DNS is correct.
type memberTransport struct {
	http.RoundTripper
	fsm         *state.FSM
	names       *hostnames.Book
	addressOf   func(id string) (string, bool)
	misdirected sync.Map // addresses whose connections must not be reused
}

func (t *memberTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	addr := req.URL.Host
	var remote net.Addr // known only for a request that follows a misdirected one
	if _, redial := t.misdirected.LoadAndDelete(addr); redial {
		req = req.Clone(httptrace.WithClientTrace(req.Context(),
			&httptrace.ClientTrace{GotConn: func(c httptrace.GotConnInfo) { remote = c.Conn.RemoteAddr() }}))
		req.Close = true
	}
	resp, err := t.RoundTripper.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	peer := wire.PeerName(resp.TLS)
	m, isMember := t.fsm.Member(raftfsm.NodeID(peer))
	if m.Address == addr {
		return resp, nil
	}
	if now, _ := t.addressOf(peer); now == addr || !slices.ContainsFunc(t.fsm.State().Members, func(m raftfsm.Member) bool { return m.Address == addr }) {
		return resp, nil
	}
	t.misdirected.Store(addr, true)
	if isMember && remote != nil {
		t.names.Reject(addr, remote)
	}
	if !isMember || req.URL.Path == api.PathPing || req.URL.Path == api.PathJoin { // callers expect a wiped host, and any node can serve these paths
		return resp, nil
	}
	_ = resp.Body.Close()
	return nil, fmt.Errorf("%w: %s leads to %s", wire.ErrOtherNode, addr, m.Name)
}

// CloseIdleConnections is called by [http.Client.CloseIdleConnections].
func (t *memberTransport) CloseIdleConnections() {
	(&http.Client{Transport: t.RoundTripper}).CloseIdleConnections()
}
