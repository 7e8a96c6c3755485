// This file examines a binary log that mysqld sends, because its files are encrypted.

package applied

import (
	"context"

	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

// streamStart is where the next stream of the binary log begins.
type streamStart struct {
	after gtid.Set // the transactions that need no examination; empty if they are unknown
	saved bool     // the log is being streamed, so a restarted agent must begin there too
}

// Stream examines one stream of the binary log. It passes its findings to the Checker.
type Stream struct {
	checker *Checker
	seen    gtid.Set
	current binlog.TxHeader
}

// ResumeStream returns a Stream and the transactions that the server need not send for it. Like the scan of the files, it
// resumes at the start of a log, and so covers what was logged while the agent was down.
func (c *Checker) ResumeStream(ctx context.Context, executed, purged gtid.Set) (s *Stream, have gtid.Set, err error) {
	err = c.locked(ctx, func() error {
		have = executed
		if !c.stream.after.IsEmpty() {
			have = c.stream.after.Union(purged).Intersect(executed)
		}
		c.stream = streamStart{after: have, saved: true}
		return nil
	})
	return &Stream{checker: c, seen: have}, have, err
}

// PassStream notes that no stream is needed up to executed, because the files are readable or the server is no replica.
func (c *Checker) PassStream(ctx context.Context, executed gtid.Set) error {
	return c.locked(ctx, func() error {
		c.stream = streamStart{after: executed}
		return nil
	})
}

// Examine takes the stream's next event.
func (s *Stream) Examine(ctx context.Context, e binlog.Event) error {
	c := s.checker
	if e.Begins != nil {
		s.current = *e.Begins
	}
	if e.Ends {
		s.seen = s.seen.Union(s.current.GTID())
	}
	if !e.Format && !e.Recomputed && !e.Emptied {
		return nil
	}
	return c.locked(ctx, func() error {
		switch {
		case e.Format:
			c.stream.after = s.seen
			return nil
		case e.Recomputed:
			c.scan.noteRecomputed(s.current)
		case e.Emptied:
			c.scan.noteEmptied(s.current)
		}
		_, err := c.judge(ctx)
		return err
	})
}
