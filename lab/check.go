package lab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/internal/polltest"
	"ha/lab/load"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// maxStaleness is the lease plus the longest allowed delay of a fence (S4, S6).
const maxStaleness = 5*time.Second + 1500*time.Millisecond

// settleTimeout is how long settings may take to follow a change of the ack set.
const settleTimeout = 10 * time.Second

// agentProbation is how long an agent must run after repeated crashes before it acknowledges again, plus the time
// that its next report may take.
const agentProbation = 15*time.Second + 2*time.Second

// Verdict is what the checks found after a fault.
type Verdict struct {
	Rows    load.Verdict
	Stalest time.Duration // of the reads through the virtual IP
	Healthy time.Duration // from the end of the fault until the cluster was healthy
	Status  api.Status
}

// Check stops the load and checks the invariants after a fault: (i) every server has each
// acknowledged row exactly once; (ii) two servers never acknowledged at the same time, (iii) nor
// did a deposed primary; (iv) there is no errant GTID; (v) no read through the virtual IP was
// staler than the lease allows; (vi) the cluster is writable with the right number of ackers
// within bound; (vii) all semi-sync settings are correct; (viii) nothing is left over; and the
// status was never falsely ok. The network must be healed and all hosts powered on.
func (s *Scene) Check(ctx context.Context, bound time.Duration) (Verdict, error) {
	var v Verdict
	var errs []error
	healed := time.Now()
	st, err := s.AwaitHealthy(ctx, bound)
	v.Status, v.Healthy = st, time.Since(healed)
	if err != nil {
		errs = append(errs, fmt.Errorf("(vi) not well again: %w", err))
	} else if err := s.Grow(20, 10*time.Second); err != nil {
		errs = append(errs, fmt.Errorf("(vi) not writable again: %w", err))
	}
	v.Stalest = s.stalest()
	if v.Stalest > maxStaleness {
		errs = append(errs, fmt.Errorf("(v) a read through the virtual IP was %s old", v.Stalest))
	}
	s.Stop()
	errs, s.falseOK = append(errs, s.falseOK), nil
	slices.SortStableFunc(s.past, func(a, b load.Ack) int { return a.At.Compare(b.At) })
	epochs := -1
	if end, serr := s.Status(ctx); err == nil && serr == nil { // else it may be out of date
		epochs = int(max(st.Epoch, end.Epoch) - s.epoch)
	}
	v.Rows, err = load.Check(ctx, s.servers, s.past, epochs, 30*time.Second)
	if err != nil {
		errs = append(errs, fmt.Errorf("(i) %w", err))
	} else if !v.Rows.OK() {
		errs = append(errs, fmt.Errorf("(i)-(iii) rows were lost, or two servers acknowledged: %s", v.Rows))
	}
	if err == nil && st.Primary != "" {
		// A replica has a transaction before the primary has its acknowledgement.
		_, gtidErr := polltest.Until(ctx, settleTimeout, func() error { return s.checkGTIDs(ctx, st) })
		leftoverErr := s.checkLeftovers(ctx)
		errs = append(errs, gtidErr, leftoverErr, s.AwaitSettings(ctx))
	}
	errs = append(errs, s.checkKills())
	return v, errors.Join(errs...)
}

func (s *Scene) stalest() time.Duration {
	s.reads.mu.Lock()
	defer s.reads.mu.Unlock()
	return stalest(s.reads.samples, s.Load.Acks())
}

func (s *Scene) checkGTIDs(ctx context.Context, st api.Status) error {
	var errs []error
	primary, err := s.Root(st.Primary)
	if err != nil {
		return err
	}
	defer primary.Close()
	for _, server := range s.servers {
		db, err := s.Root(server.Name)
		if err != nil {
			return err
		}
		var held gtid.Set
		set, err := load.Executed(ctx, db)
		db.Close()
		if err == nil {
			held, err = load.Executed(ctx, primary)
		}
		if err != nil || !held.Contains(set) {
			errs = append(errs,
				fmt.Errorf("(iv) %s has GTIDs that %s lacks, and the status does not report it: %s %s",
					server.Name, st.Primary, set.Beyond(held), errSuffix(err)))
		}
	}
	return errors.Join(errs...)
}

// AwaitSettings waits until semi-sync is set up as the policy says. A cluster is healthy before that, while mysqld
// still acknowledges for an agent that has just started.
func (s *Scene) AwaitSettings(ctx context.Context) error {
	if err := s.awaitStableAgents(ctx); err != nil {
		return err
	}
	_, err := polltest.Until(ctx, settleTimeout, func() error {
		// An acker that lags far behind leaves the ack set and rejoins it.
		st, err := s.AwaitHealthy(ctx, settleTimeout)
		if err != nil {
			return err
		}
		return errors.Join(s.checkSettings(ctx, st), s.checkAgentsAck(ctx, st))
	})
	return err
}

// awaitStableAgents waits while the status says that mysqld acknowledges because its agent has crashed repeatedly.
func (s *Scene) awaitStableAgents(ctx context.Context) error {
	_, err := polltest.Until(ctx, agentProbation, func() error {
		st, err := s.Status(ctx)
		for _, issue := range st.Issues {
			if issue.Code == coded.CodeAgentAcks && strings.Contains(issue.Text, "crashed repeatedly") {
				return fmt.Errorf("(vii) %s", issue.Text)
			}
		}
		return err
	})
	return err
}

// checkAgentsAck checks that the primary has one semi-sync connection for each acker. These are the agents' if
// checkSettings finds that no mysqld acknowledges.
func (s *Scene) checkAgentsAck(ctx context.Context, st api.Status) error {
	if s.byMysqld {
		return nil
	}
	db, err := s.Root(st.Primary)
	if err != nil {
		return err
	}
	defer db.Close()
	var has, want int
	for _, n := range st.Nodes {
		if n.Acker && n.Name != st.Primary {
			want++
		}
	}
	err = db.QueryRowContext(ctx, "SHOW GLOBAL STATUS LIKE 'Rpl_semi_sync_source_clients'").Scan(new(string), &has)
	if err != nil || has != want {
		return fmt.Errorf("(vii) %s has %d semi-sync connections, want %d %s", st.Primary, has, want, errSuffix(err))
	}
	return nil
}

func (s *Scene) checkSettings(ctx context.Context, st api.Status) error {
	var errs []error
	for _, server := range s.servers {
		db, err := s.Root(server.Name)
		if err != nil {
			return err
		}
		var ro, source, replica, noReplica bool
		var k, timeout int64
		err = db.QueryRowContext(ctx, "SELECT @@global.super_read_only, @@global.rpl_semi_sync_source_enabled, @@global.rpl_semi_sync_replica_enabled, "+
			"@@global.rpl_semi_sync_source_wait_no_replica, @@global.rpl_semi_sync_source_wait_for_replica_count, @@global.rpl_semi_sync_source_timeout").
			Scan(&ro, &source, &replica, &noReplica, &k, &timeout)
		primary := server.Name == st.Primary
		db.Close()
		acker := s.byMysqld && !primary && !isSpare(st, server.Name)
		if err != nil || ro == primary || source != primary || replica != acker ||
			primary && (!noReplica || k != int64(st.AcksWanted) || timeout < 4294967295000) {
			errs = append(errs,
				fmt.Errorf("(vii) settings of %s (primary: %v): super_read_only %v, source %v, replica %v, wait_no_replica %v, count %d, timeout %d %s",
					server.Name, primary, ro, source, replica, noReplica, k, timeout, errSuffix(err)))
		}
	}
	return errors.Join(errs...)
}

// errSuffix returns err's text in parentheses, or "" for nil.
func errSuffix(err error) string {
	if err == nil {
		return ""
	}
	return "(" + err.Error() + ")"
}

// allowedFiles may exist next to mysqld's data directory. A rebuild keeps the data that it replaced.
var allowedFiles = []string{"data", "data.old", "lost+found", "mysqld.sock", "mysqld.sock.lock", "mysqld.pid", "mysqld.log"}

// checkLeftovers retries briefly: a virtual IP is removed only when its lease expires, and a
// rebuild cleans up after it has finished.
func (s *Scene) checkLeftovers(ctx context.Context) error {
	_, err := polltest.Until(ctx, maxStaleness, func() error {
		st, err := s.Status(ctx)
		if err != nil {
			return err
		}
		self, err := s.Self(ctx, st.Coordinator)
		if err != nil {
			return err
		}
		if n := self.State; len(n.Rebuilds) > 0 || n.Request != nil || n.Intent != nil || n.Phase != raftfsm.PhaseSettled {
			return fmt.Errorf("state: phase %v, rebuilds %v, request %v, intent %v", n.Phase, n.Rebuilds, n.Request, n.Intent)
		}
		var errs []error
		for _, h := range s.Hosts {
			errs = append(errs, h.leftovers(st))
		}
		return errors.Join(errs...)
	})
	if err != nil {
		return fmt.Errorf("(viii) %w", err)
	}
	return nil
}

func (h *Host) leftovers(st api.Status) error {
	var errs []error
	want := map[string]int{Agent: 1, Mysqld: 1}
	if h.Witness {
		want[Mysqld] = 0
	}
	for kind, n := range want {
		if has := len(h.PIDs(kind)); has != n {
			errs = append(errs, fmt.Errorf("%d processes %s on %s", has, kind, h.Name))
		}
	}
	if all := len(h.PIDs("")); all > want[Agent]+want[Mysqld] {
		errs = append(errs, fmt.Errorf("%d processes on %s", all, h.Name))
	}
	if !h.Witness {
		entries, err := os.ReadDir(h.Path(MySQLDisk))
		if err != nil {
			return err
		}
		for _, e := range entries {
			// Data that exists nowhere else is kept until an operator removes it (S7).
			kept := strings.HasPrefix(e.Name(), "data.cut") || strings.HasPrefix(e.Name(), "data.kept-")
			if !kept && !slices.Contains(allowedFiles, e.Name()) {
				errs = append(errs, fmt.Errorf("%s in %s of %s", e.Name(), MySQLDisk, h.Name))
			}
		}
	}
	has, err := h.Addresses()
	if err != nil {
		return err
	}
	for _, vip := range st.VIPs {
		if held := slices.Contains(has, vip.Address); held != (vip.Holder == h.Name) {
			errs = append(errs, fmt.Errorf("%s on %s: %v, and status says that %q has it", vip.Address, h.Name, held, vip.Holder))
		}
		if vip.Role == "primary" && vip.Holder != st.Primary {
			errs = append(errs, fmt.Errorf("%q has %s, the primary is %s", vip.Holder, vip.Address, st.Primary))
		}
	}
	return errors.Join(errs...)
}
