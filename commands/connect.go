package commands

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/urfave/cli/v2"

	"ha/api"
	"ha/api/locate"
	"ha/config"
	"ha/internal/coded"
)

func connectCommand() *cli.Command {
	return &cli.Command{
		Name:      "connect",
		Usage:     "start the mysql client on the primary or a replica",
		ArgsUsage: "[-- ARGUMENT...]",
		Description: "Arguments after -- are passed to the client: ha connect -- -u app -p shop. The client connects\n" +
			"to a local server's socket, or to a remote server's own address (not a virtual IP). The\n" +
			"client is mysql or mariadb, from PATH or from mysqld's directory.\n" +
			"Exit codes: the client's, or, if it was not started: 1 no client or no replica, 6 no agent\n" +
			"answers, 8 no writable primary.",
		Flags: clientFlags(
			&cli.BoolFlag{Name: "replica", Usage: "connect to the replica with the least lag"},
			&cli.StringFlag{Name: "node", Usage: "connect to `NODE`, whatever its role"}),
		Action: func(c *cli.Context) error {
			if c.Bool("replica") && c.String("node") != "" {
				return coded.Usage("ha connect: --replica and --node cannot be used together").WithHint("Use one of them.")
			}
			cluster, st, err := statusOf(c)
			if err != nil {
				return err
			}
			n, err := toConnect(st, c.String("node"), c.Bool("replica"))
			if err != nil {
				return err
			}
			own := configured(cluster.Source)
			program, err := mysqlClient(own)
			if err != nil {
				return err
			}
			if isTerminal(c.App.ErrWriter) {
				fmt.Fprintf(c.App.ErrWriter, "ha: %s, %s, at %s\n", n.Name, n.Role, n.MySQL)
			}
			// Replace this process, so that the client owns the terminal, signals and exit code.
			err = syscall.Exec(program, clientArgs(program, n.MySQL, socketOf(own, n), c.Args().Slice()), os.Environ())
			return coded.Failed("start %s: %w", program, err)
		},
	}
}

// toConnect selects the server to connect to.
func toConnect(st api.Status, node string, replica bool) (api.NodeStatus, error) {
	var replicas []api.NodeStatus
	for _, n := range st.Nodes {
		switch {
		case node != "" && (n.Name == node || n.ID == node):
			if n.MySQL == "" {
				return n, coded.Usage("ha connect: %s has no mysqld", node)
			}
			return n, nil
		case node == "" && !replica && n.Name == st.Primary && st.Health != api.HealthNoPrimary && n.Mysqld == "running" && !n.ReadOnly:
			return n, nil
		case n.LagSeconds != nil && n.Role != "receiver" && n.Maintenance == "":
			replicas = append(replicas, n)
		}
	}
	switch {
	case node != "":
		return api.NodeStatus{}, coded.Usage("ha connect: no node is called %q", node).WithHint("`ha status` lists the nodes.")
	case !replica && st.Follows != nil:
		return api.NodeStatus{}, coded.Errorf(coded.ExitNoPrimary,
			"the cluster has no primary yet: it replicates from the external source %s, which takes the writes", st.Follows.Address).
			WithHint("--node NODE connects to one of the cluster's own servers.")
	case !replica && st.Health == api.HealthNoQuorum:
		return api.NodeStatus{}, coded.Errorf(coded.ExitNoPrimary, "too few agents answer to identify the primary").
			WithHint("`ha status` shows which agents are unreachable. --node NODE connects to a server whatever its role.")
	case !replica:
		return api.NodeStatus{}, coded.Errorf(coded.ExitNoPrimary, "no server accepts writes now").
			WithHint("`ha status` shows why. --replica or --node NODE connects to another server.")
	case len(replicas) == 0:
		return api.NodeStatus{}, coded.Failed("no replica is replicating").WithHint("`ha status` shows why. --node NODE connects to any server.")
	}
	// Prefer ordinary replicas to nodes with role = "follower", which may be delayed or filtered.
	if own := slices.DeleteFunc(slices.Clone(replicas), func(n api.NodeStatus) bool { return n.Role == "follower" }); len(own) > 0 {
		replicas = own
	}
	return slices.MinFunc(replicas, func(a, b api.NodeStatus) int {
		return cmp.Or(cmp.Compare(*a.LagSeconds, *b.LagSeconds), strings.Compare(a.Name, b.Name))
	}), nil
}

// configured returns the readable agent configurations on this host.
func configured(source string) (own []config.Config) {
	for _, path := range []string{source, locate.Note()} {
		if c, err := config.LoadWithEnvironment(path); (path != "" || config.InEnvironment()) && err == nil {
			c.SetDefaults()
			own = append(own, c)
		}
	}
	return own
}

// mysqlClient returns the path of the mysql or mariadb client.
func mysqlClient(own []config.Config) (string, error) {
	names := []string{"mysql", "mariadb"}
	for _, name := range names {
		if path, err := exec.LookPath(name); err == nil {
			return filepath.Abs(path)
		}
	}
	servers := []string{os.Getenv("HA_MYSQLD")}
	for _, c := range own {
		servers = append(servers, c.MySQL.Mysqld)
	}
	for _, mysqld := range servers {
		if mysqld == "" {
			continue
		}
		dir := filepath.Dir(mysqld)
		for _, place := range []string{dir, filepath.Join(dir, "../bin")} { // distribution packages install mysqld in sbin and the client in bin
			for _, name := range names {
				if path, err := exec.LookPath(filepath.Join(place, name)); err == nil {
					return filepath.Abs(path)
				}
			}
		}
	}
	return "", coded.Failed("there is no mysql client in PATH or in mysqld's directory").
		WithHint("Install it: apt install mysql-client, or default-mysql-client.")
}

// socketOf returns the socket of a local server, or "" if the server is remote or its socket unusable.
func socketOf(own []config.Config, n api.NodeStatus) string {
	for _, c := range own {
		if c.Advertise != n.Address || c.Witness {
			continue
		}
		if conn, err := net.DialTimeout("unix", c.MySQL.Socket, time.Second); err == nil {
			_ = conn.Close()
			return c.MySQL.Socket
		}
	}
	return ""
}

// firstOnly lists the options that MySQL programs accept only at the start of the command line.
var firstOnly = []string{"--defaults-", "--no-defaults", "--print-defaults", "--login-path", "--no-login-paths"}

// clientArgs returns the command line of the mysql client. The arguments that the operator gave
// come last, so that they take precedence.
func clientArgs(program, addr, socket string, more []string) []string {
	first := slices.IndexFunc(more, func(arg string) bool {
		return !slices.ContainsFunc(firstOnly, func(o string) bool { return strings.HasPrefix(arg, o) })
	})
	if first < 0 {
		first = len(more)
	}
	out := append([]string{program}, more[:first]...)
	if host, port, err := net.SplitHostPort(addr); socket == "" && err == nil {
		out = append(out, "--protocol=TCP", "--host="+host, "--port="+port)
	} else {
		out = append(out, "--protocol=SOCKET", "--host=localhost", "--socket="+socket)
	}
	return append(out, more[first:]...)
}
