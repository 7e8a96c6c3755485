// This file looks at an old primary whose agent is away (rule R13 in docs/design/safety.md). Only a server that sends
// nothing at all counts as gone. If any other cannot be inspected, for whatever reason, it may be committing alone.

package agentlog

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"ha/internal/coded"
	"ha/raftfsm"
)

// inspectTimeout limits an inspection once the host has accepted the connection. A busy server, or one that waits for
// DNS, needs seconds to greet a client.
const inspectTimeout = 8 * time.Second

// InspectSource asks a source what it has committed, and whether it accepts writes and waits for acknowledgements. Its
// host must accept the connection within connectWithin. If the server runs, any error has the code HA-CANNOT-CLOSE.
func (l *Log) InspectSource(ctx context.Context, from raftfsm.Source, connectWithin time.Duration) (*raftfsm.SourceState, error) {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	var spoke atomic.Bool
	dial := func(ctx context.Context, addr string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, connectWithin)
		defer cancel()
		conn, err := l.dial(ctx, addr)
		if err != nil {
			return nil, err
		}
		return watchedConn{conn, &spoke}, nil
	}
	s, err := l.loginOver(ctx, dial, from, func() *tls.Config { return l.verifyOrRefuse(ctx, from) })
	var found *raftfsm.SourceState
	if err == nil {
		found, err = s.inspect()
		_ = s.Quit()
	}
	if err != nil && spoke.Load() {
		return nil, coded.Refused(coded.CodeCannotClose, "the old primary runs, and cannot be asked whether its commits wait for acknowledgements: %s", err)
	}
	return found, err
}

// verifyOrRefuse returns the TLS configuration for a source. If its certificates are unknown, that refuses any, so that
// the server can still show that it runs.
func (l *Log) verifyOrRefuse(ctx context.Context, from raftfsm.Source) *tls.Config {
	config, err := l.cfg.TLS(ctx, from.Host, from.Port)
	if err == nil {
		return config
	}
	return &tls.Config{
		InsecureSkipVerify: true, //nolint:gosec // VerifyConnection refuses every server
		VerifyConnection:   func(tls.ConnectionState) error { return err },
	}
}

// watchedConn notes that the server has sent something.
type watchedConn struct {
	net.Conn
	spoke *atomic.Bool
}

func (c watchedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.spoke.Store(true)
	}
	return n, err
}

var inspectQueries = []string{
	`SHOW GLOBAL VARIABLES WHERE Variable_name = 'read_only' OR Variable_name LIKE 'rpl\_semi\_sync\_%'`,
	`SHOW GLOBAL STATUS LIKE 'rpl\_semi\_sync\_%\_status'`,
}

func (s session) inspect() (*raftfsm.SourceState, error) {
	globals := map[string]string{}
	for _, query := range inspectQueries {
		rows, err := s.Execute(query)
		if err != nil {
			return nil, err
		}
		for i := range rows.RowNumber() {
			name, nameErr := rows.GetString(i, 0)
			value, valueErr := rows.GetString(i, 1)
			if err := errors.Join(nameErr, valueErr); err != nil {
				return nil, fmt.Errorf("%s: %w", query, err)
			}
			globals[strings.ToLower(name)] = strings.Clone(value)
		}
	}
	writable := globals["read_only"] != "ON"
	return &raftfsm.SourceState{Executed: s.Executed, Writable: writable, SemiSync: commitsWait(globals)}, nil
}

// endlessWait is the shortest timeout of semi-sync that counts as none.
const endlessWait = 30 * 24 * time.Hour

// commitsWait reports whether a server's variables and status show that its commits wait for acknowledgements, and
// will go on doing so when its replicas have left.
func commitsWait(globals map[string]string) bool {
	for prefix, replica := range map[string]string{"rpl_semi_sync_source_": "replica", "rpl_semi_sync_master_": "slave"} {
		isOn := func(name string) bool { return globals[prefix+name] == "ON" }
		timeout, _ := strconv.ParseUint(globals[prefix+"timeout"], 10, 64)
		endless := timeout >= uint64(endlessWait.Milliseconds())
		if isOn("enabled") && isOn("status") && isOn("wait_no_"+replica) && endless {
			return true
		}
	}
	return false
}
