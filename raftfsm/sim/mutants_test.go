package sim

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

var (
	runMutants = flag.Int("mutants", 0, "check that each mutant is caught within this number of seeds")
	oneMutant  = flag.String("mutant", "", "only the mutants whose name contains this")
)

// mutant disables one safety rule, by patching raftfsm's files, by naming rules of the simulated agents, or
// both.
type mutant struct {
	name    string
	changes []change
	agents  string
	profile string // empty means all profiles
	flavor  Flavor // empty means MySQL
}

type change struct{ file, old, new string }

var mutants = slices.Concat(ruleMutants, logMutants, onMariaDB(logMutants))

var ruleMutants = []mutant{
	// R11, zones.
	{name: "zones ignored", profile: zoneLossProfile, changes: []change{{"zones.go", "!s.Policy.SpreadZones ||", "true ||"}}},
	{name: "zones ignored in a promotion", profile: zoneLossProfile, changes: []change{
		{"failover_ackers.go", "d.withinZoneLimit(c.m.ID, ackers, chained)", "ackers"}}},
	// Whether the cluster can do without a member.
	{name: "an announced stop is ignored", profile: absenceProfile, changes: []change{{"absence.go", "n.StopAnnounced || ", ""}}},
	{name: "a returning member counts as an acker", profile: absenceProfile, changes: []change{
		{"absence.go", "case Protects(d.s, d.v, m.ID):", "case Returning(d.s, d.v, m.ID):"}}},
	// Overload.
	{name: "a slow server counts as hung", agents: "slow-is-hung", profile: overloadProfile},
	{name: "the coordinator ignores an overload", profile: overloadProfile, changes: []change{{"overload.go", "if len(factors) < majority {", "if true {"}}},
	// R12, final position.
	{name: "a final position while writable", agents: "final-while-writable", profile: "stopped"},
	{name: "a final position is not required", profile: "stopped", changes: []change{{"failover_catchup.go", "byAckers.Union(*d.s.Final)", "byAckers"}}},
	{name: "a final position is not withdrawn", profile: "stopped", changes: []change{{"machine.go", "	s.Request = nil\n	s.Final = nil\n", "	s.Request = nil\n"}}},
	// Identities.
	{name: "an order to replicate holds for other data", changes: []change{{"planner.go", "cmp.Or(o.UUID, n.Report.ServerUUID)", "cmp.Or(o.UUID)"}}},
	{name: "a cloned identity is admitted", profile: cloneProfile, changes: []change{sharedIdentities}},
	{name: "MariaDB: a cloned identity is admitted", flavor: MariaDB, profile: cloneProfile, changes: []change{sharedIdentities}},
	// R1, closed.
	{name: "closed by a mysqld that is gone", profile: "double", changes: []change{
		{"failover.go", "return closedBy(d.s, ids(f)) }", "p := d.v.Node(d.s.Primary).Report; return closedBy(d.s, ids(f)) || len(f) > 0 && p != nil && p.Mysqld == MysqldDown }"},
		bareProof,
	}},
	{name: "closed by the end of the lease", profile: "agents", changes: []change{
		{"failover.go", "return closedBy(d.s, ids(f)) }", "return closedBy(d.s, ids(f)) || len(f) > 0 && d.v.PhaseAge > d.s.Policy.Lease+FenceSlack && !d.fresh(d.v.Node(d.s.Primary)) }"},
		bareProof,
	}},
	{name: "need - 1", changes: []change{{"state.go", "return len(ackers) - k + 1", "return len(ackers) - k"}}},
	{name: "committed target not closed", profile: "double", changes: []change{ // the previous epoch is closed instead, until the new one has settled
		{"state.go", "type State struct {", "type State struct {\n	Before *State `json:\"-\"`\n"},
		{"machine.go", "	if n := len(s.History); n > 0 {\n		s.History[n-1].Why", "	if b := *s.State; s.Before == nil {\n		s.Before = &b\n	}\n	if n := len(s.History); n > 0 {\n		s.History[n-1].Why"},
		{"machine.go", "		return \"nothing to settle\"\n	}\n", "		return \"nothing to settle\"\n	}\n	s.Before = nil\n"},
		{"decide.go", "	case s.Phase == PhaseRevoke:\n", "	case s.Phase == PhaseRevoke:\n		if b := s.Before; b != nil && b.Primary != \"\" {\n			s.Primary, s.PrimaryUUID, s.Ackers, s.K = b.Primary, b.PrimaryUUID, b.Ackers, b.K\n		}\n"},
	}},
	{name: "A' and k' recorded after opening", profile: "double", changes: []change{ // k' = 1 is recorded until the ackers are counted
		{"failover_ackers.go", "if k == 0 && d.s.K > 0 && d.s.KPolicy() > 0 && d.s.Policy.Availability == Strict {", "if k == 0 && d.s.KPolicy() > 0 {"},
		{"promotion.go", "Op: OpPromote, K: d.s.K,", "Op: OpPromote, K: func() (n int) {\n		for _, a := range d.s.Ackers {\n			if d.fresh(d.v.Node(a.Node)) {\n				n++\n			}\n		}\n		return min(n, d.s.K)\n	}(),"},
	}},
	{name: "members not sealed are not counted", profile: "agents", changes: []change{
		{"failover_ackers.go", "	for _, a := range d.unsealedAckers(c.m.ID, f) {", "	for _, a := range d.unsealedAckers(c.m.ID, f)[:0] {"}}},
	{name: "ackers under a switchover's target are not counted", profile: "operator", changes: []change{
		{"failover_ackers.go", " && !slices.Contains(d.s.Targets, candidate) {", " {"}}},

	// R2, candidate.
	{name: "a candidate applies leftovers that it has passed over", changes: []change{{"failover_catchup.go", "order.Skip = d.", "_ = d."}}},
	{name: "a deposed coordinator prepares a candidate", changes: []change{{"view.go", "o.Op == OpPrepare", "false"}}},
	{name: "candidate need not hold what the ackers hold", changes: []change{{"failover_catchup.go", "byAckers.Union(x.a.Position().Minus(d.formerTail(x)))", "byAckers"}}},
	{name: "floor ignored", profile: "double", changes: []change{
		{"failover_catchup.go", "	byAckers := d.s.Floor\n", "	byAckers := gtid.Set{}\n"},
		{"failover_catchup.go", "out = append(out, d.s.Floor.Union(x.a.Position()))", "out = append(out, x.a.Position())"},
		{"machine.go", "if !c.Lossy && !c.Floor.Contains(s.Floor) {", "if false {"},
	}},
	{name: "an errant transaction is mistaken for a no-op", agents: "difference-is-void", profile: "own"},
	{name: "acker with other data counts", profile: "return", changes: []change{
		{"fitness.go", "if acker, ok := d.s.Acker(m.ID); ok && a.ServerUUID != acker.ServerUUID {", "if false {"}}},
	{name: "an empty member replays incomplete logs", profile: "return", changes: []change{
		{"rebuild_empty.go", "	return !slices.ContainsFunc(p.Engines, func(e EngineReport) bool { return e.Engine == EngineReplay && e.Unavailable != \"\" }) &&", "	return true ||"}}},
	{name: "a wiped member follows a new primary", profile: "return", changes: []change{{"replication.go", "		case d.mustNotReplay(p, n): // it", "		case d.mustNotReplay(p, n) && false: // it"}}},
	{name: "a wiped acker follows", profile: "return", changes: []change{{"replication.go", "	if d.mustNotReplay(p, n) {", "	if false {"}}},

	// R3, final position.
	{name: "position without what was received", changes: []change{
		{"order.go", "func (a *Answer) Position() gtid.Set { return a.Executed.Union(a.Received) }", "func (a *Answer) Position() gtid.Set { return a.Executed }"}}},
	{name: "position from before the seal", agents: "position-before-seal"},
	{name: "a report counts as a seal", profile: "agents", changes: []change{
		{"failover.go", "		case a == nil:\n", "		case a == nil && d.v.Node(m.ID).Report != nil && d.v.Node(m.ID).Report.Mysqld == MysqldRunning && m.ID != d.s.Primary:\n			r := d.v.Node(m.ID).Report\n			f = append(f, sealed{m: m, a: &Answer{OK: true, Executed: r.Executed, Received: r.Received, ServerUUID: r.ServerUUID, Running: true}})\n		case a == nil:\n"}}},
	{name: "empty position of a dead server", profile: "slow", changes: []change{
		{"failover.go", "		case a == nil:\n", "		case a == nil && acker && d.v.Node(m.ID).Report != nil && d.v.Node(m.ID).Report.Mysqld != MysqldRunning:\n			f = append(f, sealed{m: m, a: &Answer{OK: true, ServerUUID: m.ServerUUID}})\n		case a == nil:\n"}}},
	{name: "super_read_only=1 is mistaken for a completed fence", agents: "variable-is-fenced"},
	{name: "Connecting is mistaken for sealed", agents: "connecting-is-sealed", profile: "late"},
	{name: "SIGTERM for SIGKILL", agents: "sigterm"},

	// R5 and R6, changes of (A, k).
	{name: "k raised by commit first", profile: "members", changes: []change{
		{"ackset.go", "		if okAnswer(d.send(Order{To: d.s.Primary, Op: OpSetAcks, K: i.K})) == nil ||\n			okAnswer(d.send(Order{To: d.s.Primary, Op: OpBarrier, Allowed: uuids(d.s.Ackers)})) == nil {", "		if false {"}}},
	{name: "k raised without a barrier", profile: "members", changes: []change{
		{"ackset.go", " ||\n			okAnswer(d.send(Order{To: d.s.Primary, Op: OpBarrier, Allowed: uuids(d.s.Ackers)})) == nil {", " {"}}},
	{name: "a barrier that was not logged", agents: "barrier-unproven", profile: "unlogged"},
	{name: "removal without exclusion", profile: "members", changes: []change{{"ackset.go", "if !d.exclude(i.Node) {", "if false {"}}},
	{name: "removal without a barrier", profile: "members", changes: []change{
		{"ackset.go", "if okAnswer(d.send(Order{To: d.s.Primary, Op: OpBarrier, Allowed: uuids(remaining)})) == nil {", "if false {"}}},
	{name: "flag off without a restart of the receiver", agents: "flag-without-restart", profile: "members"},
	{name: "a server that hangs is harmless", profile: "frozen", changes: []change{{"ackset_strays.go", "n.Report.Mysqld != MysqldHung && ", ""}}},
	{name: "let in while an order to acknowledge is under way", profile: "late", changes: []change{{"ackset_strays.go", " && !d.ackOrderPending(n)\n", "\n"}}},
	{name: "rebuilt though it may acknowledge", profile: "return", changes: []change{{"rebuild_auto.go", "	case !d.cannotAcknowledge(m.ID): // a server that is being replaced must not acknowledge\n		d.explainFor(m.ID, \"%s and", "	case false:\n		d.explainFor(m.ID, \"%s and"}}},
	{name: "enters the ack set while a copy may be swapped in", profile: "copies", changes: []change{{"ackset.go", "	if r.Rebuild.inProgress() {", "	if false {"}}},
	{name: "old data removed with the swap", agents: "old-data-removed", profile: "relay"},
	{name: "forgotten though it may acknowledge", profile: "members", changes: []change{{"membership.go", "if m.HoldsLog() && !d.cannotAcknowledge(m.ID) {", "if false {"}}},
	{name: "acker added after it acknowledges", changes: []change{
		{"replication.go", "Discard: !d.s.Floor.Contains(n.Report.Received)}", "Ack: true, Discard: !d.s.Floor.Contains(n.Report.Received)}"}}},
	{name: "k lowered before it is recorded", profile: "members", changes: []change{ // carried out first, committed afterwards
		{"ackset_waitcount.go", "	d.commit(Command{Kind: CmdAcks, Ackers: d.s.Ackers, K: have,", "	if okAnswer(d.send(Order{To: d.s.Primary, Op: OpSetAcks, K: have})) == nil {\n		return true\n	}\n	d.commit(Command{Kind: CmdAcks, Ackers: d.s.Ackers, K: have,"}}},

	// R7, tokens.
	{name: "answers of an earlier epoch count", changes: []change{
		{"planner.go", "last.Order.Token.Epoch != d.s.Epoch || last.Order.Token.Index < since || !sameOrder(last.Order, o)", "since == 0 || !sameOrder(last.Order, o)"}}},
	{name: "epoch-only token", agents: "epoch-only-token", profile: "late"},
	{name: "abandoned statements go on", agents: "abandoned-sql"},

	// R8, grants.
	{name: "read-only off without a grant", agents: "no-grant", profile: "late"},
	{name: "a switchover's target opens before it has the last rows", agents: "opens-early"},
	{name: "lease counted from the grant's receipt", agents: "lease-from-receipt", profile: "agents"},

	// R9, truncation.
	{name: "truncated without a new server_uuid", agents: "cut-without-new-uuid", profile: "return"},
	{name: "truncated before the next epoch", agents: "cut-early", profile: "return", changes: []change{earlyTruncation}},
	{name: "truncated after a lossy or async epoch", profile: "loss", changes: []change{
		{"replication.go", "	return wasPrimary && !lossy &&", "	_ = lossy\n	return wasPrimary &&"}}},
	{name: "truncated with a tail that is not transactional", agents: "cut-lasting", profile: "return"},
	{name: "rebuilt after a lossy epoch", agents: "old-data-removed", profile: "loss", changes: []change{{"fitness_lossy_epochs.go", "	_, lossy := d.lossySince(uuid)\n	return lossy\n", "	return false\n"}}},
	{name: "a loss is assumed to spare rows of earlier epochs", profile: "astray", changes: []change{{"fitness_lossy_epochs.go", "		lossy = lossy || r.Lossy\n", "		lossy = r.Lossy\n"}}},
	{name: "received rows thrown away after a loss", profile: "relay", changes: []change{
		{"replication.go", "	case d.mayBeAcknowledged(surplus): // once", "	case false: // once"},
		{"replication.go", "		case d.mayBeAcknowledged(n.Report.Received.Minus(d.s.Floor)): // do not", "		case false: // do not"}}},

	// Imports and resets of GTIDs.
	{name: "a member from before a break is promoted", profile: "breaks", changes: []change{
		{"failover_candidates.go", "case !first && d.grade(x.m.ID, UsePromote) == unfit,", "case false,"}}},
	{name: "a member from before a break donates", profile: "breaks", changes: []change{
		{"fitness_data.go", "grades{UseAck: unfit, UsePromote: unfit, UseCutover: unfit, UseDonate: unfit,", "grades{UseAck: unfit, UsePromote: unfit, UseCutover: unfit,"}}},
	{name: "a member from before a break acknowledges", profile: "breaks", changes: []change{{"fitness_data.go", "grades{UseAck: unfit, ", "grades{"}}},
	{name: "a copy from before a break counts", profile: "breaks", changes: []change{{"fitness_breaks.go", " || r.Index < s.Break.Index || ", " || "}}},
	{name: "a copy is made while the load behind a break goes on", profile: "breaks", changes: []change{
		{"fitness_breaks.go", "func (d *judge) loading() string {\n", "func (d *judge) loading() string {\n	if true {\n		return \"\"\n	}\n"}}},
	{name: "a break is mistaken for a purge", profile: "breaks", changes: []change{{"replication.go", " || d.purgedUnexplained(p) {", " {"}}},
	{name: "a switchover does not check again for a break", profile: "breaks", changes: []change{{"switchover.go", "!= nil && d.checkedFor(r)", "!= nil"}}},
	{name: "data of a break that was given up are removed", agents: "old-data-removed", profile: "breaks", changes: []change{
		{"fitness.go", "case d.s.Outdated(m.ID) && d.s.Break.Lost:", "case false:"}}},

	// Kills.
	{name: "a replica that no failover needs is killed", profile: "kills", changes: []change{
		{"failover.go", "Op: OpSeal, Former: !acker,", "Op: OpSeal, Former: !acker && m.ID == d.s.Primary,"}}},
	{name: "a primary that is not fenced is not killed", agents: "unfenced-lives", profile: "kills"},

	// Raft's own rules.
	{name: "a voter with a wiped store votes", agents: "vote-without-memory", profile: memoryProfile},
	{name: "a voter with an old copy of its store votes", agents: "old-store-votes", profile: memoryProfile},

	// Behavior of MySQL.
	{name: "a shutdown that completes unacknowledged commits is not reported", agents: "stopped-in-silence", profile: "stopped"},
	{name: "both threads stopped for CHANGE", agents: "both-threads-stopped", profile: "backlog"},
	// MariaDB refuses a witness whose log ends with such transactions, so no candidate needs that log.
	{name: "the witness serves quarantined transactions", agents: "serves-what-was-put-aside", profile: "log"},

	// Behavior of MariaDB.
	{name: "MariaDB: START SLAVE before the relay log is applied", flavor: MariaDB, agents: "relay-log-not-applied", profile: "restarts"},
	{name: "MariaDB: repointed without draining", flavor: MariaDB, agents: "repoint-without-draining", profile: "backlog"},
	{name: "MariaDB: a stopped applier counts as drained", flavor: MariaDB, agents: "stopped-applier-is-drained", profile: "backlog"},
	{name: "MariaDB: the receiver is restarted beside a stopped applier", flavor: MariaDB, agents: "receiver-restarts-alone", profile: "backlog"},
	{name: "MariaDB: the sealed position is only the last GTID", flavor: MariaDB, agents: "relay-log-not-read", profile: "restarts"},
	{name: "MariaDB: truncated without a new server_id", flavor: MariaDB, agents: "cut-without-new-uuid", profile: "identity"},
	{name: "MariaDB: a copy keeps the old server_id", flavor: MariaDB, agents: "copy-keeps-own-id", profile: "identity"},
	{name: "MariaDB: a copy has the donor's server_id", flavor: MariaDB, agents: "copy-has-donors-id", profile: "identity", changes: []change{
		sharedIdentities, {"identity.go", "m.ID != id && m.ServerUUID == uuid", "false"}}},
	{name: "MariaDB: truncated without a settled successor", flavor: MariaDB, agents: "cut-early", profile: "return", changes: []change{earlyTruncation}},
	{name: "MariaDB: an acker is truncated", flavor: MariaDB, agents: "acker-truncates", profile: "restarts"},
	{name: "MariaDB: KILL for KILL SOFT", flavor: MariaDB, agents: "hard-kill", profile: "general"},
	{name: "MariaDB: a witness whose log begins after waiting commits acknowledges", flavor: MariaDB, profile: "log", changes: []change{
		{"ackset.go", " || d.skipsWaitingCommits(p, m)", ""}, witnessAcknowledgesAtOnce}},
	{name: "MariaDB: such a witness acknowledges after a promotion", flavor: MariaDB, changes: []change{witnessAcknowledgesAtOnce}},
	{name: "MariaDB: k above 1", flavor: MariaDB, profile: "members", changes: []change{
		{"state.go", "		return min(k, 1)\n", "		return k\n"},
		{"machine.go", "if k > 1 && s.Flavor.OneAck {", "if false {"},
	}},
}

// logMutants are run on both flavors.
var logMutants = []mutant{
	// A witness that keeps the log.
	{name: "the witness acknowledges before its sync", agents: "acks-before-the-sync", profile: "log"},
	{name: "the witness serves the end of a log whose middle is missing", agents: "serves-a-gap", profile: "log", changes: []change{
		{"failover_catchup.go", "!x.a.Position().Contains(r.Purged) || ", ""}}},
	{name: "the witness quarantines transactions for a late order of an earlier epoch", agents: "puts-aside-unasked", profile: "log"},
	{name: "the witness purges what a host lacks", agents: "purges-what-a-host-lacks", profile: "log"},
	{name: "an empty member replays the log of the witness", profile: "log", changes: []change{{"failover_catchup.go", "	if !d.hasData(x, n.Report) {", "	if false {"}}},
	{name: "the witness's position does not count", profile: "log", changes: []change{
		{"failover_catchup.go", "		if d.s.IsAcker(x.m.ID) {\n			byAckers", "		if d.s.IsAcker(x.m.ID) && !x.m.Witness {\n			byAckers"}}},

	// An agent that acknowledges instead of its mysqld.
	{name: "the agent acknowledges before its sync", agents: "agent-acks-before-the-sync", profile: "acks"},
	{name: "nothing is received from the agent after a loss of power", agents: "relay-logs-are-all", profile: "acks"},
	{name: "the position omits the agent's log", agents: "position-omits-the-log", profile: "acks"},
	{name: "the agent acknowledges into a removed log", agents: "removed-log-acknowledges", profile: "acks"},
	{name: "the witness acknowledges into a removed log", agents: "removed-log-acknowledges", profile: "log"},
	{name: "the agent's receiver outlives its mysqld", agents: "receiver-outlives-mysqld", profile: "acks"},
	{name: "the agent's damaged log counts", agents: "damaged-log-counts", profile: "acks"},
	{name: "the witness's damaged log counts", agents: "damaged-log-counts", profile: "log"},
	{name: "the agent acknowledges while its log stalls", agents: "stalled-log-acknowledges", profile: "acks"},
	{name: "the witness acknowledges while its log stalls", agents: "stalled-log-acknowledges", profile: "log"},
	{name: "mysqld takes over from its agent without syncing its relay logs", agents: "hands-back-without-a-sync", profile: "acks"},
	{name: "a candidate opens without what a log server does not serve", agents: "unserved-log-is-skipped", profile: "log", changes: []change{
		{"failover_catchup.go", "	case a != nil && required.metBy(a.Executed) && a.ServerUUID", "	case a != nil && a.ServerUUID"}}},
	{name: "a hand-over goes on after a seal or an exclusion", agents: "hand-over-ignores-orders", profile: "acks"},
	{name: "a hand-over does not wait for the backlog", agents: "old-acker-stops-first", profile: "steady"},
	{name: "an acker that throttles is mistaken for stalled", profile: "steady", changes: []change{
		{"ackset_waitcount.go", "return waits >= d.s.Policy.AckStalled", "return waits >= d.s.Policy.AcksShort/2"}}},
}

func onMariaDB(ms []mutant) (out []mutant) {
	for _, m := range ms {
		m.name, m.flavor = "MariaDB: "+m.name, MariaDB
		out = append(out, m)
	}
	return out
}

// earlyTruncation truncates a dead primary's binary log as soon as another member is sealed.
var earlyTruncation = change{"failover.go", "	f, waitFor, declined := d.sealAll()\n", "	f, waitFor, declined := d.sealAll()\n	if p := d.v.Node(d.s.Primary).Report; p != nil && p.Mysqld == MysqldDown {\n		for _, x := range f {\n			if x.m.ID != d.s.Primary {\n				d.send(Order{To: d.s.Primary, Op: OpStart, Truncate: true, Keep: x.a.Position()})\n				break\n			}\n		}\n	}\n"}

// witnessAcknowledgesAtOnce orders every witness in the ack set to acknowledge, wherever its log begins.
var witnessAcknowledgesAtOnce = change{"witness.go", "d.follows(n.Report, true) ||", "true ||"}

// sharedIdentities lets a running server use the identity of another member.
var sharedIdentities = change{"identity.go", "if owner == id {", "if true {"}

// bareProof lets any member that has answered define what a candidate must hold.
var bareProof = change{"failover_catchup.go", "	if d.s.Primary != \"\" && sealedAckers(d.s, ids(f)) >= Need(d.s.Ackers, d.s.K) {", "	if d.s.Primary != \"\" {"}

var (
	seedLine = regexp.MustCompile(`: seed (\d+) \((\w+)\), .*?: (.*)`)
	violated = regexp.MustCompile(`: unsafe at \d+ ms: (.*)`)
)

// TestMutants disables each rule in turn and checks that the simulator notices. The source files stay
// unchanged: the compiler gets patched copies.
//
//ha:run none=release idle -mutants=20000
func TestMutants(t *testing.T) {
	if *runMutants == 0 {
		t.Skip("-mutants=SEEDS runs it")
	}
	for _, m := range mutants {
		if !strings.Contains(m.name, *oneMutant) {
			continue
		}
		t.Run(m.name, func(t *testing.T) {
			binary, schedules := buildMutant(t, m), schedulesOf(t, m)
			if len(schedules) == 0 { // a schedule is saved for a mutant that random seeds rarely catch
				catchWithSeeds(t, m, binary)
			}
			for _, file := range schedules {
				// Which seed hits the critical moment depends on all timing.
				args := []string{"-test.run", "TestSchedules/^" + file + "$", "-sim.safety", "-sim.reseed=1000", "-sim.mutant=" + m.agents}
				if out, err := exec.Command(binary, args...).CombinedOutput(); err == nil || !strings.Contains(string(out), "unsafe") {
					t.Errorf("its schedule %s no longer catches it: write a new one\n%s", file, out)
				}
			}
		})
	}
}

// catchWithSeeds fails unless a random history shows that the mutant is unsafe.
func catchWithSeeds(t *testing.T, m mutant, binary string) {
	t.Helper()
	began := time.Now()
	args := []string{"-test.run", "TestSim$", "-test.timeout", "1h", fmt.Sprintf("-sim.runs=%d", *runMutants), "-sim.safety", "-sim.shrink=0",
		"-sim.profile=" + m.profile, "-sim.flavor=" + string(cmp.Or(m.flavor, MySQL)), "-sim.mutant=" + m.agents, fmt.Sprintf("-sim.blunt=%t", *simBlunt)}
	out, err := exec.Command(binary, args...).CombinedOutput()
	if err == nil {
		t.Fatalf("not caught within %d seeds", *runMutants)
	}
	hit := seedLine.FindStringSubmatch(string(out))
	if hit == nil || !strings.Contains(hit[0], "unsafe") {
		t.Fatalf("it failed in another way:\n%s", out)
	}
	what := hit[3]
	if v := violated.FindStringSubmatch(hit[0]); v != nil {
		what = v[1]
	}
	t.Logf("%5s seeds of %-8s %4.0f s  %s", hit[1], cmp.Or(m.profile, "all"), time.Since(began).Seconds(), what)
}

// schedulesOf returns the schedules in testdata/sim that name this mutant.
func schedulesOf(t *testing.T, m mutant) []string {
	t.Helper()
	var out []string
	files, err := filepath.Glob("../testdata/sim/*.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(string(text), "# mutant: "+m.name+"\n") {
			out = append(out, strings.TrimSuffix(filepath.Base(file), ".txt"))
		}
	}
	return out
}

// patched returns the files of raftfsm with a mutant's patches applied.
func patched(t *testing.T, m mutant) map[string]string {
	t.Helper()
	files := map[string]string{}
	for _, c := range m.changes {
		src, changed := files[c.file]
		if !changed {
			b, err := os.ReadFile("../" + c.file)
			if err != nil {
				t.Fatal(err)
			}
			src = string(b)
		}
		if strings.Count(src, c.old) != 1 {
			t.Fatalf("%s does not contain this text exactly once:\n%s", c.file, c.old)
		}
		files[c.file] = strings.Replace(src, c.old, c.new, 1)
	}
	return files
}

func buildMutant(t *testing.T, m mutant) string {
	t.Helper()
	dir, files := t.TempDir(), patched(t, m)
	replace := map[string]string{}
	for file, text := range files {
		path, err := filepath.Abs("../" + file)
		if err != nil {
			t.Fatal(err)
		}
		replace[path] = filepath.Join(dir, file)
		if err := os.WriteFile(replace[path], []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "overlay.json"), overlay, 0o644); err != nil {
		t.Fatal(err)
	}
	binary := filepath.Join(dir, "sim.test")
	if out, err := exec.Command("go", "test", "-c", "-vet=off", "-overlay", filepath.Join(dir, "overlay.json"), "-o", binary, ".").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return binary
}
