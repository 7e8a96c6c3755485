package mysqlctl

import (
	"context"
	"fmt"
	"time"

	"github.com/go-mysql-org/go-mysql/client"

	"ha/mysqlctl/binlog"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

const (
	// dumpServerID is that of a dump, which is no server.
	dumpServerID = 1<<32 - 2
	// dumpBeat is how often a server that has nothing to send says so.
	dumpBeat = time.Second
	// dumpSilence ends a dump of which nothing is heard.
	dumpSilence = 30 * time.Second
)

// History returns what the server has executed, and what of that is in its binary
// logs no longer.
func (s *binaryLogs) History(ctx context.Context) (executed, purged gtid.Set, err error) {
	fl, err := s.conn.flavor()
	if err != nil {
		return executed, purged, fmt.Errorf("history: %w", err)
	}
	return fl.History(ctx, s.conn.read)
}

// Dump has the server send its binary logs without the transactions of have, as to a
// replica that does not acknowledge, and calls each for every event, in one goroutine,
// until ctx ends or an error. The server waits while each does: it may take its time,
// but for net_write_timeout. The connection is one of the agent's account, which
// whoever ends that account's sessions ends as well.
func (s *binaryLogs) Dump(ctx context.Context, have gtid.Set, each func(binlog.Sent) error) error {
	inner, cancel := context.WithCancel(ctx)
	defer cancel() // ends the connection
	c, err := client.ConnectWithDialer(inner, "unix", s.cfg.Socket, s.cfg.Account.User, s.cfg.Account.Password, "", binlog.Dial(dumpSilence))
	if err == nil {
		_, err = c.Execute(flavor.SessionSetup(true))
	}
	var stream *binlog.Stream
	if err == nil {
		stream, err = binlog.Subscription{ServerID: dumpServerID, Have: have, Beat: dumpBeat, Silence: dumpSilence}.Begin(c)
	}
	for events := binlog.NewEvents(); err == nil; {
		err = stream.Next(func(p binlog.Piece) error {
			sent, ours, err := events.Read(p)
			if err != nil || !ours {
				return err
			}
			return each(sent)
		})
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return fmt.Errorf("dump: %w", err)
}
