package tables

import (
	"context"
	"net"
	"net/http"
	"time"

	"ha/backup/tables/tablecopy"
	"ha/internal/api"
	"ha/internal/api/stream"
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
	// User, Password and TLS (the driver's parameter) are a login for the primary's MySQL port. Without User,
	// the primary's agent relays the session to its socket, where root needs no password.
	User, Password, TLS string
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

func (a Agents) login(ctx context.Context, n api.NodeStatus) (*tablecopy.Session, error) {
	ctx, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()
	cfg := conn.NewConfig("tcp", n.MySQL, a.User, a.Password)
	cfg.TLSConfig, cfg.Timeout = a.TLS, loginTimeout
	hint := "check the account in --login"
	if a.User == "" {
		cfg.User, hint = "root", loginHint
		cfg.DialFunc = func(ctx context.Context, _, _ string) (net.Conn, error) {
			return stream.Dial(ctx, a.Streams, n.Address, api.PathSession)
		}
	}
	s, err := tablecopy.Open(ctx, cfg)
	if err != nil {
		return nil, coded.Failed("log in to the primary %s as %s: %w", n.Name, cfg.User, err).WithHint("%s", hint)
	}
	return s, nil
}
