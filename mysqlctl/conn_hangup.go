// This file disconnects many clients at once by closing mysqld's TCP sockets.

package mysqlctl

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// hangUp disconnects the given sessions without KILL, by closing mysqld's TCP sockets directly. It returns
// the sessions that it could not disconnect: those that use the Unix socket or share a client port
// number, or all of them if the agent may not access mysqld's file descriptors.
func (s *Connections) hangUp(ctx context.Context, ids []uint64) (left []uint64) {
	proc := s.proc.current.Load()
	if proc == nil || !proc.HasPidfd() || s.cfg.Port == 0 || len(ids) == 0 {
		return ids
	}
	from, err := s.clientPorts(ctx)
	if err != nil {
		s.log.Debug("cannot read the TCP ports of client sessions from SHOW PROCESSLIST", "err", err)
		return ids
	}
	open := setOf(ids)
	err = proc.CloseSockets(ctx, s.cfg.Port, func(clientPort int) bool {
		id := from[clientPort]
		if !open[id] {
			return false
		}
		delete(open, id)
		return true
	})
	if errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EPERM) || errors.Is(err, unix.EACCES) {
		s.log.Warn("killing client sessions one by one, because closing all their sockets at once needs Linux 5.6 and CAP_SYS_PTRACE",
			"sessions", len(open), "err", err)
	} else if err != nil {
		s.log.Debug("cannot close client connections", "err", err)
	}
	return slices.DeleteFunc(ids, func(id uint64) bool { return !open[id] })
}

// clientPorts maps each client's TCP port to its session ID, or to 0 if clients on two hosts use the same port number.
func (s *Connections) clientPorts(ctx context.Context) (map[int]uint64, error) {
	const idColumn, hostColumn = 0, 2
	sessions, err := s.textRows(ctx, "SHOW PROCESSLIST")
	from := make(map[int]uint64)
	for _, v := range sessions {
		host := v[hostColumn]
		port, err := strconv.Atoi(host[strings.LastIndex(host, ":")+1:])
		if err != nil {
			continue
		}
		id, _ := strconv.ParseUint(v[idColumn], 10, 64)
		if _, twice := from[port]; twice {
			id = 0
		}
		from[port] = id
	}
	return from, err
}

func setOf(ids []uint64) map[uint64]bool {
	set := make(map[uint64]bool, len(ids))
	for _, id := range ids {
		set[id] = true
	}
	return set
}
