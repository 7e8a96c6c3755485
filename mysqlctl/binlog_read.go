package mysqlctl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"

	"github.com/go-mysql-org/go-mysql/replication"

	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

// copies counts the calls of CopyTransactions, so that concurrent streams use different server IDs.
var copies atomic.Uint32

// maxIdleBeats is how many heartbeats in a row show that the server will not send an expected transaction.
const maxIdleBeats = 30

// CopyTransactions writes the transactions in the set upTo that are not in the set have to w, as a binary log
// without a Previous_gtids event. have must contain gtid_purged. The server decrypts encrypted logs.
func (s *Binlogs) CopyTransactions(ctx context.Context, w io.Writer, have, upTo gtid.Set) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // closes the connection to mysqld
	c := transactionCopier{w: w, wanted: upTo.Minus(have), events: binlog.NewDecoder()}
	c.unseen, c.last = upTo.Beyond(have).Count(), c.wanted.Latest()
	if _, err := w.Write(replication.BinLogFileHeader); err != nil || c.unseen == 0 {
		return err
	}
	stream, err := s.subscribe(ctx, dumpServerID-100-copies.Add(1)%100, have)
	for err == nil {
		err = stream.Next(c.copy)
	}
	if errors.Is(err, errAllSeen) {
		return nil
	}
	return fmt.Errorf("stream the binary log: %w", err)
}

// transactionCopier copies the wanted transactions of a binary log stream.
type transactionCopier struct {
	w      io.Writer
	events *binlog.Decoder
	wanted gtid.Set
	unseen uint64 // wanted transactions that have not begun
	inside bool   // the current transaction is being copied
	// last holds the domain GTIDs that end the copy and have not begun. A domain's numbers can have gaps.
	last []gtid.DomainGTID
	idle int
}

func (c *transactionCopier) copy(p binlog.Piece) error {
	sent, ours, err := c.events.Read(p)
	switch {
	case err != nil || !ours:
		return err
	case sent.Idle:
		c.idle++
		if c.idle > maxIdleBeats {
			return fmt.Errorf("%d executed transactions are not in the binary logs", c.unseen)
		}
		return nil
	case sent.Format:
		_, err = c.w.Write(sent.Raw)
		return err
	case sent.Begins != nil && c.wanted.Has(sent.Begins.UUID, sent.Begins.Tag, sent.Begins.Number):
		c.inside, c.idle = true, 0
		c.begin(sent.Begins)
	case !c.inside:
		return nil
	}
	if _, err := c.w.Write(sent.Raw); err != nil {
		return err
	}
	c.inside = !sent.Ends
	if sent.Ends && c.unseen == 0 {
		return errAllSeen
	}
	return nil
}

// begin counts a wanted transaction as seen.
func (c *transactionCopier) begin(b *binlog.TxHeader) {
	c.unseen--
	if g, ok := b.Domain(); ok {
		c.last = slices.DeleteFunc(c.last, func(l gtid.DomainGTID) bool { return l == g })
		c.unseen = max(c.unseen, 1)
		if len(c.last) == 0 {
			c.unseen = 0
		}
	}
}
