package sandbox

import (
	"context"
	"net/netip"
	"os"
	"slices"
	"strconv"

	"ha/api"
	"ha/coded"
)

// Add creates a node with an empty mysqld and returns once its agent has been started.
// The agent then joins the cluster and copies the data from another node.
func (s *Sandbox) Add(ctx context.Context) (Node, error) {
	release, err := s.lock()
	if err != nil {
		return Node{}, err
	}
	defer release()
	n, err := s.next()
	if err != nil {
		return Node{}, err
	}
	for addr, udp := range map[string]bool{n.Agent: true, n.MySQL: false} {
		if err := portFree(addr, udp); err != nil {
			return Node{}, err
		}
	}
	if err := ctx.Err(); err != nil {
		return Node{}, err
	}
	s.Nodes = append(s.Nodes, n)
	if err := s.writeFiles(); err != nil {
		return Node{}, coded.Failed("write the sandbox's files: %w", err)
	}
	_, err = s.startAgent(n)
	return n, err
}

// AwaitAdded is like [Sandbox.AwaitHealthy] after [Sandbox.Add], but does not wait for nodes that
// were removed from the cluster. Such nodes keep their files, and so remain part of the sandbox.
func (s *Sandbox) AwaitAdded(ctx context.Context, added Node, progress func(string)) error {
	nodes := s.Nodes
	if st, err := s.Status(ctx); err == nil && st.Coordinator != "" {
		nodes = slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool {
			member := slices.ContainsFunc(st.Nodes, func(m api.NodeStatus) bool { return m.Name == n.Name && !m.Leaving })
			return !member && n != added
		})
	}
	_, err := s.await(ctx, nodes, progress)
	return err
}

// next returns the name and addresses for a new node, which follow those of the sandbox's last node.
func (s *Sandbox) next() (Node, error) {
	if len(s.Nodes) >= maxNodes {
		return Node{}, coded.Usage("%d nodes are too many for one machine", len(s.Nodes)+1).WithHint("At most %d, witnesses included.", maxNodes)
	}
	last, err := netip.ParseAddrPort(s.Nodes[len(s.Nodes)-1].Agent)
	if err != nil {
		return Node{}, err
	}
	ip := last.Addr().Next()
	n := Node{Name: "n" + strconv.Itoa(len(s.Nodes)+1), Agent: netip.AddrPortFrom(ip, uint16(s.Port)).String(), MySQL: netip.AddrPortFrom(ip, uint16(s.MySQLPort)).String()} //nolint:gosec // ports
	if _, err := os.Stat(s.NodeDir(n.Name)); err == nil {
		return Node{}, coded.Failed("%s already exists", s.NodeDir(n.Name)).WithHint("Check its contents, then remove it.")
	}
	return n, nil
}
