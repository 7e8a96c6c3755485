// This file decides what the evidence proves about a commit. It does no I/O.

package commits

import (
	"errors"
	"strings"
	"time"

	"ha/api/routing"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

// evidence is what the primary knows about the transactions of an earlier epoch's primary.
type evidence struct {
	succession
	// has holds the earlier transactions that the primary has executed, and that every later primary will have.
	has gtid.Set
	log binlog.Authors
	// tail says why a transaction outside has could still reach a later primary, or is empty.
	tail string
}

const whyIncomplete = "the primary's logs do not name the connection of every transaction that may be this commit"

func unknown(why string) routing.Outcome { return routing.Outcome{Why: why} }

// decide returns the outcome of a commit whose connection was opened no later than opened.
func (e evidence) decide(c routing.Commit, opened time.Time) routing.Outcome {
	last, lastErr := through(c.Last)
	after, afterErr := through(c.After)
	before, err := gtid.Parse(c.Before)
	switch {
	case errors.Join(lastErr, afterErr, err) != nil || c.Connection == 0:
		return unknown("the router sent an invalid GTID or connection ID")
	case !e.has.Contains(last.Union(after)):
		return unknown("the primary lacks a transaction that preceded the commit")
	case !last.Equal(last.Only(e.uuid)):
		return unknown("the connection's last GTID is that of another server")
	}
	candidates := e.has.Beyond(before.Union(last).Union(after).Only(e.uuid).Union(e.began)).Only(e.uuid)
	if !e.log.Known.Contains(candidates) {
		return unknown(whyIncomplete)
	}
	var found *binlog.Authored
	for _, t := range e.log.ByConnection[c.Connection] {
		if !candidates.Has(t.UUID, t.Tag, t.Number) {
			continue
		}
		if found != nil && found.String() != t.String() {
			return unknown("the connection has logged several transactions since its last known one")
		}
		found = &t
	}
	switch {
	case found != nil:
		return e.committed(found, last, opened)
	case e.again && !opened.Before(e.restarted):
		return unknown("the connection may still be open on the primary")
	case e.tail != "":
		return unknown(e.tail)
	}
	return routing.Outcome{RolledBack: true}
}

// committed decides whether t, the only candidate with the connection's ID, is the commit.
func (e evidence) committed(t *binlog.Authored, last gtid.Set, opened time.Time) routing.Outcome {
	sameRun := opened.Before(e.current)
	if !last.IsEmpty() {
		sameRun = !e.began.Contains(last)
	}
	switch {
	case !t.Atomic:
		return unknown("the connection's transaction " + t.String() + " is not a plain commit of transactional tables")
	case !last.IsEmpty() && !last.Has(t.UUID, t.Tag, 1):
		return unknown("the connection has changed its GTID tag or domain")
	case !sameRun, e.ended != nil && !e.ended.Has(t.UUID, t.Tag, t.Number):
		return unknown("the connection ID may have been used again after a restart of mysqld")
	}
	return routing.Outcome{Committed: true, GTID: t.String()}
}

// through returns a GTID with all lower numbers of its sequence, which a server logs first.
func through(id string) (gtid.Set, error) {
	if source, number, ok := strings.CutLast(id, ":"); ok { // MariaDB's form has that meaning already
		id = source + ":1-" + number
	}
	return gtid.Parse(id)
}
