// This file checks whether `ha recover` is safe, and describes its plan and the possible data loss.

package recovery

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"ha/agent/cluster"
	"ha/agent/cluster/rpc"
	"ha/agent/coordinator"
	"ha/api"
	"ha/gossip"
	"ha/health/status"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
	"ha/raftnode"
)

// survey records which of the cluster's hosts are reachable and which are lost, as seen from this host.
type survey struct {
	svc      *Service
	state    raftfsm.State
	members  []raftfsm.Member // includes Raft servers that are no longer members
	here     api.Survivor
	up       []api.Survivor // the agents that answered, including this one
	lost     []raftfsm.Member
	older    []string // names of the agents that run an earlier release
	reached  map[raftfsm.NodeID]string
	lastSeen time.Time
}

// survey finds the surviving and the lost hosts. Every agent that responds is asked to probe the hosts that do not.
func (svc *Service) survey(ctx context.Context) *survey {
	r := &survey{svc: svc, state: svc.Cluster.CachedState(), lastSeen: svc.conn.Raft.LastSeen(), reached: map[raftfsm.NodeID]string{}}
	r.members = slices.Clone(r.state.Members)
	for _, s := range svc.conn.Raft.Servers() { // a node that is being removed still votes
		if _, member := r.state.Member(raftfsm.NodeID(s.ID)); !member {
			r.members = append(r.members, raftfsm.Member{ID: raftfsm.NodeID(s.ID), Name: s.ID, Address: s.Addr, Witness: true})
		}
	}
	r.here, _ = svc.survivor(ctx, api.AskSurvivor{})
	for i, got := range r.ask(ctx, r.members, api.AskSurvivor{}) {
		switch m := r.members[i]; {
		case m.ID == svc.ID:
			r.up = append(r.up, r.here)
		case errors.Is(got.err, api.ErrUnknownPath):
			r.older = append(r.older, m.Name)
		case got.err == nil && got.Node == m.ID:
			r.up = append(r.up, got.Survivor)
		default: // no answer, or another node has its address because its data_dir was emptied
			r.lost = append(r.lost, m)
		}
	}
	var ids []raftfsm.NodeID
	for _, m := range r.lost {
		ids = append(ids, m.ID)
	}
	for id, what := range svc.probeHosts(ctx, r.lost) {
		r.reached[id] = what + " from " + svc.Config.Name
	}
	for _, got := range r.ask(ctx, r.survivors(), api.AskSurvivor{Reach: ids}) {
		for id, what := range got.Reached {
			r.reached[id] = what + " from " + got.Name
		}
	}
	return r
}

type survivorReply struct {
	api.Survivor
	err error
}

// ask sends a request to the members concurrently, and returns their replies in the same order. It skips this
// agent, whose reply is empty.
func (r *survey) ask(ctx context.Context, members []raftfsm.Member, req api.AskSurvivor) []survivorReply {
	return rpc.FanOut(members, func(m raftfsm.Member) (reply survivorReply) {
		if m.ID != r.svc.ID {
			reply.Survivor, reply.err = rpc.CallWithin[api.Survivor](ctx,
				probeTimeout+gossipGrace+rpc.StatusTimeout, r.svc.HTTP, m.Address, api.PathSurvivor, req)
		}
		return reply
	})
}

const (
	// probeTimeout is the timeout for probing a host that is declared lost.
	probeTimeout = 2 * time.Second
	// gossipGrace is how long to wait for gossip to notice that a host whose ports do not answer is dead.
	gossipGrace = 10 * time.Second
)

// probeHosts checks the hosts of members whose agents do not answer, and describes any sign that a host is still running.
func (svc *Service) probeHosts(ctx context.Context, members []raftfsm.Member) map[raftfsm.NodeID]string {
	out := map[raftfsm.NodeID]string{}
	for i, sign := range rpc.FanOut(members, func(m raftfsm.Member) string { return svc.probeHost(ctx, m) }) {
		if sign != "" {
			out[members[i].ID] = sign
		}
	}
	return out
}

func (svc *Service) probeHost(ctx context.Context, m raftfsm.Member) string {
	limited, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if what := svc.probePorts(limited, m); what != "" {
		return what
	}
	limited, cancel = context.WithTimeout(ctx, gossipGrace)
	defer cancel()
	for svc.gossips(m.ID) {
		if wait.For(limited, 100*time.Millisecond) != nil {
			return "its agent still takes part in gossip, as seen"
		}
	}
	return ""
}

// gossips reports whether gossip considers a node's agent alive.
func (svc *Service) gossips(id raftfsm.NodeID) bool {
	g := svc.conn.Gossip()
	return g != nil && slices.ContainsFunc(g.Peers(), func(p gossip.Peer) bool { return p.ID == string(id) && p.Alive })
}

func (svc *Service) probePorts(ctx context.Context, m raftfsm.Member) string {
	mysqld, at := make(chan bool, 1), mysqlAt(m) // probe mysqld concurrently, because each probe of a dead host waits for a timeout
	go func() { mysqld <- at != "" && svc.accepts(ctx, at) }()
	switch p, err := rpc.CallWithin[api.Ping](ctx, rpc.StatusTimeout, svc.HTTP, m.Address, api.PathPing, nil); {
	case err == nil && p.Node == m.ID:
		return "its agent answers, as seen"
	case err == nil:
		return "" // another node runs on its host now
	case svc.accepts(ctx, m.Address):
		return "the port of its agent (" + m.Address + ") is open, as seen"
	case <-mysqld:
		return "its mysqld (" + at + ") accepts connections, as seen"
	}
	return ""
}

func mysqlAt(m raftfsm.Member) string {
	if m.Witness || m.MySQLHost == "" {
		return ""
	}
	return net.JoinHostPort(m.MySQLHost, strconv.Itoa(m.MySQLPort))
}

// accepts reports whether an address accepts TCP connections.
func (svc *Service) accepts(ctx context.Context, addr string) bool {
	dial := func(ctx context.Context, addr string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "tcp", addr)
	}
	if svc.network != nil {
		dial = svc.network.Dial
	}
	conn, err := dial(ctx, addr)
	if err != nil {
		return false
	}
	_ = conn.Close()
	return true
}

func (r *survey) survivors() []raftfsm.Member {
	return slices.DeleteFunc(slices.Clone(r.members), func(m raftfsm.Member) bool { return !r.isUp(m.ID) })
}

func (r *survey) isUp(id raftfsm.NodeID) bool {
	return slices.ContainsFunc(r.up, func(s api.Survivor) bool { return s.Node == id })
}

func names(members []raftfsm.Member) string {
	var out []string
	for _, m := range members {
		out = append(out, m.Name)
	}
	slices.Sort(out)
	return strings.Join(out, ", ")
}

// refusal returns why the recovery must not run, or must run on another host. It returns nil if it may run here.
func (r *survey) refusal() *coded.Error {
	voters, up := 0, 0
	for _, s := range r.svc.conn.RaftServers() {
		if s.Voter {
			voters++
			if r.isUp(s.ID) {
				up++
			}
		}
	}
	switch {
	case r.state.Cluster == "":
		return coded.Usage("%s belongs to no cluster yet", r.svc.Config.Name).WithHint("start its agent with --join and the address of another agent")
	case r.svc.Cluster.Removed():
		return coded.Refused(coded.CodeRemoved, "%s was removed from the cluster", r.svc.Config.Name).WithHint("%s", cluster.RemovedHint)
	case len(r.older) > 0:
		return coded.Refused(coded.CodeOldRelease, "the agents of %s run an earlier release, which does not support recovery", strings.Join(r.older, ", ")).
			WithHint("upgrade ha on those hosts to the release that this host runs, and restart their agents; mysqld keeps running meanwhile")
	}
	for _, s := range r.up {
		if s.Leader == s.Node { // trust only an agent's claim about itself, because its view of others may be out of date
			return coded.Refused(coded.CodeQuorum, "%s is the coordinator: the cluster needs no recovery", s.Name).
				WithHint("`ha status` shows what is wrong; remove a permanently lost host with `ha remove NODE --gone`")
		}
	}
	if 2*up > voters {
		return coded.Refused(coded.CodeQuorum, "%d of %d voting agents answer: they will elect a coordinator without a recovery", up, voters).
			WithHint("wait a few seconds, then see `ha status`")
	}
	for _, m := range r.lost {
		if what := r.reached[m.ID]; what != "" {
			return coded.Refused(coded.CodeNotLost, "%s is not lost: %s", m.Name, what).
				WithHint("start its agent, which may restore the majority. To declare the host lost, power it off first")
		}
	}
	if !slices.ContainsFunc(r.survivors(), func(m raftfsm.Member) bool { return !m.Witness }) {
		return coded.Refused(coded.CodeNothingLeft, "no host with data is left").
			WithHint("start one of the lost hosts if possible; otherwise create a new cluster from a backup: ha restore")
	}
	if best := slices.MaxFunc(r.up, func(a, b api.Survivor) int { return compareLogs(a.Stored, b.Stored) }); best.Stored.AheadOf(r.here.Stored) {
		return coded.Refused(coded.CodeNewerLog, "%s has a more recent Raft log than %s", best.Name, r.svc.Config.Name).
			WithHint("run `ha recover` on %s", best.Name)
	}
	return nil
}

func compareLogs(a, b raftnode.Stored) int {
	switch {
	case a.AheadOf(b):
		return 1
	case b.AheadOf(a):
		return -1
	}
	return 0
}

// checkConfirmed checks that the operator named every lost host, and no other host, with --lost.
func (r *survey) checkConfirmed(lost []string) *coded.Error {
	for _, name := range lost {
		m, err := coordinator.FindNode(&raftfsm.State{Members: r.members}, name)
		if own, ok := errors.AsType[*coded.Error](err); ok {
			return own
		}
		if !slices.ContainsFunc(r.lost, func(l raftfsm.Member) bool { return l.ID == m.ID }) {
			return coded.Refused(coded.CodeNotLost, "%s is not lost: its agent answers", m.Name).WithHint("`ha recover --dry-run` lists the lost hosts")
		}
	}
	var missing []raftfsm.Member
	for _, m := range r.lost {
		if !slices.Contains(lost, m.Name) && !slices.Contains(lost, string(m.ID)) {
			missing = append(missing, m)
		}
	}
	if len(missing) > 0 {
		return coded.Refused(coded.CodeUnnamed, "these hosts do not answer, but were not confirmed as lost: %s", names(missing)).
			WithHint("make sure that every lost host is powered off and stays off, then name each one with --lost NODE")
	}
	return nil
}

// unknownEpoch is an epoch that is missing from this host's state.
type unknownEpoch struct {
	epoch   uint64
	primary raftfsm.NodeID
}

// laterEpoch returns the newest epoch that a surviving agent has seen in an order but this host's state lacks, or nil.
func (r *survey) laterEpoch() *unknownEpoch {
	var later *unknownEpoch
	for _, s := range r.up {
		if s.Report == nil || s.Report.Token.Epoch <= r.state.Epoch || later != nil && s.Report.Token.Epoch <= later.epoch {
			continue
		}
		later = &unknownEpoch{epoch: s.Report.Token.Epoch, primary: r.state.Primary}
		if s.Report.LeaseEpoch == later.epoch { // this survivor held the epoch's lease, so it was the primary
			later.primary = s.Node
		} else if i := slices.IndexFunc(r.lost, func(m raftfsm.Member) bool { return !m.Witness }); i >= 0 && (later.primary == "" || r.isUp(later.primary)) {
			later.primary = r.lost[i].ID
		}
	}
	return later
}

// lastEpoch returns the latest known epoch.
func (r *survey) lastEpoch() unknownEpoch {
	if later := r.laterEpoch(); later != nil {
		return *later
	}
	return unknownEpoch{r.state.Epoch, r.state.Primary}
}

// canClose reports whether the reachable hosts can end the last epoch as they know it, without losing an acknowledged commit.
func (r *survey) canClose() bool {
	s, later := &r.state, r.laterEpoch()
	switch {
	case later != nil:
		return r.isUp(later.primary)
	case s.External != nil: // the cluster replicates from an external source and has no primary
		return true
	case s.Primary == "":
		return r.isUp(s.Founder)
	}
	n := 0
	for _, acker := range s.Ackers {
		if r.isUp(acker.Node) {
			n++
		}
	}
	return r.isUp(s.Primary) || s.K > 0 && n >= raftfsm.Need(s.Ackers, s.K)
}

// unproven reports whether the survivors could end the epoch that they know, but the lost hosts could have confirmed
// later writes: their primary by no longer waiting for the survivors, or their ackers by a failover. Times prove
// nothing here, because a host that is cut off sees the same as one whose peers have all failed.
func (r *survey) unproven() bool {
	s, last := &r.state, r.lastEpoch()
	if last.primary == "" || !r.canClose() || !slices.ContainsFunc(r.lost, func(m raftfsm.Member) bool { return !m.Witness }) {
		return false
	}
	if last.epoch > s.Epoch || !r.isUp(last.primary) {
		return true
	}
	return len(slices.DeleteFunc(s.AckerIDs(), r.isUp)) >= raftfsm.Need(s.Ackers, s.K)
}

// checkLossAccepted refuses a recovery that would open a primary which may lack acknowledged rows.
func (r *survey) checkLossAccepted(accepted bool) *coded.Error {
	if accepted || !r.unproven() {
		return nil
	}
	return coded.Refused(coded.CodeCannotClose,
		"%s may have confirmed writes while %s was down or out of contact; nothing was changed", names(r.lost), r.svc.Config.Name).
		WithHint("start the lost hosts if you can; otherwise accept the loss of any such writes with `ha recover --allow-data-loss`")
}

func (r *survey) document() api.Recovery {
	s, last := &r.state, r.lastEpoch()
	doc := api.Recovery{
		Cluster:   s.Cluster,
		Node:      r.svc.Config.Name,
		Epoch:     last.epoch,
		Closes:    r.canClose() && !r.unproven(),
		Unproven:  r.unproven(),
		Survivors: []string{},
		Lost:      []api.LostHost{},
	}
	if last.primary != "" {
		doc.Primary = s.Name(last.primary)
	}
	if !r.lastSeen.IsZero() {
		seen := r.lastSeen.UTC()
		doc.LastMajority = &seen
	}
	for _, u := range r.up {
		doc.Survivors = append(doc.Survivors, u.Name)
	}
	slices.Sort(doc.Survivors)
	for _, m := range r.lost {
		doc.Lost = append(doc.Lost, api.LostHost{ID: m.ID, Name: m.Name, Address: m.Address, MySQL: mysqlAt(m), Missing: r.missing(m.ID)})
	}
	slices.SortFunc(doc.Lost, func(a, b api.LostHost) int { return strings.Compare(a.Name, b.Name) })
	doc.Plan = r.plan(&doc)
	doc.Loss = r.loss(&doc)
	return doc
}

// missing returns the transactions that a lost host had and that the survivors are known to lack. Nothing is known
// while a survivor's mysqld is down and has reported no position.
func (r *survey) missing(lost raftfsm.NodeID) gtid.Set {
	var have gtid.Set
	for _, u := range r.up {
		m, _ := r.state.Member(u.Node)
		switch {
		case u.Report != nil && (u.Report.Mysqld == raftfsm.MysqldRunning || !u.Report.Position().IsEmpty()):
			have = have.Union(u.Report.Position())
		case !m.Witness:
			return gtid.Set{}
		}
	}
	return r.state.Checkpoint(lost).Beyond(have)
}

// plan describes what the recovery will do.
func (r *survey) plan(doc *api.Recovery) []string {
	forms := r.svc.Config.Name + " continues alone"
	if others := slices.DeleteFunc(slices.Clone(doc.Survivors), func(name string) bool { return name == r.svc.Config.Name }); len(others) > 0 {
		forms = r.svc.Config.Name + " continues together with " + strings.Join(others, ", ")
	}
	plan := []string{forms, "the lost hosts (" + names(r.lost) + ") are permanently removed from the cluster"}
	for _, u := range r.up {
		if raftfsm.HasProblem(u.Report, coded.CodeKeptDown) {
			plan = append(plan, u.Name+" was stopped by an operator, and can be promoted only after `ha mysqld start "+u.Name+"`")
		}
	}
	switch {
	case doc.Primary == "":
		return plan
	case doc.Unproven:
		return append(plan,
			fmt.Sprintf("the lost hosts may have confirmed writes without the survivors, so the recovery needs --allow-data-loss: "+
				"epoch %d is marked as lossy, and the best survivor becomes the primary", doc.Epoch))
	case r.state.Policy.Paused:
		return append(plan, "automatic failover is paused: no server accepts writes until you run `ha resume` or `ha failover`")
	case r.isUp(r.lastEpoch().primary):
		return append(plan,
			fmt.Sprintf("%s, the primary of epoch %d, is reachable: either that server or one of its replicas will accept writes again",
				doc.Primary, doc.Epoch))
	}
	return append(plan,
		fmt.Sprintf("no server accepts writes yet: acknowledged rows of epoch %d may exist only on lost hosts; "+
			"`ha failover --allow-data-loss` continues without those rows", doc.Epoch))
}

// loss describes the data that the recovery may lose. It cannot know what the lost hosts committed after contact was lost.
func (r *survey) loss(doc *api.Recovery) []string {
	if len(r.lost) == 0 {
		return []string{}
	}
	since := "at an unknown time"
	if doc.LastMajority != nil {
		since = "at " + doc.LastMajority.Format(time.DateTime) + " UTC"
	}
	loss := []string{fmt.Sprintf("if the lost hosts kept running, every transaction that they committed after %s last had contact with a majority %s",
		r.svc.Config.Name, since)}
	if later := r.laterEpoch(); later != nil {
		loss = append(loss, fmt.Sprintf("the lost hosts did keep running: they began epoch %d, of which %s has no record", later.epoch, r.svc.Config.Name))
	}
	if !r.canClose() && doc.Primary != "" {
		loss = append(loss, fmt.Sprintf("the last rows that %s wrote: too few of the replicas that acknowledged them are reachable", doc.Primary))
	}
	for _, l := range doc.Lost {
		if n := l.Missing.Count(); n > 0 {
			loss = append(loss,
				fmt.Sprintf("at least %s that %s had and no other host has: %s",
					status.Plural(int(min(n, 1<<31)), "transaction", "transactions"), l.Name, l.Missing))
		}
	}
	return loss
}
