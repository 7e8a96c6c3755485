package wire

import (
	"crypto/tls"
	"net"
	"net/http"
)

// A connection stays open when the secret that let it in is given up. These see to it that it is of no
// use then, and that members, who change the secret together, lose no request by that.

// believed answers only who would be let in today. Who was let in by the other one of two secrets is
// answered, and connects anew for the next request.
func (s *Server) believed(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		yes, same := s.id.believes(r.TLS)
		if !same {
			w.Header().Set("Connection", "close")
		}
		if !yes {
			http.Error(w, "the cluster's secret has changed since you connected", http.StatusForbidden)
			return
		}
		h.ServeHTTP(w, r)
	})
}

// note keeps what [Server.Forget] has to know of HTTP connections.
func (s *Server) note(c net.Conn, state http.ConnState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if state == http.StateClosed || state == http.StateHijacked {
		delete(s.idle, c)
		return
	}
	s.idle[c] = state == http.StateIdle
}

// Forget closes the connections of those who would not be let in any more. An API request that runs may
// end, and is the last one there.
func (s *Server) Forget() {
	var over []net.Conn
	s.mu.Lock()
	for _, a := range s.subs {
		over = append(over, a.strangers(s.id)...)
	}
	for c, idle := range s.idle {
		if idle && !s.id.letsIn(c) {
			over = append(over, c)
		}
	}
	s.mu.Unlock()
	for _, c := range over {
		c.Close()
	}
}

// letsIn says whether the other end of a connection that came in would be let in today.
func (i *Identity) letsIn(c net.Conn) bool {
	t, ok := c.(*tls.Conn)
	if !ok {
		return false
	}
	state := t.ConnectionState()
	yes, _ := i.believes(&state)
	return yes
}

// strangers are the connections of those who would not be let in any more.
func (a *acceptor) strangers(id *Identity) (out []net.Conn) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for c := range a.conns {
		if !id.letsIn(c.Conn) {
			out = append(out, c)
		}
	}
	return out
}
