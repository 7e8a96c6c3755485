package agent

import (
	"context"
	"net/http"
	"os"
	"sync"
	"time"

	"ha/agent/certs"
	"ha/agent/cluster/rpc"
	"ha/agent/component"
	"ha/agent/transfer"
	"ha/api"
	"ha/api/local"
)

// routes returns the API for callers that hold the cluster's secret. Once the node has joined, the routes of the
// components that start then take precedence over earlier routes with the same path.
func (a *Agent) routes() http.Handler {
	early := addRoutes(a.readOnly(), a.early.all)
	early.HandleFunc("GET "+api.PathCertificates, certs.Unavailable(a.cfg.Name))
	early.HandleFunc("POST "+api.PathBackup, transfer.Unavailable)
	early.HandleFunc("POST "+api.PathSnapshot, transfer.Unavailable)
	early.HandleFunc("POST "+api.PathSnapshot+"/", transfer.Unavailable)
	early.HandleFunc("POST "+api.PathCopy, transfer.Unavailable)
	return a.conn.RejectAbandoned(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mux := early
		if s := a.serving.Load(); s != nil {
			if _, pattern := s.routes.Handler(r); pattern != "" {
				mux = s.routes
			}
		}
		mux.ServeHTTP(w, r)
	}))
}

func addRoutes(mux *http.ServeMux, all []component.Component) *http.ServeMux {
	for _, r := range only[component.Handler](all) {
		r.Routes(mux)
	}
	return mux
}

// readOnly returns the read-only routes, which are served on both the agent's TCP port and its Unix socket.
func (a *Agent) readOnly() *http.ServeMux {
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+api.PathPing, rpc.Get(a.ping))
	mux.HandleFunc("GET "+api.PathSelf, rpc.Get(a.conn.Self))
	mux.HandleFunc("GET "+api.PathStatus, rpc.Get(a.early.members.Status))
	return mux
}

func (a *Agent) ping(context.Context) (api.Ping, error) {
	_, leader := a.conn.Leader()
	return api.Ping{Node: a.env.ID, Name: a.cfg.Name, Cluster: a.conn.ClusterID(), Leader: leader, Version: a.env.Version, Address: a.cfg.Advertise,
		ServerID: a.ids.Used.Load(), WantsID: a.ids.Wanted.Load()}, nil
}

// serveLocal serves the Unix socket for commands on this host. Its mode, 0600, is the only access control.
func (a *Agent) serveLocal() (stop func()) {
	path := local.Socket(a.cfg.RuntimeDir, string(a.env.ID))
	_ = os.Remove(path) // any existing socket is stale: its agent must have exited, because this agent holds the port
	l, err := a.sys.local(path)
	if err != nil {
		a.env.Log.Warn("cannot listen on the agent's Unix socket", "path", path, "err", err)
		return func() {}
	}
	mux := a.readOnly()
	for _, r := range only[component.LocalHandler](a.early.all) {
		r.LocalRoutes(mux)
	}
	srv := &http.Server{Handler: mux, ReadHeaderTimeout: 5 * time.Second}
	var wg sync.WaitGroup
	wg.Go(func() { _ = srv.Serve(l) })
	return func() {
		_ = srv.Close()
		wg.Wait()
	}
}
