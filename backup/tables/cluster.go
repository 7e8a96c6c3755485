package tables

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"time"

	"ha/api"
	"ha/api/stream"
	"ha/backup/tables/tablecopy"
	"ha/internal/coded"
	"ha/mysqlctl/conn"
)

const (
	statusTimeout = 10 * time.Second
	loginTimeout  = 15 * time.Second
	loginHint     = "name an account with --login FILE: a my.cnf with user and password below [client]"
)

// Agents is the [Cluster] that a client reaches through the agents.
type Agents struct {
	Client  *api.Client
	Streams *http.Client
	// User, Password and TLS (the driver's parameter) are a login for the primary's MySQL port or for its socket, to
	// which its agent relays the session. Unless the operator has named it, root without a password is tried first.
	User, Password, TLS string
	Named               bool
}

func (a Agents) status(ctx context.Context) (st api.Status, err error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	_, err = a.Client.Get(ctx, api.PathStatus, &st)
	return st, err
}

// Primary implements [Cluster].
func (a Agents) Primary(ctx context.Context) (string, error) {
	st, err := a.status(ctx)
	return st.Primary, err
}

// Lag implements [Cluster]. It ignores followers, which may be delayed, and nodes under maintenance.
func (a Agents) Lag(ctx context.Context) (node string, lag time.Duration, err error) {
	st, err := a.status(ctx)
	for _, n := range st.Nodes {
		if n.LagSeconds == nil || n.Role != "replica" || n.Maintenance != "" {
			continue
		}
		if d := time.Duration(*n.LagSeconds * float64(time.Second)); d > lag {
			node, lag = n.Name, d
		}
	}
	return node, lag, err
}

// Connect implements [Cluster].
func (a Agents) Connect(ctx context.Context) (*tablecopy.Session, error) {
	st, err := a.status(ctx)
	if err != nil {
		return nil, err
	}
	for _, n := range st.Nodes {
		if n.Name == st.Primary && !n.ReadOnly {
			return a.login(ctx, n)
		}
	}
	return nil, coded.Errorf(coded.ExitNoPrimary, "no server accepts writes now").WithHint("`ha status` shows why")
}

// attempt is one way to log in.
type attempt struct {
	user, password string
	bySocket       bool
}

func (a Agents) attempts() []attempt {
	root := attempt{user: "root", bySocket: true}
	byPort, bySocket := attempt{a.User, a.Password, false}, attempt{a.User, a.Password, true}
	switch {
	case a.Named:
		return []attempt{byPort, bySocket}
	case a.User == "" || bySocket == root:
		return []attempt{root}
	}
	return []attempt{root, bySocket, byPort}
}

func (a Agents) login(ctx context.Context, n api.NodeStatus) (*tablecopy.Session, error) {
	var failures []string
	for _, try := range a.attempts() {
		s, err := a.open(ctx, n, try)
		if err == nil {
			return s, nil
		}
		way := "by TCP"
		if try.bySocket {
			way = "through its socket"
		}
		failures = append(failures, fmt.Sprintf("as %s %s: %v", try.user, way, err))
	}
	hint := loginHint
	if a.Named {
		hint = "check the account in --login"
	}
	return nil, coded.Failed("log in to the primary %s %s", n.Name, strings.Join(failures, "; ")).WithHint("%s", hint)
}

func (a Agents) open(ctx context.Context, n api.NodeStatus, try attempt) (*tablecopy.Session, error) {
	ctx, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()
	cfg := conn.NewConfig("tcp", n.MySQL, try.user, try.password)
	cfg.TLSConfig, cfg.Timeout = a.TLS, loginTimeout
	if try.bySocket {
		cfg.Net, cfg.TLSConfig = "unix", "" // the driver then sends a password as mysqld expects it on a socket
		cfg.DialFunc = func(ctx context.Context, _, _ string) (net.Conn, error) {
			return stream.Dial(ctx, a.Streams, n.Address, api.PathSession)
		}
	}
	return tablecopy.Open(ctx, cfg)
}
