// This file closes the connections that were authenticated with a retired secret.

package wire

import (
	"crypto/tls"
	"net"
	"net/http"
)

// A connection can stay open after the secret that authenticated it has been retired. This file closes
// such connections, without failing the requests of members that take part in the secret rotation.

// requireTrusted rejects requests from clients whose certificate is no longer trusted. During a rotation, a
// client that uses the other accepted secret is served, but must reconnect for its next request.
func (s *Server) requireTrusted(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		trusted, same := s.id.trusts(r.TLS)
		if !same {
			w.Header().Set("Connection", "close")
		}
		if !trusted {
			http.Error(w, "the cluster's secret has changed since you connected", http.StatusForbidden)
			return
		}
		h.ServeHTTP(w, r)
	})
}

// trackConn records which HTTP connections are idle, for [Server.CloseUntrusted].
func (s *Server) trackConn(c net.Conn, state http.ConnState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if state == http.StateClosed || state == http.StateHijacked {
		delete(s.idle, c)
		return
	}
	s.idle[c] = state == http.StateIdle
}

// CloseUntrusted closes the connections of peers that are no longer trusted. A running API request may
// finish, but its connection accepts no further requests.
func (s *Server) CloseUntrusted() {
	var over []net.Conn
	s.mu.Lock()
	for _, a := range s.subs {
		over = append(over, a.untrusted(s.id)...)
	}
	for c, idle := range s.idle {
		if idle && !s.id.trustsConn(c) {
			over = append(over, c)
		}
	}
	s.mu.Unlock()
	for _, c := range over {
		c.Close()
	}
}

// trustsConn reports whether the peer of an incoming connection is still trusted.
func (i *Identity) trustsConn(c net.Conn) bool {
	t, ok := c.(*tls.Conn)
	if !ok {
		return false
	}
	state := t.ConnectionState()
	trusted, _ := i.trusts(&state)
	return trusted || i.routerPin(state.ServerName).accepts(state)
}

// untrusted returns the connections whose peers are no longer trusted.
func (a *acceptor) untrusted(id *Identity) (out []net.Conn) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for c := range a.conns {
		if !id.trustsConn(c.Conn) {
			out = append(out, c)
		}
	}
	return out
}
