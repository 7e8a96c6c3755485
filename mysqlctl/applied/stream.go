// This file examines a binary log that mysqld sends, because its files are encrypted.

package applied

import (
	"context"
	"time"

	"ha/internal/wait"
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
		c.streamed.Store(&have)
		return nil
	})
	return &Stream{checker: c}, have, err
}

// PassStream notes that no stream is needed up to executed, because the files are readable or the server is no replica.
func (c *Checker) PassStream(ctx context.Context, executed gtid.Set) error {
	return c.locked(ctx, func() error {
		c.stream = streamStart{after: c.stream.after.Union(executed)}
		return nil
	})
}

// NoteNewChannel is called before a channel is created. If the server was no replica, the log is its own up to executed.
func (c *Checker) NoteNewChannel(ctx context.Context, executed gtid.Set) error {
	return c.locked(ctx, func() error {
		if !c.stream.saved {
			c.stream.after = c.stream.after.Union(executed)
		}
		return nil
	})
}

// streamTimeout is how long a promotion waits for the stream, which is usually milliseconds behind.
const streamTimeout = 3 * time.Second

// AwaitStream reports whether the log has been examined up to the position that logged returns, or needs no stream.
func (c *Checker) AwaitStream(ctx context.Context, logged func() (gtid.Set, error)) (examined bool, err error) {
	var needed bool
	err = c.locked(ctx, func() error {
		needed = c.stream.saved
		return nil
	})
	if err != nil || !needed {
		return err == nil, err
	}
	set, err := logged()
	for end := time.Now().Add(streamTimeout); err == nil && time.Now().Before(end); {
		if seen := c.streamed.Load(); seen != nil && seen.Contains(set) {
			return true, nil
		}
		err = wait.For(ctx, confirmPoll)
	}
	return false, err
}

// Examine takes the stream's next event.
func (s *Stream) Examine(ctx context.Context, e binlog.Event) error {
	if e.Begins != nil {
		s.current = *e.Begins
	}
	if e.Format || e.Recomputed || e.Emptied {
		if err := s.checker.locked(ctx, func() error { return s.note(ctx, e) }); err != nil {
			return err
		}
	}
	if e.Ends {
		s.pass(s.current.GTID())
	}
	return nil
}

func (s *Stream) note(ctx context.Context, e binlog.Event) error {
	c := s.checker
	switch {
	case e.Format:
		c.stream.after = *c.streamed.Load()
		return nil
	case e.Recomputed:
		c.scan.noteRecomputed(s.current)
	case e.Emptied:
		c.scan.noteEmptied(s.current)
	}
	_, err := c.judge(ctx)
	return err
}

func (s *Stream) pass(set gtid.Set) {
	seen := s.checker.streamed.Load().Union(set)
	s.checker.streamed.Store(&seen)
}

// GiveUp distrusts the data because the log cannot be read, and makes the next stream begin after executed.
func (s *Stream) GiveUp(ctx context.Context, executed gtid.Set, cause error) error {
	c := s.checker
	return c.locked(ctx, func() error {
		c.scan.found.unreadable = cause.Error()
		c.stream.after = executed
		_, err := c.judge(ctx)
		return err
	})
}
