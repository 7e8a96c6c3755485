package proxy_test

import (
	"crypto/tls"
	"net"
	"testing"

	"ha/internal/polltest"
	"ha/router/proxy"
)

// A restored cluster may have the addresses and the epoch of the lost one.
func testReplacement(t *testing.T, servers pair) {
	r := startRouter(t, servers)
	routes := proxy.Routes{Cluster: "lost", Epoch: 1, Primary: new(r.server(0)), Replicas: []proxy.Server{r.server(1)}}
	r.SetRoutes(routes)
	expect(t, connect(t, r.write), "SELECT 1", "1")
	expect(t, connect(t, r.read), "SELECT 1", "1")
	routes.Cluster = "restored"
	r.SetRoutes(routes)
	polltest.Eventually(t, timeout, "both sessions are closed", func() bool { return r.Stats().Closed["cluster replaced"] == 2 })
	r.onPrimary(t, connect(t, r.write))
}

func testProbe(t *testing.T, servers pair) {
	r := startRouter(t, servers)
	must(t, r.ProbePrimary(t.Context()))

	r.serverTLS = &tls.Config{ServerName: "another-server"}
	r.promote(0)
	contains(t, r.ProbePrimary(t.Context()), "TLS")

	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	must(t, l.Close())
	r.SetRoutes(proxy.Routes{Primary: &proxy.Server{Name: "gone", Address: l.Addr().String()}})
	contains(t, r.ProbePrimary(t.Context()), "cannot use gone")
}
