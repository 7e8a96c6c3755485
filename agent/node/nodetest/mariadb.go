// This file has what differs on MariaDB, as far as it shows through package mysqld. The numbers of rules are those of
// mysqlctl/flavor/mariadb/rules.go. All transactions are in domain 0, and change rows. Copies are made by Clone.

package nodetest

import (
	"context"
	"encoding/binary"
	"errors"
	"strings"
	"time"

	"github.com/go-mysql-org/go-mysql/replication"

	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

const (
	mariaDBEventTypes = 171
	// killTimeout is how long a receiver that acknowledges tries to end its session on a silent source.
	killTimeout = time.Second
	// sourceCatchUp is how long a replica keeps asking a source that lacks its last transaction.
	sourceCatchUp = time.Second
	refusedRetry  = 20 * time.Millisecond
)

func (s *State) byFlavor(mysql, mariaDB int) int {
	if s.group.MariaDB {
		return mariaDB
	}
	return mysql
}

func (s *State) serverID() uint32 {
	id, _ := gtid.ServerIDOf(s.UUID)
	return id
}

// lastNumber returns the sequence number of the newest transaction in a set.
func lastNumber(set gtid.Set) uint64 {
	latest := set.Latest()
	if len(latest) == 0 {
		return 0
	}
	return latest[0].Number
}

func (s *State) nextInDomain() gtid.DomainGTID {
	return gtid.DomainGTID{ServerID: s.serverID(), Number: lastNumber(s.position().Executed) + 1}
}

func domainTxn(id gtid.DomainGTID, body string) *txn {
	return &txn{key: id.String(), set: id.Through(), body: body}
}

func (t *txn) inDomain() bool { return !strings.Contains(t.key, ":") }

// domainRefusal is like refusal. MariaDB knows only the replica's last transaction.
func (s *State) domainRefusal(has gtid.Set) string {
	for _, last := range has.Latest() {
		if !s.position().Executed.Has(last.Parts()) {
			return "Error: connecting slave requested to start from GTID " + last.String() + ", which is not in the master's binlog"
		}
	}
	if lastNumber(has) < lastNumber(s.purged) {
		return "Could not find GTID state requested by slave in any binlog files"
	}
	return ""
}

// RemoveNoOps removes nothing, because all transactions change rows. MySQL does not support it.
func (s *Server) RemoveNoOps(context.Context, gtid.Set) error {
	if s.group.MariaDB {
		return binlog.ErrNotRemovable
	}
	return mysqlctl.ErrUnsupported
}

// emptyRelayLog applies the relay log before the source changes to src (M2).
func (s *Server) emptyRelayLog(ctx context.Context, src mysqlctl.Source) error {
	changes := false
	s.View(func(s *State) {
		changes = s.Source.Host != "" && (s.Source.Host != src.Host || s.Source.Port != src.Port)
	})
	if !s.group.MariaDB || !changes {
		return nil
	}
	if _, err := s.SealReplica(ctx); err != nil {
		return err
	}
	_, err := s.Drain(ctx)
	return err
}

// awaitWillingSource is like awaitConnection, but gives a source that is a moment behind the time to catch up.
func (s *Server) awaitWillingSource(ctx context.Context) error {
	for end := time.Now().Add(sourceCatchUp); ; {
		err := s.awaitConnection(ctx)
		behind := false
		s.View(func(s *State) { behind = s.ioErr.SourceBehind() })
		if !errors.Is(err, mysqlctl.ErrNotConnected) || !behind || time.Now().After(end) || !wait.Sleep(ctx, refusedRetry) {
			return err
		}
		err = s.change(ctx, "Follow", func() error {
			s.Receiving = true
			s.ioErr = mysqlctl.ReplicaError{}
			s.retryAt = time.Time{}
			return nil
		})
		if err != nil {
			return err
		}
	}
}

// sealDelay returns how long the receiver takes to stop because its source is silent.
func (s *State) sealDelay() time.Duration {
	if !s.group.MariaDB || !s.Ack || s.link == nil || s.link.src == nil {
		return 0
	}
	src := s.link.src
	if src.Frozen || !s.group.net.Reaches(s.host, src.host) || !s.group.net.Reaches(src.host, s.host) {
		return killTimeout
	}
	return 0
}

// rollBackLastCommit lets a truncation take back the last acknowledged row as well, because the engine does not sync
// its commits (M4).
func (s *State) rollBackLastCommit() {
	if !s.group.MariaDB || len(s.binlog) <= s.fileAt {
		return
	}
	last := s.binlog[len(s.binlog)-1]
	if !strings.HasPrefix(last.body, "row") || strings.Contains(last.body, Nontransactional) {
		return
	}
	s.binlog = s.binlog[:len(s.binlog)-1]
	s.Logged = setOf(s.binlog)
	s.Executed = s.Executed.Intersect(s.purged.Union(s.Logged))
	s.Received = s.Received.Intersect(s.Executed)
	delete(s.Rows, last.key)
}

func gtidListEvent(set gtid.Set) []byte {
	state := set.State()
	body := binary.LittleEndian.AppendUint32(nil, uint32(len(state)))
	for _, id := range state {
		body = binary.LittleEndian.AppendUint32(body, id.Domain)
		body = binary.LittleEndian.AppendUint32(body, id.ServerID)
		body = binary.LittleEndian.AppendUint64(body, id.Number)
	}
	return encodeEvent(replication.MARIADB_GTID_LIST_EVENT, positionAfter(0), body)
}

func (t loggedTxn) domainGTIDEvent(end uint32) []byte {
	const transactional, padding = 4, 6
	id := t.set.Latest()[0]
	body := binary.LittleEndian.AppendUint64(nil, id.Number)
	body = binary.LittleEndian.AppendUint32(body, id.Domain)
	flags := byte(transactional)
	if strings.Contains(t.body, Nontransactional) {
		flags = 0
	}
	body = append(body, flags)
	return encodeEventOf(id.ServerID, replication.MARIADB_GTID_EVENT, end, append(body, make([]byte, padding)...))
}
