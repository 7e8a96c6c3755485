// This file lets agents log in to a fake server over the group's network, receive its binary log and acknowledge.

package nodetest

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/server"

	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

const (
	mysqlPort      = 3306
	agentHeartbeat = 500 * time.Millisecond
	semiSyncMagic  = 0xef
)

var serverTLS = sync.OnceValue(func() *tls.Config {
	public, private, _ := ed25519.GenerateKey(nil) // it fails only if the system has no randomness
	template := &x509.Certificate{}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		panic(err)
	}
	return &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}}, SessionTicketsDisabled: true}
})

// listen accepts connections until the process ends. The lock is held.
func (s *State) listen() {
	s.proc = s.group.net.Process(s.host)
	if s.isScratch() {
		return
	}
	listener, _, err := s.proc.Listen(s.group.t.Context(), net.JoinHostPort(s.host, strconv.Itoa(mysqlPort)))
	if err != nil {
		s.group.t.Errorf("the fake server on %s cannot listen: %v", s.host, err)
		return
	}
	srv, exit := &Server{State: s}, s.exit
	s.group.wg.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			s.group.wg.Go((&session{s: srv, raw: conn, exit: exit}).serve)
		}
	})
}

// session is an agent's connection to a server.
type session struct {
	server.EmptyHandler
	s    *Server
	exit <-chan struct{}
	raw  net.Conn
	conn *server.Conn
	// stream is the connection with its encryption. conn forgets it when it is closed.
	stream net.Conn

	uuid, acksFor string
	acks          bool
	position      string // the value of MariaDB's @slave_connect_state
}

func (c *session) serve() {
	defer c.raw.Close()
	var version string
	var full bool
	var delay time.Duration
	c.s.View(func(s *State) { version, full, delay = s.Version, s.Full, s.GreetsAfter })
	if !wait.Sleep(c.s.group.t.Context(), delay) || !c.thaw() {
		return
	}
	if full {
		refusal := binary.LittleEndian.AppendUint16([]byte{mysql.ERR_HEADER}, mysql.ER_CON_COUNT_ERROR)
		refusal = append(refusal, "Too many connections"...)
		_, _ = c.raw.Write(append([]byte{byte(len(refusal)), 0, 0, 0}, refusal...)) // the client may have gone
		return
	}
	conf := server.NewServer(version, mysql.DEFAULT_COLLATION_ID, mysql.AUTH_NATIVE_PASSWORD, nil, serverTLS())
	var err error
	c.conn, err = conf.NewCustomizedConn(c.raw, c, c)
	for err == nil && !c.conn.Closed() {
		err = c.conn.HandleCommand()
	}
}

// thaw waits while the server is frozen. It returns false if the process has ended.
func (c *session) thaw() bool {
	err := c.s.await(c.s.group.t.Context(), func() (bool, error) { return !c.s.Frozen, nil })
	return err == nil && !isClosed(c.exit)
}

func (c *session) GetCredential(user string) (server.Credential, bool, error) {
	if !c.thaw() {
		return server.Credential{}, false, mysqlctl.ErrNotRunning
	}
	defer c.s.lock()()
	a, exists := c.s.accounts[user]
	return server.Credential{Passwords: []string{a.password}, AuthPluginName: mysql.AUTH_NATIVE_PASSWORD}, exists && !a.locked && !c.s.Denies, nil
}

func (*session) OnAuthSuccess(*server.Conn) error { return nil }

func (*session) OnAuthFailure(*server.Conn, error) {}

func (c *session) HandleQuery(query string) (*mysql.Result, error) {
	if !c.thaw() {
		return nil, mysqlctl.ErrNotRunning
	}
	if assignments, isSet := strings.CutPrefix(query, "SET @"); isSet {
		for assignment := range strings.SplitSeq(assignments, ", @") {
			c.assign(assignment)
		}
		return nil, nil
	}
	defer c.s.lock()()
	const encrypts = 0
	var row []any
	switch {
	case strings.HasPrefix(query, "SELECT @@global.server_uuid, @@global.gtid_executed, @@global.gtid_purged,"):
		row = []any{c.s.UUID, c.s.Executed.String(), c.s.purged.String(), encrypts}
	case strings.HasPrefix(query, "SELECT @@global.server_id, @@global.gtid_binlog_state,"):
		row = []any{c.s.serverID(), c.s.position().Executed.String(), encrypts}
	case strings.HasPrefix(query, "SHOW GLOBAL VARIABLES WHERE Variable_name = 'read_only' OR Variable_name LIKE 'rpl"):
		return nameValueRows("read_only", onOff(c.s.ReadOnly), "rpl_semi_sync_source_enabled", onOff(c.s.SemiSync || c.s.TimedOut),
			"rpl_semi_sync_source_wait_no_replica", "ON", "rpl_semi_sync_source_timeout", "4294967295000")
	case strings.HasPrefix(query, "SHOW GLOBAL STATUS LIKE 'rpl"):
		return nameValueRows("Rpl_semi_sync_source_status", onOff(c.s.SemiSync))
	default:
		c.s.group.t.Errorf("the fake server does not know the query %s", query)
		return nil, mysqlctl.ErrUnsupported
	}
	set, err := mysql.BuildSimpleTextResultset(make([]string, len(row)), [][]any{row})
	return mysql.NewResult(set), err
}

// assign sets a user variable.
func (c *session) assign(assignment string) {
	name, value, _ := strings.Cut(assignment, " = ")
	value = strings.Trim(value, "'")
	switch name {
	case "replica_uuid":
		c.uuid = value
	case mysqlctl.AcksFor:
		c.acksFor = value
	case "rpl_semi_sync_replica":
		c.acks = true
	case "slave_connect_state":
		c.position = value
	}
}

// requested returns the transactions that a request for the binary log names.
func (c *session) requested(command byte, data []byte) (gtid.Set, error) {
	const setAt = 2 + 4 + 4 + 8 + 4 // after the flags, the server's ID, an empty file name, a position and the set's size
	switch {
	case command == mysql.COM_BINLOG_DUMP && c.s.group.MariaDB:
		return gtid.Parse(c.position)
	case command == mysql.COM_BINLOG_DUMP_GTID && len(data) >= setAt:
		return binlog.DecodeSet(data[setAt:])
	}
	return gtid.Set{}, mysqlctl.ErrUnsupported
}

func (c *session) HandleOtherCommand(command byte, data []byte) error {
	if command == mysql.COM_REGISTER_SLAVE {
		return nil
	}
	have, err := c.requested(command, data)
	if err != nil {
		return err
	}
	if c.s.group.MariaDB { // the replica has all that precedes its position
		c.s.View(func(s *State) { have = have.Union(s.position().Executed.UpTo(have.Latest())) })
	}
	l, head, err := c.attach(have)
	if err != nil {
		return err
	}
	defer c.raw.Close()
	defer c.s.Set(func(*State) { l.ended = true })
	c.stream = c.conn.Conn.Conn
	c.s.group.wg.Go(func() { c.readAcks(l, have) })
	return c.dump(l, head, have)
}

// attach adds a dump thread, and returns the first events to send.
func (c *session) attach(have gtid.Set) (*link, [][]byte, error) {
	defer c.s.lock()()
	if isClosed(c.exit) {
		return nil, nil, mysqlctl.ErrNotRunning
	}
	if why := c.s.refusal(have); why != "" {
		return nil, nil, mysql.NewError(mysql.ER_MASTER_FATAL_ERROR_READING_BINLOG, why)
	}
	host, _, _ := net.SplitHostPort(c.raw.RemoteAddr().String())
	l := &link{src: c.s.State, host: host, run: c.s.Runs, uuid: c.acksFor, session: c.uuid, ack: c.acks}
	for l.next < len(c.s.binlog) && have.Contains(c.s.binlog[l.next].set) {
		l.next++
	}
	c.s.addDump(l)
	if l.ack { // the source takes the set that a replica sends as acknowledged
		c.s.acknowledge(l, l.next)
	}
	return l, c.s.headEvents(), nil
}

// dump sends events until the connection or the process ends.
func (c *session) dump(l *link, head [][]byte, have gtid.Set) error {
	if err := c.send(head, false); err != nil {
		return err
	}
	for c.thaw() {
		unlock := c.s.lock()
		ended, waits, changed := l.ended, c.s.SemiSync, c.s.changed
		var pending []loggedTxn
		if !ended && !isClosed(c.exit) {
			pending = c.s.binlog[l.next:]
		}
		unlock()
		if ended {
			return errSessionKilled
		}
		if len(pending) == 0 {
			if err := c.idle(l, changed); err != nil {
				return err
			}
			continue
		}
		time.Sleep(randomUpTo(maxTransit / 2))
		for _, t := range pending {
			if !have.Contains(t.set) {
				if err := c.send(t.events(l.next), waits); err != nil {
					return err
				}
			}
			l.next++
		}
	}
	return mysqlctl.ErrNotRunning
}

// idle waits for a change, and sends a heartbeat if one is due.
func (c *session) idle(l *link, changed <-chan struct{}) error {
	timer := time.NewTimer(time.Until(l.sentAt.Add(agentHeartbeat)))
	defer timer.Stop()
	select {
	case <-changed:
		return nil
	case <-timer.C:
		l.sentAt = time.Now()
		return c.send([][]byte{heartbeatEvent(l.next)}, false)
	}
}

// send writes events in one piece. needsAck asks for an acknowledgement of the last one.
func (c *session) send(events [][]byte, needsAck bool) error {
	var out bytes.Buffer
	for i, event := range events {
		asks := c.acks && needsAck && i == len(events)-1
		packet := []byte{mysql.OK_HEADER}
		if asks {
			packet = append(packet, semiSyncMagic, 1)
		} else if c.acks {
			packet = append(packet, semiSyncMagic, 0)
		}
		packet = append(packet, event...)
		out.Write(binary.LittleEndian.AppendUint32(nil, uint32(len(packet))|uint32(c.conn.Sequence)<<24))
		out.Write(packet)
		c.conn.Sequence++
		if asks {
			c.conn.Sequence = 1
		}
	}
	_, err := c.stream.Write(out.Bytes())
	return err
}

// readAcks receives acknowledgements until the connection ends.
func (c *session) readAcks(l *link, have gtid.Set) {
	defer c.s.Set(func(*State) { l.ended = true })
	for {
		position, err := readAck(c.stream)
		if err != nil || !c.thaw() {
			return
		}
		c.s.Set(func(s *State) {
			n := transactionsBefore(position)
			if l.ended || !l.ack || n == 0 || isClosed(c.exit) {
				return
			}
			if last := s.binlog[n-1]; s.group.OnAgentAck != nil && !have.Contains(last.set) {
				s.group.OnAgentAck(AgentAck{Host: l.host, Body: last.body, AheadOfMysqld: s.group.neverReceived(l.host, last.txn)})
			}
			s.acknowledge(l, n)
		})
	}
}

// neverReceived reports whether a host has a server that has never had a transaction.
func (g *Group) neverReceived(host string, t *txn) bool {
	for _, s := range g.servers {
		if s.host == host && !s.isScratch() {
			return !s.everReceived.Union(s.Executed).Contains(t.set)
		}
	}
	return false
}

func readAck(in io.Reader) (position uint64, err error) {
	var header [4]byte
	if _, err := io.ReadFull(in, header[:]); err != nil {
		return 0, err
	}
	packet := make([]byte, header[0])
	if _, err := io.ReadFull(in, packet); err != nil {
		return 0, err
	}
	if len(packet) < 9 || packet[0] != semiSyncMagic {
		return 0, errors.New("the packet is no acknowledgement")
	}
	return binary.LittleEndian.Uint64(packet[1:]), nil
}

func onOff(on bool) string {
	if on {
		return "ON"
	}
	return "OFF"
}

// nameValueRows returns the result of a SHOW statement, given its names and values in turn.
func nameValueRows(namesAndValues ...any) (*mysql.Result, error) {
	rows := slices.Collect(slices.Chunk(namesAndValues, 2))
	set, err := mysql.BuildSimpleTextResultset([]string{"Variable_name", "Value"}, rows)
	return mysql.NewResult(set), err
}
