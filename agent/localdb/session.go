// This file relays a client's MySQL session to the socket of the primary's mysqld, for `ha undo`.

package localdb

import (
	"net"
	"net/http"
	"time"

	"ha/agent/cluster/rpc"
	"ha/agent/component"
	"ha/api"
	"ha/api/stream"
	"ha/internal/coded"
)

const socketTimeout = 5 * time.Second

// NewRelay returns the component that connects `ha undo` to the socket of the primary's mysqld.
// The client logs in by itself. With auth_socket, mysqld takes it for the agent's operating system user.
func NewRelay(env *component.Env) component.Component { return &relay{Env: env} }

type relay struct {
	*component.Env
	component.Defaults
}

func (svc *relay) Routes(mux *http.ServeMux) { mux.HandleFunc("POST "+api.PathSession, svc.serve) }

func (svc *relay) serve(w http.ResponseWriter, r *http.Request) {
	_ = http.NewResponseController(w).EnableFullDuplex() // otherwise a refusal would wait for the end of the request
	if svc.Cluster.CachedState().Primary != svc.ID {
		rpc.Reply(w, nil, coded.Busy("%s is not the primary", svc.Config.Name).WithHint("try again when `ha status` shows a primary"))
		return
	}
	dialer := net.Dialer{Timeout: socketTimeout}
	conn, err := dialer.DialContext(r.Context(), "unix", svc.MysqldConfig("").Socket)
	if err != nil {
		rpc.Reply(w, nil, coded.Failed("connect to the mysqld of %s: %w", svc.Config.Name, err))
		return
	}
	svc.Log.Info("relaying a client's session to mysqld", "client", r.RemoteAddr)
	stream.Relay(w, r, conn)
}
