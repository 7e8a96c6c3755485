// This file repeats, on MariaDB, the acknowledgement of commits that a replica already had when it connected.

package mysqlctl

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/go-mysql-org/go-mysql/client"
	gomysql "github.com/go-mysql-org/go-mysql/mysql"

	"ha/mysqlctl/binlog"
	"ha/mysqlctl/flavor"
)

// A replica acknowledges a transaction only as it receives it. If its connection breaks at that moment, or it did
// not acknowledge then, the commit goes on waiting although the replica has it. A later commit would release it.
// But MariaDB writes at most two groups of commits to its binary log while the first one waits, so there may never
// be a later commit. The agent then acknowledges the commit itself, if the position with which that replica has
// reconnected includes it.

const (
	// lostAckAfter is how long a commit waits before the agent checks for a lost acknowledgement.
	lostAckAfter   = 200 * time.Millisecond
	lostAckTimeout = 2 * time.Second
)

// lostAcks keeps more than one search for a lost acknowledgement from running at a time.
type lostAcks struct{ searching atomic.Bool }

// repeatLostAck runs in the background, if a commit has waited for a while although a replica acknowledges.
func (s *Monitor) repeatLostAck(fl flavor.Flavor, st *Status) {
	if fl.Has(flavor.LogsBehindWaiters) || st.WaitingFor < lostAckAfter || !st.hasAckers() || !s.lostAcks.searching.CompareAndSwap(false, true) {
		return
	}
	go func() {
		defer s.lostAcks.searching.Store(false)
		ctx, cancel := context.WithTimeout(context.Background(), lostAckTimeout)
		defer cancel()
		if err := s.acknowledgeHeld(ctx, fl); err != nil {
			s.log.Debug("cannot repeat a lost acknowledgement", "err", err)
		}
	}()
}

// acknowledgeHeld acknowledges the whole binary log if a semi-sync replica had all of it when it connected. It
// reads the end of the log first, so that the position covers no transaction that was written after the check.
func (s *Monitor) acknowledgeHeld(ctx context.Context, fl flavor.Flavor) error {
	files, err := s.files.binlogFiles()
	if err != nil || len(files) == 0 {
		return err
	}
	last := files[len(files)-1]
	end := fileSize(last)
	if end == 0 || end > math.MaxUint32 {
		return fmt.Errorf("%s has %d bytes, which is out of range for a replication position", last, end)
	}
	setup, held, err := fl.HeldByReplica(ctx, s.conn.read)
	if err != nil || !held {
		return err
	}
	c, err := client.ConnectWithDialer(ctx, "unix", s.cfg.Socket, s.cfg.Account.User, s.cfg.Account.Password, "", binlog.Dial(lostAckTimeout))
	if err != nil {
		return err
	}
	defer c.Close()
	if _, err := c.Execute(setup); err != nil {
		return err
	}
	// The server takes the position from which a semi-sync client asks for the log as an acknowledgement.
	const stopAtEnd, noServerID = 1, 0
	request := append(make([]byte, 4), gomysql.COM_BINLOG_DUMP) // the first bytes are for the packet's header
	request = binary.LittleEndian.AppendUint32(request, uint32(end))
	request = binary.LittleEndian.AppendUint16(request, stopAtEnd)
	request = binary.LittleEndian.AppendUint32(request, noServerID)
	c.ResetSequence()
	if err := c.WritePacket(append(request, filepath.Base(last)...)); err != nil {
		return err
	}
	_, err = c.ReadPacket()
	s.log.Info("repeated an acknowledgement that a replica could not send", "file", filepath.Base(last), "position", end)
	return err
}
