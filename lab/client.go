package lab

import (
	"context"
	"database/sql"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"

	"ha/api"
	"ha/commands/sandbox"
	"ha/internal/polltest"
	"ha/internal/wire"
	"ha/lab/hosts"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/mysqltest"
)

// Client is a client machine: a network namespace, with its own ARP cache, that this process dials from.
type Client struct{ *hosts.Endpoint }

// EnterSwitch returns a command that opens a shell in the switch's namespace.
func (l *Lab) EnterSwitch() string { return l.net.Enter() }

// register registers a MySQL driver network for each client and host. Their names include the
// lab's number.
func (l *Lab) register() {
	for _, c := range l.Clients {
		mysql.RegisterDialContext(l.dialName(c.Name), c.Dial)
	}
	for _, h := range l.Hosts {
		mysql.RegisterDialContext(l.dialName(h.Name), h.dial)
	}
}

func (l *Lab) unregister() {
	for _, c := range l.Clients {
		mysql.DeregisterDialContext(l.dialName(c.Name))
	}
	for _, h := range l.Hosts {
		mysql.DeregisterDialContext(l.dialName(h.Name))
	}
}

func (l *Lab) dialName(name string) string { return fmt.Sprintf("lab%d-%s", l.number, name) }

// DSN returns the application's DSN from a client to addr. wait is the read timeout; 0 means none.
func (l *Lab) DSN(client, addr string, wait time.Duration) string {
	return fmt.Sprintf("%s:%s@%s(%s:3306)/%s?timeout=%s&readTimeout=%s",
		sandbox.AppUser, sandbox.AppPassword, l.dialName(client), addr, sandbox.AppSchema, min(wait, time.Second), wait)
}

// LocalDSN returns the application's DSN on the host itself.
func (l *Lab) LocalDSN(host string) string {
	return fmt.Sprintf("%s:%s@%s(tcp)/%s?timeout=2s", sandbox.AppUser, sandbox.AppPassword, l.dialName(host), sandbox.AppSchema)
}

// Root connects locally to a host's server as root. The caller closes the result.
func (l *Lab) Root(host string) (*sql.DB, error) {
	return sql.Open(mysqltest.Driver, fmt.Sprintf("root@%s(socket)/?timeout=2s", l.dialName(host)))
}

// dial connects locally, through the socket or to the host's address. TCP is needed for
// passwords, which the driver sends only over real sockets.
func (h *Host) dial(ctx context.Context, how string) (net.Conn, error) {
	if how == "socket" {
		return (&net.Dialer{}).DialContext(ctx, "unix", h.Path(MySQLDisk+"/mysqld.sock"))
	}
	return h.machine.Load().Dial(ctx, h.Addr+":3306")
}

// clientNetwork dials from a client, so that no traffic leaves the lab.
type clientNetwork struct{ *Client }

func (n clientNetwork) Listen(context.Context, string) (net.Listener, net.PacketConn, error) {
	return nil, nil, fmt.Errorf("%s only asks", n.Name)
}

// agents returns an API client that connects from c.
func (l *Lab) agents(c *Client) (*api.Client, error) {
	id, err := wire.NewIdentity(wire.DeriveKeys(l.secret), "client")
	if err != nil {
		return nil, err
	}
	id.Network = clientNetwork{c}
	client := &api.Client{HTTP: wire.HTTPClient(id)}
	for _, h := range l.Hosts {
		client.Addrs = append(client.Addrs, h.Addr+":8801")
	}
	return client, nil
}

// Status returns the cluster's status from the first agent that responds.
func (l *Lab) Status(ctx context.Context) (api.Status, error) {
	var st api.Status
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	_, err := l.api.Get(ctx, api.PathStatus, &st)
	return st, err
}

// Self returns the local view of one host's agent.
func (l *Lab) Self(ctx context.Context, host string) (api.Self, error) {
	var self api.Self
	h, err := l.Host(host)
	if err != nil {
		return self, err
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	one := &api.Client{HTTP: l.api.HTTP, Addrs: []string{h.Addr + ":8801"}}
	_, err = one.Get(ctx, api.PathSelf, &self)
	return self, err
}

// missing describes why the lab is not healthy yet.
func (l *Lab) missing(st api.Status) string {
	var silent, detached []string
	data, voters := 0, 0
	byName := map[string]api.NodeStatus{}
	for _, n := range st.Nodes {
		byName[n.Name] = n
		if n.Raft == "leader" || n.Raft == "voter" {
			voters++
		}
	}
	for _, h := range l.Hosts {
		n := byName[h.Name]
		if n.Agent != "up" {
			silent = append(silent, h.Name)
		}
		if !h.Witness {
			data++
			if h.Name != st.Primary && (!n.Acker || !n.Attached) && !isSpare(st, h.Name) {
				detached = append(detached, h.Name)
			}
		}
	}
	want := min(len(l.Hosts), 5)
	want -= (want + 1) % 2 // an odd number
	switch {
	case len(silent) > 0:
		return "no agent on " + strings.Join(silent, " ")
	case st.Primary == "":
		return "no primary"
	case len(detached) > 0:
		return strings.Join(detached, " ") + " do not acknowledge"
	case st.Acks != l.acksFor(data):
		return fmt.Sprintf("%d acks", st.Acks)
	case voters < want:
		return fmt.Sprintf("%d of %d voters", voters, want)
	case !st.HealthyApartFromBackups():
		return fmt.Sprint("health is ", st.Health, " ", st.Issues)
	}
	return ""
}

// isSpare reports whether a replica need not acknowledge.
func isSpare(st api.Status, host string) bool {
	return slices.ContainsFunc(st.Nodes, func(n api.NodeStatus) bool { return n.Name == host && n.Spare })
}

// acksFor returns the number of acknowledgements that commits should wait for.
func (l *Lab) acksFor(dataHosts int) int {
	if l.oneAck || !l.Flavor.Has(flavor.SeveralAcks) {
		return min(dataHosts/2, 1)
	}
	return dataHosts / 2
}

// AwaitHealthy waits until all nodes are up and the replicas replicate and acknowledge.
func (l *Lab) AwaitHealthy(ctx context.Context, bound time.Duration) (api.Status, error) {
	var st api.Status
	_, err := polltest.Until(ctx, bound, func() error {
		var err error
		if err = ctx.Err(); err == nil {
			st, err = l.Status(ctx)
		}
		if err == nil {
			if m := l.missing(st); m != "" {
				err = fmt.Errorf("%s; doing %q; %v", m, st.Doing, st.Issues)
			}
		}
		return err
	})
	return st, err
}
