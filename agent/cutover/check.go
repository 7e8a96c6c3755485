package cutover

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ha/api"
	"ha/config/host"
	"ha/health/verify"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/external"
	"ha/raftfsm"
)

const (
	// ackerWait is how long a cutover waits for replicas to become ready to acknowledge commits.
	ackerWait = 30 * time.Second
	// doubtWait is how long a cutover waits for the coordinator to record that its comparison has ended a doubt.
	doubtWait = 5 * time.Second
	// compareTries limits the attempts to compare tables whose rows change too fast.
	compareTries = 3
)

// cutoverCheck finds out, before writes are stopped, which data or settings a cutover or its reversal would lose.
type cutoverCheck struct {
	*Service
	own      *mysqlctl.Server
	external *external.Server // nil if the external source is down
	address  string           // host and port of the external source
	discard  []string         // settings that the operator has agreed to lose
	// plan holds the messages that are shown before the cutover. notes holds the warnings that are shown after it.
	plan, notes []string
}

func (svc *Service) newCheck(o *raftfsm.ExternalSource, f *external.Server, discard []string) (*cutoverCheck, error) {
	n := svc.Node()
	if n == nil || n.Admin == nil {
		return nil, coded.Busy("the agent of %s is starting", svc.Config.Name).WithHint("try again in a moment")
	}
	if f != nil {
		if err := n.Admin.Connections.CheckProduct(f); err != nil {
			return nil, host.SourceError(err)
		}
	}
	return &cutoverCheck{Service: svc, own: n.Admin, external: f, address: o.Address(), discard: discard}, nil
}

func (c *cutoverCheck) warn(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	c.plan, c.notes = append(c.plan, text), append(c.notes, text)
}

// addTo adds the messages from the checks to the cutover's result, before the planned steps.
func (c *cutoverCheck) addTo(done *api.Cutover) {
	done.Plan = slices.Concat(c.plan, done.Plan)
	for _, text := range c.notes {
		addNote(done, text)
	}
}

func addNote(done *api.Cutover, text string) { done.Note = strings.TrimSpace(done.Note + "\n" + text) }

// skipComparison says that the data are not compared, and warns if there is a reason to compare them.
func (c *cutoverCheck) skipComparison(s *raftfsm.State) {
	c.plan = append(c.plan, "the data are not compared with those of "+c.address)
	if r := c.LastReport(); raftfsm.InDoubt(s, c.ID, &r) {
		c.warn("%s may not have the data of %s: %s", c.Config.Name, c.address, cmp.Or(r.Suspicion, "see `ha status`"))
	}
}

// comparedMembers returns the members that a cutover compares with the external source. The others have this node's log, and so its
// rows, unless it has ever been in doubt: a repair may then have reached it alone, and a failover would lose those rows.
func comparedMembers(s *raftfsm.State, self raftfsm.NodeID, r *raftfsm.Report) []raftfsm.Member {
	everDoubted := s.SourceDoubts() > 0 || raftfsm.InDoubt(s, self, r)
	return slices.DeleteFunc(s.DataMembers(), func(m raftfsm.Member) bool {
		mayBePromoted := !m.Follower && !m.Maintained()
		return m.ID != self && (!everDoubted || !mayBePromoted)
	})
}

// nodesOf lists the nodes that have differences.
func nodesOf(differences []api.Difference) string {
	var names []string
	for _, d := range differences {
		names = append(names, d.Node)
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), ", ")
}

// compareData compares the cluster's data with the external source's, and refuses unless they are equal.
func (c *cutoverCheck) compareData(ctx context.Context, s *raftfsm.State) error {
	const skip = "to cut over without a comparison: --skip-verify"
	if err := verify.CheckPrivileges(ctx, c.external, c.address); err != nil {
		return coded.Refused(coded.CodeNotReady, "%w", err).WithHint("grant the missing privileges, or name another account with --user; %s", skip)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer wait.Every(time.Second, func() {
		if !c.clientWaiting() {
			cancel()
		}
	})()
	defer c.setCheck("")
	comparer := verify.Comparer{Primary: c.address, Own: c.external,
		Progress: func(n api.VerifyNote) {
			c.setCheck(fmt.Sprintf("comparing data: %d of %d tables, %d rows", n.Done, n.Total, n.Rows))
		}}
	report := c.LastReport()
	for _, m := range comparedMembers(s, c.ID, &report) {
		comparer.Others = append(comparer.Others, verify.Remote{Name: m.Name, Addr: m.Address, Client: c.Streams})
	}
	again := "try again"
	if len(comparer.Others) > 1 {
		again = "try again, and leave out a node that is down or broken with `ha maintenance NODE on`"
	}
	c.setCheck("comparing data")
	began := time.Now()
	first, err := comparer.Run(ctx)
	result := first
	for try := 1; try < compareTries && err == nil && len(result.Differences) == 0 && len(result.Open) > 0; try++ {
		comparer.Tables = verify.Patterns(result.Open)
		result, err = comparer.Run(ctx)
	}
	names := strings.Join(first.Nodes, ", ")
	if err != nil {
		return coded.Refused(coded.CodeNotReady, "%s could not be compared with %s: %w", names, c.address, err).
			WithHint("nothing has changed: %s; %s", again, skip)
	}
	c.compared(ctx, began, result)
	switch {
	case len(result.Differences) > 0:
		return coded.Refused(coded.CodeDataDiffer, "the data of %s differ from those of %s: %s",
			nodesOf(result.Differences), c.address, coded.List(result.Differences)).
			WithHint("%s still accepts writes, so treat its data as correct. "+
				"Repair the node, or replace it; `ha verify --data --user ACCOUNT` lists all differences; %s", c.address, skip)
	case len(result.Open) > 0:
		return coded.Refused(coded.CodeNotReady, "some rows could not be compared: %s", coded.List(result.Open)).
			WithHint("when fewer clients write, %s; %s", again, skip)
	}
	verb := "was"
	if len(first.Nodes) > 1 {
		verb = "were"
	}
	c.plan = append(c.plan,
		fmt.Sprintf("%s %s compared with %s: accounts, definitions and %d rows in %d tables are equal", names, verb, c.address, first.Rows, first.Tables))
	c.awaitEndOfDoubt(ctx)
	return nil
}

// awaitEndOfDoubt gives the coordinator time to record the result of an equal comparison, which it cannot do after the cutover.
// A doubt that stays in the state is safe, but it returns with a handback and then takes another comparison.
func (c *cutoverCheck) awaitEndOfDoubt(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, doubtWait)
	defer cancel()
	for {
		s := c.Cluster.CachedState()
		if !s.DoubtsSource() || !wait.Sleep(ctx, 50*time.Millisecond) {
			return
		}
	}
}

// eventsAndSettings refuses the cutover if this node would run scheduled events that are disabled on the
// external source, or if this node's settings would lock clients out or turn encryption off.
func (c *cutoverCheck) eventsAndSettings(ctx context.Context) error {
	here, err := c.own.Events.EventStates(ctx)
	if err != nil {
		return coded.Failed("read the scheduled events of %s: %w", c.Config.Name, err)
	}
	var there []mysqlctl.EventState
	if c.external != nil {
		if there, err = mysqlctl.ExternalEventStates(ctx, c.external); err != nil {
			return coded.Failed("read the scheduled events of %s: %w", c.address, err)
		}
	}
	var unknown, running []mysqlctl.EventState
	enabled := false
	for _, e := range here {
		switch i := slices.IndexFunc(there, func(o mysqlctl.EventState) bool { return o.String() == e.String() }); {
		case i >= 0 && e.Active && !there[i].Enabled:
			running = append(running, e)
		case i >= 0:
			enabled = enabled || there[i].Enabled
		case e.Unknown:
			unknown = append(unknown, e)
		default:
			enabled = enabled || e.Enabled
		}
	}
	if len(running) > 0 {
		return coded.Refused(coded.CodeSettingsLost,
			"scheduled events that are disabled on %s are enabled on %s, and would run: %s", c.address, c.Config.Name, coded.List(running)).
			WithHint("run ALTER EVENT ... DISABLE for each of these events on %s with binary logging on, so that the change reaches all replicas", c.address)
	}
	if len(unknown) > 0 {
		c.warn("some scheduled events stay disabled because their state on %s cannot be read: %s; enable those that should run with ALTER EVENT",
			c.address, coded.List(unknown))
	}
	if c.external == nil {
		return nil
	}
	own, external, err := c.profiles(ctx)
	if err != nil {
		return err
	}
	return c.compareSettings(external, own, c.Config.Name, enabled)
}

// checkHandBack checks scheduled events and settings before the writes are returned to the external source.
func (c *cutoverCheck) checkHandBack(ctx context.Context) error {
	if err := c.otherWriters(ctx); err != nil {
		return err
	}
	counts, err := c.external.CountsApplied(ctx)
	if err != nil {
		return coded.Failed("read the settings of %s: %w", c.address, err)
	}
	if !counts {
		return coded.Refused(coded.CodeNotReady,
			"%s does not log the transactions that it replicates, so the cluster could not replicate from it afterwards", c.address).
			WithHint("nothing has changed: add log_slave_updates=ON and read_only=ON to its my.cnf, restart it, and try again")
	}
	events, err := c.own.Events.EventStates(ctx)
	if err != nil {
		return coded.Failed("read the scheduled events of %s: %w", c.Config.Name, err)
	}
	enabled := slices.ContainsFunc(events, func(e mysqlctl.EventState) bool { return e.Enabled })
	if enabled {
		missing, err := c.external.MissingPrivileges(ctx, "EVENT")
		if err != nil {
			return coded.Failed("read the account's privileges on %s: %w", c.address, err)
		}
		if len(missing) > 0 {
			return coded.Refused(coded.CodeSettingsLost, "the account lacks the privilege to enable the cluster's scheduled events on %s", c.address).
				WithHint("grant EVENT ON *.* to the account, or name another account with --user")
		}
	}
	own, external, err := c.profiles(ctx)
	if err != nil {
		return err
	}
	return c.compareSettings(own, external, c.address, enabled)
}

// profiles reads the settings of this node and of the external source. For this node it returns the values
// that would apply if it were the primary.
func (c *cutoverCheck) profiles(ctx context.Context) (own, other external.Profile, err error) {
	if own, err = c.own.Monitor.Profile(ctx); err != nil {
		return own, other, coded.Failed("read the settings of %s: %w", c.Config.Name, err)
	}
	for _, v := range c.Config.MySQL.PrimaryVariables.List() {
		own.Set(v.Name, fmt.Sprint(v.Value))
	}
	if other, err = c.external.Profile(ctx); err != nil {
		return own, other, coded.Failed("read the settings of %s: %w", c.address, err)
	}
	return own, other, nil
}

func (c *cutoverCheck) compareSettings(now, next external.Profile, name string, enabledEvents bool) error {
	lost, changed := now.Compare(next, enabledEvents, c.discard)
	if len(lost) > 0 {
		return coded.Refused(coded.CodeSettingsLost, "moving the writes to %s would change %s", name, strings.Join(slices.Sorted(maps.Values(lost)), "; ")).
			WithHint("nothing has changed: configure both servers alike and try again, or accept the loss: --discard %s",
				strings.Join(slices.Sorted(maps.Keys(lost)), " --discard "))
	}
	if len(changed) > 0 {
		c.warn("clients will see different server settings: %s", strings.Join(changed, "; "))
	}
	return nil
}

// awaitAckers waits until enough replicas are connected to acknowledge the first commit. It returns a
// sentence for the plan that names those replicas. A dry run does not wait.
func (c *cutoverCheck) awaitAckers(ctx context.Context, dryRun bool) (string, error) {
	defer c.setCheck("")
	for until := time.Now().Add(ackerWait); ; {
		s := c.Cluster.CachedState()
		var ready, others []string
		attached := c.Node().Report().Attached
		for _, m := range s.DataMembers() {
			switch {
			case m.ID == c.ID || m.Follower || m.Maintained():
			case slices.Contains(attached, m.ServerUUID):
				ready = append(ready, m.Name)
			default:
				others = append(others, m.Name)
			}
		}
		enough := len(ready) >= s.KPolicy()
		if !enough && len(others) > 0 && !dryRun && c.external != nil && time.Now().Before(until) {
			c.setCheck("waiting until " + strings.Join(others, ", ") + " can acknowledge commits")
			if err := wait.For(ctx, 200*time.Millisecond); err != nil {
				return "", err
			}
			continue
		}
		switch {
		case !enough && len(others) > 0 && s.Policy.Availability == raftfsm.Strict && c.external != nil:
			return "", coded.Refused(coded.CodeNotReady, "%s cannot acknowledge commits yet, so writes would block because availability is strict",
				strings.Join(others, ", ")).WithHint("`ha status` shows why")
		case len(ready) > 0:
			return "commits are acknowledged by " + strings.Join(ready, ", "), nil
		}
		const async = "replication is asynchronous until a replica has caught up and can acknowledge commits"
		c.notes = append(c.notes, async)
		return async, nil
	}
}
