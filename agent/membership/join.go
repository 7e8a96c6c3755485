package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"ha/agent/cluster/rpc"
	"ha/api"
	"ha/config"
	"ha/config/host"
	"ha/internal/coded"
	"ha/internal/statefile"
	"ha/internal/wait"
	"ha/internal/wire"
	"ha/mysqlctl"
	"ha/mysqlctl/datadir"
	"ha/raftfsm"
)

const (
	seedTimeout          = 2 * time.Second
	seedInterval         = 300 * time.Millisecond
	noBootstrapWarnAfter = 10 * time.Second // delay before reporting that no host has bootstrapped
)

// member returns this node's member record, without the fields that the cluster's oldest agents do not support.
func (svc *Service) member() raftfsm.Member {
	c, s := svc.Config, svc.Cluster.CachedState()
	// Fitness refuses a replica that a crash or its applier has put in doubt too, but lets an operator accept the loss.
	unproven := !c.Witness && host.Unverified(c) && !statefile.Crashed.In(c.MySQL.DataDir).Marked()
	m := raftfsm.Member{ID: svc.ID, Name: c.Name, Address: c.Advertise, Witness: c.Witness,
		Zone: c.Zone, Priority: c.Priority, NoPromote: c.NoPromote || unproven}
	if c.Role == config.RoleFollower {
		m.NoPromote, m.Follower = true, s.At(raftfsm.LevelFollower)
	}
	m.KeepsLog = c.Acknowledge && s.At(raftfsm.LevelKeepsLog)
	if !c.Witness || c.Acknowledge {
		m.MySQLHost, m.MySQLPort = c.MySQL.Host, c.MySQL.Port
		m.ReplicationPassword = host.RandomHex(16)
	}
	if _, member := s.Member(svc.ID); !member && !c.Witness {
		m.ServerUUID = svc.initialUUID()
	}
	return m
}

// initialUUID returns the server_uuid that a new member claims, so that hosts from one image find out before any mysqld
// starts. Data that were in a cluster claim none: they could be taken for a former primary's, and be truncated.
func (svc *Service) initialUUID() string {
	if _, named := host.ClusterOfData(svc.Config.MySQL.DataDir); named {
		return ""
	}
	uuid, _ := mysqlctl.ServerUUIDIn(svc.Config.MySQL.DataDir) // a start reports an unreadable file
	return uuid
}

// joinRequest builds this node's request to join the cluster with the given ID. An empty ID matches any cluster.
// The coordinator drops any fields that the cluster does not support yet.
func (svc *Service) joinRequest(ctx context.Context, cluster string) api.JoinRequest {
	m := svc.member()
	m.Follower, m.KeepsLog = svc.Config.Role == config.RoleFollower, svc.Config.Acknowledge
	return api.JoinRequest{Member: m, Cluster: cluster, Version: svc.Version, Level: raftfsm.LevelCurrent, Flavor: svc.installed.flavor(ctx)}
}

// join sends join requests to the known agents and the configured join addresses, until a coordinator accepts
// this node or refuses it permanently. It never bootstraps a cluster.
func (svc *Service) join(ctx context.Context, known ...string) error {
	svc.conn.Raft.ExpectJoin()
	dataOf, named := host.ClusterOfData(svc.Config.MySQL.DataDir)
	if err := svc.markUnverified(); err != nil {
		return coded.Failed("cannot join with the existing data: %w", err)
	}
	req := svc.joinRequest(ctx, dataOf)
	if named && dataOf == "" {
		svc.Log.Warn("MySQL's data directory was used by an ha cluster, but that cluster's ID cannot be read until mysqld runs",
			"dir", svc.Config.MySQL.DataDir)
	}
	warnAt := time.Now().Add(noBootstrapWarnAfter)
	for {
		replies := map[string]error{}
		select {
		case caller := <-svc.conn.Raft.Callers():
			if len(known) > 0 && !slices.Contains(known, caller) {
				known = append([]string{caller}, known...)
			}
		default:
		}
		for _, entry := range slices.Concat(known, svc.conn.Seeds()) {
			for _, seed := range svc.resolve(ctx, entry) {
				done, err := svc.askToJoin(ctx, seed, req)
				if done && !svc.reassigned(entry, err) {
					return err
				}
				replies[entry] = err
			}
		}
		if time.Now().After(warnAt) {
			warnAt = time.Now().Add(time.Minute)
			svc.logWaiting(known, replies)
		}
		if err := wait.For(ctx, seedInterval); err != nil {
			return err
		}
	}
}

// errNotAdmitted is the answer of an agent that belongs to a cluster.
var errNotAdmitted = errors.New("not admitted yet")

// logWaiting explains why this node has not joined yet. replies holds the last error from each address.
func (svc *Service) logWaiting(known []string, replies map[string]error) {
	var reasons []string
	for _, addr := range slices.Sorted(maps.Keys(replies)) {
		reasons = append(reasons, fmt.Sprintf("%s: %s", addr, replies[addr]))
	}
	if len(known) == 0 && errors.Is(errors.Join(slices.Collect(maps.Values(replies))...), errNotAdmitted) {
		svc.Log.Warn("waiting to join the existing cluster: `ha status` on a member shows what it needs", "err", strings.Join(reasons, "; "))
		return
	}
	if len(known) == 0 {
		svc.Log.Warn("none of the agents named in --join belongs to a cluster yet: to create the cluster, start one agent without --join",
			"seeds", strings.Join(svc.Config.Join, " "), "err", strings.Join(reasons, "; "))
		return
	}
	svc.Log.Warn("this host was a member of a cluster and is waiting to rejoin it; to bootstrap a new one instead, start the agent with --found",
		"agents", strings.Join(known, " "), "err", strings.Join(reasons, "; "),
		"next", "start the other members; if a majority of them has lost its data, run `ha recover` on a remaining member")
}

// reassigned reports whether err shows that a remembered address now belongs to an agent with another secret. If this
// agent's own secret is wrong, the configured join addresses reveal that.
func (svc *Service) reassigned(addr string, err error) bool {
	seeds := svc.conn.Seeds()
	return coded.CodeOf(err) == coded.CodeWrongSecret && len(seeds) > 0 && !slices.Contains(seeds, addr)
}

// askToJoin sends a join request to one agent. done is true if the join succeeded or failed permanently.
func (svc *Service) askToJoin(ctx context.Context, seed string, req api.JoinRequest) (done bool, err error) {
	r, err := rpc.CallWithin[api.JoinReply](ctx, seedTimeout, svc.HTTP, seed, api.PathJoin, req)
	switch {
	case errors.Is(err, wire.ErrWrongSecret):
		return true, wrongSecret(seed)
	case err != nil:
		return false, err
	case r.Refused && r.Code == coded.CodeSameID:
		return true, svc.refuseAsCopy(r.Err)
	case r.Refused:
		e := coded.Refused(r.Code, "%s", r.Err)
		if r.Code == coded.CodeNameTaken {
			e = e.WithHint("give this node another name")
		}
		return true, e
	case !r.OK && r.Cluster != "":
		return false, fmt.Errorf("%w: %s", errNotAdmitted, r.Err)
	case !r.OK:
		return false, errors.New(r.Err)
	}
	if !req.Was {
		svc.Log.Info("joined", "cluster", r.Cluster, "seed", seed, "node", svc.Config.Name)
	}
	return true, nil
}

func wrongSecret(seed string) error {
	return coded.Refused(coded.CodeWrongSecret, "%s has a different cluster secret from this agent", seed).
		WithHint("give all agents of a cluster the same secret (secret_file)")
}

// resolve returns all addresses of a host:port, or the address itself if its name does not resolve yet.
func (svc *Service) resolve(ctx context.Context, addr string) []string {
	host, port, err := net.SplitHostPort(addr)
	if err != nil || net.ParseIP(host) != nil {
		return []string{addr}
	}
	ips, err := svc.conn.Resolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return []string{addr}
	}
	var out []string
	for _, ip := range ips {
		out = append(out, net.JoinHostPort(ip.Unmap().String(), port))
	}
	return out
}

// handleJoin processes a join request if this agent is the coordinator, and otherwise forwards it to the coordinator.
func (svc *Service) handleJoin(ctx context.Context, req api.JoinRequest) (r api.JoinReply, err error) {
	defer func() { r.Cluster = cmp.Or(r.Cluster, svc.Cluster.ClusterID()) }()
	id, addr := svc.conn.Leader()
	switch {
	case id == string(svc.ID):
		return svc.conn.Coordinator.Join(ctx, req), nil
	case id == "" && svc.Cluster.ClusterID() == "":
		return api.JoinReply{Err: svc.Config.Name + " belongs to no cluster yet"}, nil
	case id == "":
		return api.JoinReply{Err: "no coordinator is elected"}, nil
	}
	r, err = rpc.Call[api.JoinReply](ctx, svc.HTTP, addr, api.PathJoin, req)
	if err != nil {
		return api.JoinReply{Err: "cannot forward the request to the coordinator: " + err.Error()}, nil // the reply carries the error
	}
	return r, nil
}

// resume reconnects an existing member to its cluster. It verifies that the join addresses belong to this cluster,
// announces a changed address, and learns whether the node was removed. It returns once a coordinator has replied.
func (svc *Service) resume(ctx context.Context) error {
	for ctx.Err() == nil {
		if err := svc.checkSeeds(ctx); err != nil {
			return err
		}
		switch answered, err := svc.Announce(ctx); {
		case coded.CodeOf(err) == coded.CodeRemoved:
			svc.conn.MarkRemoved()
			return nil
		case err != nil:
			return err
		case answered && svc.upToDate(svc.Cluster.CachedState()):
			return nil
		}
		if err := wait.For(ctx, seedInterval); err != nil {
			return nil // the agent is being stopped
		}
	}
	return nil
}

// checkSeeds fails if this agent reaches only agents of another cluster, or with another secret. It accepts the address of
// one of this cluster's members even if that host has bootstrapped a second cluster; the status reports that conflict.
// Once there are other members, a join address that is not theirs may have been given to any host, and proves nothing.
func (svc *Service) checkSeeds(ctx context.Context) error {
	if len(svc.conn.Seeds()) == 0 {
		return nil
	}
	s := svc.Cluster.CachedState()
	var other error
	for _, entry := range svc.conn.Peers() {
		for _, seed := range svc.resolve(ctx, entry) {
			p, err := rpc.CallWithin[api.Ping](ctx, seedTimeout, svc.HTTP, seed, api.PathPing, nil)
			member := slices.ContainsFunc(s.Members, func(m raftfsm.Member) bool {
				return m.ID != svc.ID && slices.Contains([]string{entry, seed, p.Address}, m.Address)
			})
			switch {
			case !member && len(s.Members) > 1 && p.Cluster != s.Cluster:
			case errors.Is(err, wire.ErrWrongSecret):
				other = wrongSecret(seed)
			case err != nil || s.Cluster == "" || p.Cluster == "" || p.Node == svc.ID:
			case p.Cluster == s.Cluster || member:
				return nil
			default:
				other = coded.Refused(coded.CodeOtherCluster, "%s belongs to cluster %s, but this agent's data_dir %s belongs to cluster %s",
					seed, p.Cluster, svc.Config.DataDir, s.Cluster).
					WithHint("point --join at this agent's own cluster, or start the agent with a new data_dir")
			}
		}
	}
	return other
}

// Announce sends this node's current configuration to the cluster. It may send it through any member, because
// after a change of address the Raft leader cannot reach this node.
func (svc *Service) Announce(ctx context.Context) (answered bool, err error) {
	req := svc.joinRequest(ctx, svc.Cluster.ClusterID())
	req.Was = req.Cluster != "" // a node that knows its cluster's ID must have been a member before
	if svc.conn.Raft.IsLeader() {
		return svc.conn.Coordinator.Join(ctx, req).OK, nil
	}
	for _, addr := range svc.conn.Peers() {
		done, err := svc.askToJoin(ctx, addr, req)
		if coded.CodeOf(err) == coded.CodeOtherCluster || coded.CodeOf(err) == coded.CodeWrongSecret && len(svc.conn.Seeds()) > 0 {
			continue // checkSeeds decides whether this host's join addresses are wrong
		}
		if done {
			return true, err
		}
	}
	return false, nil
}

// upToDate reports whether the cluster's record of this node matches its configuration.
func (svc *Service) upToDate(s raftfsm.State) bool {
	m, ok := s.Member(svc.ID)
	return ok && m == svc.member().WithRecorded(m)
}

// markUnverified marks this node's data as unverified if the node joins with data that did not come from the cluster.
// The rows of such data may differ from the primary's even if the GTIDs match.
func (svc *Service) markUnverified() error {
	dir := svc.Config.MySQL.DataDir
	if _, named := host.ClusterOfData(dir); svc.Config.Witness || named || len(host.UserSchemas(dir)) == 0 || host.Unverified(svc.Config) {
		return nil
	}
	return datadir.Distrust(dir, "the data will be compared once this node has caught up with the primary")
}
