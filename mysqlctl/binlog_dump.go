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
	// dumpServerID is the server_id that Dump presents to the server.
	dumpServerID = 1<<32 - 2
	// dumpHeartbeat is the heartbeat interval of an idle dump.
	dumpHeartbeat = time.Second
	// dumpReadTimeout ends a dump that receives nothing.
	dumpReadTimeout = 30 * time.Second
)

// History returns the server's gtid_executed and gtid_purged.
func (s *binaryLogs) History(ctx context.Context) (executed, purged gtid.Set, err error) {
	fl, err := s.conn.flavor()
	if err != nil {
		return executed, purged, fmt.Errorf("history: %w", err)
	}
	return fl.History(ctx, s.conn.read)
}

// Dump streams the binary logs, except the transactions in have, like an asynchronous replica. It
// calls each for every event, in one goroutine, until ctx ends or an error occurs. The server waits
// for a slow callback, up to net_write_timeout. The connection uses the agent's account, so killing
// that account's sessions ends the dump.
func (s *binaryLogs) Dump(ctx context.Context, have gtid.Set, each func(binlog.Event) error) error {
	inner, cancel := context.WithCancel(ctx)
	defer cancel() // ends the connection
	stream, err := s.subscribe(inner, dumpServerID, have)
	for events := binlog.NewDecoder(); err == nil; {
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

// subscribe requests the binary logs, except have, on a connection that is closed when ctx ends.
func (s *binaryLogs) subscribe(ctx context.Context, serverID uint32, have gtid.Set) (*binlog.Stream, error) {
	c, err := client.ConnectWithDialer(ctx, "unix", s.cfg.Socket, s.cfg.Account.User, s.cfg.Account.Password, "", binlog.Dial(dumpReadTimeout))
	if err == nil {
		_, err = c.Execute(flavor.SessionSetup(true))
	}
	if err != nil {
		return nil, err
	}
	return binlog.Subscription{ServerID: serverID, Have: have, Heartbeat: dumpHeartbeat, ReadTimeout: dumpReadTimeout}.Begin(c)
}
