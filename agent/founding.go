package agent

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"ha/api"
	"ha/backup"
	"ha/coded"
	"ha/mysqlctl"
	"ha/raftfsm"
)

// An agent without --join founds a cluster, unless there is one that it belongs to. One
// whose disks were emptied does not know its cluster, but that one knows its address and
// calls there, within a second. A host remembers such a call, and never founds by itself afterwards.

const (
	// listenFirst is how long a founder listens for a cluster that calls: a leader does so at once, who
	// hears of none after unledAfter.
	listenFirst = 1500 * time.Millisecond
	// vipPatience is how long a virtual IP may go on answering before it is taken for
	// somebody else's: longer than the lease of a cluster that was here before.
	vipPatience = 8 * time.Second
)

// foundUnlessKnown founds a cluster, unless this host finds that it belongs to one.
func (a *Agent) foundUnlessKnown(ctx context.Context) error {
	if joined, err := a.lookFirst(ctx); joined || err != nil {
		return err
	}
	return a.found(ctx)
}

// toldToFound reports whether a person has asked for a new cluster on this host's data.
func (a *Agent) toldToFound() bool { return a.cfg.Found || restored(a.cfg.MySQL.DataDir) }

// knownPeers are the addresses of a cluster's agents that this host has met in earlier runs.
func (a *Agent) knownPeers() []string {
	var addrs []string
	text, err := os.ReadFile(filepath.Join(a.cfg.DataDir, peersFile))
	if err != nil || a.toldToFound() || json.Unmarshal(text, &addrs) != nil {
		return nil
	}
	return slices.DeleteFunc(addrs, func(addr string) bool { return addr == a.cfg.Advertise })
}

// lookFirst is what a founder does before it founds: it refuses to where that would harm somebody, and
// joins the cluster that has this host as a member.
func (a *Agent) lookFirst(ctx context.Context) (joined bool, err error) {
	if a.raft.LastIndex() > 0 {
		return false, nil // it has founded, or had begun to
	}
	dir := a.cfg.MySQL.DataDir
	id, named := clusterOfData(dir)
	brings := !named && len(foreignSchemas(dir)) > 0
	switch {
	case brings && !a.cfg.Found && !restored(dir):
		return false, nil // refused for that
	case brings && a.cfg.Found, !named && !restored(dir) && mayBeReplica(dir, a.cfg.Found):
		if err := a.mayFoundOn(ctx); err != nil {
			return false, err
		}
	}
	if known := a.knownPeers(); len(known) > 0 && !named {
		return true, a.joinBack(ctx, known...)
	}
	addr, p, err := a.elsewhere(ctx)
	switch {
	case err != nil:
		return false, err
	case addr != "" && (a.toldToFound() || id != "" && p.Cluster != "" && id != p.Cluster):
		return false, coded.Refused(coded.CodeClusterLives, "cluster %s lives and has this host as a member: %s at %s says so", cmp.Or(p.Cluster, "(unknown)"), cmp.Or(p.Name, "the agent"), addr).
			WithHint("to take this host back into it start the agent with --join %s; to have it found another one, remove it there (ha remove NODE --gone)", addr)
	case addr != "":
		a.log.Info("this host is a member of a cluster that lives: joining that instead of founding one", "cluster", p.Cluster, "seed", addr)
		return true, a.joinBack(ctx, addr)
	case named:
		return false, nil // refused for that
	case a.raft.HasState(): // an agent of an earlier release took part in elections without its memory
		return false, coded.Refused(coded.CodeTorn, "%s knows of a group, and of nothing that was decided there", a.cfg.DataDir).
			WithHint("start the agent with --join; or, to found a cluster, move node-id, token and raft.db out of there")
	}
	return false, a.vipIsFree(ctx)
}

// joinBack joins the cluster of agents that this host has met, and remembers them first.
func (a *Agent) joinBack(ctx context.Context, known ...string) error {
	if err := writePeers(filepath.Join(a.cfg.DataDir, peersFile), known); err != nil {
		return ownDirError("note the cluster's agents", err)
	}
	a.candidate.Store(nil)
	return a.join(ctx, known...)
}

// elsewhere gives an agent of a cluster that has this host as a member; empty: nobody
// called. p is empty if the caller did not answer in turn.
func (a *Agent) elsewhere(ctx context.Context) (addr string, p api.Ping, err error) {
	enough := time.NewTimer(listenFirst)
	defer enough.Stop()
	for {
		select {
		case addr = <-a.raft.Callers():
		case <-enough.C:
			return addr, api.Ping{}, nil
		case <-ctx.Done():
			return "", p, ctx.Err()
		}
		pctx, cancel := context.WithTimeout(ctx, seedBound)
		p, err = call[api.Ping](pctx, a.client, addr, api.PathPing, nil)
		cancel()
		if err == nil && p.Cluster != "" && p.Node != a.id {
			return addr, p, nil
		}
	}
}

// vipIsFree refuses to found where another host has a virtual IP: its cluster would lose
// it, and clients would be led to an empty server.
func (a *Agent) vipIsFree(ctx context.Context) error {
	if a.vip == nil || a.cfg.Follow { // the source has it, until the cutover
		return nil
	}
	claims, err := a.vip.Ask(ctx, vipPatience)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil:
		return coded.Failed("ask who has the virtual IP: %w", err)
	case len(claims) > 0:
		return coded.Refused(coded.CodeVIPAnswers, "another host has the virtual IP %s: there is a cluster already, or the address is somebody else's", claims[0]).
			WithHint("to join its cluster start the agent with --join and the address of one of its agents; to found another one choose another virtual IP")
	}
	return nil
}

// mayFoundOn says why the data of a server cannot become a cluster's as they are.
func (a *Agent) mayFoundOn(ctx context.Context) error {
	c := a.cfg.MySQL
	if pid, running := lockedBy(filepath.Join(c.DataDir, "ibdata1")); running {
		return coded.Refused(coded.CodeMysqldRunning, "a mysqld (process %d) runs on %s", pid, c.DataDir).
			WithHint("the agent starts mysqld itself: stop this one, see to it that nothing starts it again (systemctl disable mysql), and start the agent again")
	}
	if host, err := netip.ParseAddr(c.Host); err == nil && serves(listening("/proc/net/tcp", "/proc/net/tcp6")[c.Port], host) {
		return coded.Refused(coded.CodeMysqldRunning, "something listens on port %d of %s already, another mysqld most likely", c.Port, c.Host).
			WithHint("stop it, or give this one another port (mysql.port)")
	}
	return a.lookAtSource(ctx)
}

// lookAtSource starts the server for a moment, where nobody can reach it, and looks whether it replicates:
// no file tells that. The source is noted where it is to be followed.
func (a *Agent) lookAtSource(ctx context.Context) error {
	if err := makeRoom(&a.cfg); err != nil {
		return coded.Failed("prepare directories for mysqld's socket: %w", err)
	}
	a.log.Info("looking whether the data that are to be taken over are a replica's", "dir", a.cfg.MySQL.DataDir)
	c := a.mysqldConfig(random(16))
	md := backup.Private(c, c.DataDir, c.LogFile, ".scratch", a.log)
	ctx, cancel := md.Starting(ctx, a.cfg.MySQL.StartTimeout)
	defer cancel()
	err := md.Start(ctx)
	var st mysqlctl.Status
	var src mysqlctl.Source
	if err == nil {
		st, err = md.Status(ctx)
	}
	replicates := st.Replica != nil && st.Replica.SourceHost != ""
	if err == nil && replicates && a.cfg.Follow {
		src, err = md.Origin(ctx)
	}
	err = errors.Join(err, backup.End(md, err != nil))
	a.looked = err == nil
	switch {
	case errors.Is(err, mysqlctl.ErrNoGTIDs):
		return noGTIDs(err)
	case err != nil:
		return coded.Failed("open the data that are to be taken over: %w", err).WithHint("see %s", c.LogFile)
	}
	switch r := st.Replica; {
	case replicates && a.cfg.Follow:
		waits, err := sourceWaits(ctx, src)
		if err != nil {
			return coded.Refused(coded.CodeNotReady, "the source of this replica does not answer: %w", err).WithHint("start it, or correct the account that this replica has there")
		}
		a.outside = &raftfsm.Outside{Host: src.Host, Port: src.Port, User: src.User, Password: src.Password, Plain: src.NoTLS, Acks: waits, Receiver: a.id}
	case replicates:
		return coded.Refused(coded.CodeIsReplica, "the server on %s is a replica of %s:%d: as a cluster's primary it would take writes that its source does not know of", c.DataDir, r.SourceHost, r.SourcePort).
			WithHint("to take over its source as well start the agent with --follow (docs/TAKEOVER.md); if it is to leave its source for good: start it by hand, STOP REPLICA; RESET REPLICA ALL; stop it, and start the agent again")
	case a.cfg.Follow:
		return coded.Refused(coded.CodeNoReplica, "the server on %s replicates from nobody whom a cluster could follow", c.DataDir).
			WithHint("start the agent with --follow on a replica, or with --found on a server that is to be the primary")
	}
	return nil
}

// sourceWaits asks the source of a replica, by its account, whether its commits wait for some.
func sourceWaits(ctx context.Context, src mysqlctl.Source) (bool, error) {
	f, err := mysqlctl.ConnectForeign(ctx, src)
	if err != nil {
		return false, err
	}
	defer f.Close()
	acks, _, err := f.Waits(ctx)
	return acks > 0, err
}

// lockedBy says that a process has a file locked, as mysqld has those of InnoDB.
func lockedBy(file string) (pid int, locked bool) {
	f, err := os.Open(file)
	if err != nil {
		return 0, false
	}
	defer f.Close()
	l := unix.Flock_t{Type: unix.F_WRLCK}
	for {
		err = unix.FcntlFlock(f.Fd(), unix.F_GETLK, &l)
		if !errors.Is(err, unix.EINTR) {
			return int(l.Pid), err == nil && l.Type != unix.F_UNLCK
		}
	}
}
