// This file decides what the findings in the binary log and the applier's position mean.

package applied

import (
	"context"
	"fmt"
	"os"
	"slices"

	"ha/mysqlctl/binlog"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

// judge acts on the findings of the scan, and keeps them for the next call if it fails.
func (c *Checker) judge(ctx context.Context) (flavor.ApplierStatus, error) {
	c.settled = false
	a, err := c.server.Applier(ctx)
	if err != nil {
		return a, err
	}
	if a.Channels > 0 { // otherwise the log is the server's own
		if err := c.judgeCounters(ctx); err != nil {
			return a, err
		}
		if err := c.judgeFindings(a); err != nil {
			return a, err
		}
	}
	c.scan.found, c.scan.counters = findings{}, nil
	open := unrecorded(a)
	if open.IsEmpty() {
		c.settled = true
		return a, nil
	}
	if _, known := c.Mismatch(); known {
		return a, nil
	}
	if a.Running > 0 {
		return a, c.judgeRunning(ctx, a, open)
	}
	return a, c.judgeStopped(ctx, a, open)
}

// judgeCounters finds the statements that have numbered rows in an order of this server's own.
func (c *Checker) judgeCounters(ctx context.Context) error {
	for _, counter := range c.scan.counters {
		keyless, err := c.server.LacksPrimaryKey(ctx, counter.Schema, counter.Table)
		if err != nil {
			return err
		}
		if keyless {
			c.scan.report(counter.Tx)
		}
	}
	return nil
}

func (c *Checker) judgeFindings(a flavor.ApplierStatus) error {
	found := c.scan.found
	switch {
	case found.reused != "":
		return c.recordMismatch(a, "it has logged two transactions as "+found.reused)
	case found.recomputed != "":
		return c.server.Distrust("it has run an ALTER TABLE that can give other rows on each server: " + found.recomputed)
	case found.unreadable != "":
		return c.server.Distrust("its binary log cannot be checked: " + found.unreadable)
	case found.skipped != "":
		return c.server.NoteSkip("committed an empty transaction as " + found.skipped)
	case c.mayHaveReordered(a):
		return c.server.Distrust("its parallel applier may have applied several GTID domains in another order than the primary")
	}
	return nil
}

// mayHaveReordered reports whether a newly logged transaction may have overtaken one of another domain, or the reverse.
func (c *Checker) mayHaveReordered(a flavor.ApplierStatus) bool {
	onlyRestarted := c.ordered && a.Running == 0 // a restart of mysqld has reset the mode, but nothing was applied in it
	last := c.scan.found.last
	if !a.ReordersDomains || onlyRestarted || last.Number == 0 {
		return false
	}
	otherDomainWaits := slices.ContainsFunc(a.Received.State(), func(g gtid.DomainGTID) bool { return g.Domain != last.Domain })
	appliedSeveral := len(a.Applied.Union(a.Logged).Latest()) > 1
	return c.scan.found.mixesDomains || otherDomainWaits && appliedSeveral
}

// judgeRunning looks for a logged GTID that the replica has not received.
func (c *Checker) judgeRunning(ctx context.Context, a flavor.ApplierStatus, open gtid.Set) error {
	later, err := c.server.Applier(ctx) // one status reads the receiver's position before the log's
	if err != nil {
		return err
	}
	receivedUnknown := later.ByPosition && later.Receivers > 0
	if receivedUnknown || later.Running == 0 {
		return nil
	}
	received := later.Applied.Union(later.Received)
	for _, g := range open.Minus(a.Executed).State() {
		if g.Number > lastNumber(received, g.Domain) {
			return c.recordMismatch(a, "it has logged a transaction as "+g.String()+", which it has not received")
		}
	}
	return nil
}

// judgeStopped compares the transactions that a stopped applier has logged but not recorded with the relay log.
func (c *Checker) judgeStopped(ctx context.Context, a flavor.ApplierStatus, open gtid.Set) error {
	positions := a.Logged.String() + " " + a.Applied.String()
	if c.proven == positions {
		return nil
	}
	doubt := c.compareWithRelayLog(ctx, a, open)
	if doubt == nil {
		c.proven = positions
		return nil
	}
	later, err := c.server.Applier(ctx)
	restarted := later.Running > 0 || !later.Applied.Equal(a.Applied) // and so the relay log may have been replaced
	if err != nil || restarted {
		return err
	}
	return c.recordMismatch(a, doubt.Error())
}

// compareWithRelayLog returns an error unless the logged transactions in open are the ones that were received.
func (c *Checker) compareWithRelayLog(ctx context.Context, a flavor.ApplierStatus, open gtid.Set) error {
	var received, logged map[gtid.DomainGTID]binlog.Digest
	relayLogs, err := c.server.RelayLogs()
	if err == nil {
		received, err = binlog.Digests(relayLogs, open)
	}
	if len(received) == 0 && a.Executed.Contains(open) { // a former primary wrote them under an earlier server_id
		return nil
	}
	if err == nil {
		err = c.server.WithBinaryLogs(ctx, func(files []string) (err error) {
			logged, err = binlog.Digests(logsWith(files, open), open)
			return err
		})
	}
	if err != nil {
		return fmt.Errorf("it has logged %s, which cannot be compared with its relay log: %w", open, err)
	}
	same := len(logged) > 0
	for g, digest := range logged {
		same = same && received[g] == digest
	}
	if !same {
		return fmt.Errorf("what it has logged as %s is not in its relay log", open)
	}
	return nil
}

// logsWith leaves out the binary logs that precede all transactions in set.
func logsWith(files []string, set gtid.Set) []string {
	for i, name := range slices.Backward(files) {
		f, err := os.Open(name)
		if err != nil {
			return files[i:]
		}
		head, err := binlog.ReadHead(f, false)
		_ = f.Close()
		if err == nil && head.Before.Intersect(set).IsEmpty() {
			return files[i:]
		}
	}
	return files
}

// unrecorded returns the transactions of other servers that are in a replica's binary log, beyond its applier's position.
func unrecorded(a flavor.ApplierStatus) (set gtid.Set) {
	if a.Channels == 0 {
		return set
	}
	for _, g := range a.Logged.State() {
		if g.ServerID == a.ServerID {
			continue
		}
		recorded := gtid.DomainGTID{Domain: g.Domain, ServerID: g.ServerID, Number: lastNumber(a.Applied, g.Domain)}
		set = set.Union(g.Through().Minus(recorded.Through()))
	}
	return set
}

// Recorded returns the executed transactions without those that only the binary log vouches for.
func Recorded(a flavor.ApplierStatus) gtid.Set { return a.Executed.Minus(unrecorded(a)) }

func lastNumber(set gtid.Set, domain uint32) uint64 {
	for _, g := range set.Latest() {
		if g.Domain == domain {
			return g.Number
		}
	}
	return 0
}
