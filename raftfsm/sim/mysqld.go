package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"ha/internal/coded"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// Txn is a transaction with its content. Two with the same GTID and different bodies are a divergence that no
// GTID comparison can detect.
type Txn struct {
	key     string // GTID
	set     gtid.Set
	Body    string
	written int64 // when it was committed
	// nonTransactional means that its effect is not rolled back when it is truncated from the log.
	nonTransactional bool
	// numbering is the GTID numbering of the server that wrote it.
	numbering int
	// On MariaDB, its GTID and the transaction before it in the binlog of the server that wrote it.
	id    gtid.DomainGTID
	after *Txn
	sent  bool // some replica has received it
}

func (t *Txn) String() string {
	if t == nil {
		return "nothing"
	}
	return fmt.Sprintf("%s (%s)", t.key, t.Body)
}

// waiter is a commit that is in the binlog and visible to every replica, but not yet in gtid_executed. It
// waits for its acknowledgements or, if it was logged with semi-sync off, only for earlier commits.
type waiter struct {
	at    int // position in the binlog
	t     *Txn
	async bool
	until int64         // when an async commit may complete
	done  func(ok bool) // nil if its client is gone
}

// dump is a replica's connection as its source sees it.
type dump struct {
	conn       int
	run        int // of the source
	replica    *Mysqld
	uuid       string
	ack        bool
	next       int // position in the binlog
	agentAcked int // the position up to which the replica's agent has acknowledged, if the agent acknowledges
}

// Mysqld is a model of one server with its data directory.
type Mysqld struct {
	w        *World
	node     raftfsm.NodeID
	proc     *process
	flavor   flavorModel
	witness  *witnessLog // nil unless this is a witness's log
	agentLog *agentLog   // nil if mysqld itself acknowledges

	// On disk.
	uuid       string
	binlog     []*Txn
	logged     map[string]*Txn // by GTID, all in the binlog
	loggedS    gtid.Set
	rows       map[string]*Txn // committed in the engine, by GTID
	executed   gtid.Set
	purged     gtid.Set // executed and not in the binlog
	relay      []*Txn   // received and not yet applied
	received   gtid.Set
	channel    raftfsm.NodeID          // the source; empty if there is no channel
	source     string                  // the source's server_uuid at the last connection
	accounts   map[raftfsm.NodeID]bool // true means unlocked
	cluster    bool
	examined   gtid.Set        // own transactions that the agent has examined
	noOps      gtid.Set        // the no-ops among them
	free       uint64          // all lower GTID numbers of uuid are in use
	lastFile   int             // where the last binlog file begins
	inUse      bool            // that file was not closed
	effects    map[string]*Txn // non-transactional changes, by GTID
	noCopy     string          // the error code with which copies from this server fail
	unlogged   bool            // barriers succeed without being written to the binary log
	older      bool            // it has the rows that predate the binary log and have no GTID
	bare       map[*Txn]bool   // rows without a GTID: imported, or from before a reset
	numbering  int             // the last GTID reset in these data, or 0
	atStart    gtid.Set        // executed at the last start
	misfiled   bool            // there was an import or a reset since the last start
	unverified bool

	// In memory.
	up, starting bool
	hung         bool
	hungAt       int64
	run          int // counts the starts
	sro          bool
	setting      func(ok bool) // a SET super_read_only that waits
	sroBefore    bool          // the value before that SET
	sourceOn     bool
	k            int
	waiters      []waiter
	unacked      uint64         // commits that completed unacknowledged since the last barrier or change of k
	acked        map[string]int // by replica uuid, the acknowledged position; kept after a disconnect
	dumps        []*dump
	flag         bool // rpl_semi_sync_replica_enabled
	flagAtStart  bool // the flag's value when the receiver was started
	io           bool // the receiver is on
	ioErr        string
	ioErrno      int
	link         *dump
	linkTo       *Mysqld
	retryAt      int64
	lastReceived int64
	sql          bool
	broken       bool  // the applier has stopped with an error
	lagging      bool  // receives nothing
	unmounted    bool  // it cannot be started
	stalledAt    int64 // when the disk of its agent's log began to hang, or 0
	blockedUntil int64
	unserved     bool // replicas cannot read from its log server
	applyTime    int64
	applyNext    int64
	pumpAt       int64
	pumps        int
	wasWaiting   int64
}

func newMysqld(w *World, node raftfsm.NodeID) *Mysqld {
	m := &Mysqld{w: w, node: node, proc: w.process("mysqld " + string(node)), accounts: map[raftfsm.NodeID]bool{}}
	m.wipe()
	return m
}

// wipe makes an empty data directory.
func (m *Mysqld) wipe() {
	m.flavor = m.w.flavor.model(m)
	m.uuid = m.flavor.newUUID()
	m.binlog, m.logged, m.loggedS = nil, map[string]*Txn{}, gtid.Set{}
	m.rows = map[string]*Txn{}
	m.executed = gtid.Set{}
	m.purged = gtid.Set{}
	m.relay = nil
	m.received = gtid.Set{}
	m.channel = ""
	m.source = ""
	m.accounts = map[raftfsm.NodeID]bool{}
	m.cluster = false
	m.free = 1
	m.effects = map[string]*Txn{}
	m.examined, m.noOps = gtid.Set{}, gtid.Set{}
	m.lastFile = 0
	m.inUse = false
	m.broken = false
	m.older = false
	m.bare = map[*Txn]bool{}
	m.numbering = 0
	m.misfiled = false
	m.unverified = false
	if x := m.w.agents[m.node].watcher; x != nil {
		*x = watcher{}
	}
}

// copyOf makes the data a clone of another server's committed rows.
func (m *Mysqld) copyOf(d *Mysqld) {
	old := m.uuid
	m.wipe()
	maps.Copy(m.rows, d.rows)
	for k, t := range d.effects {
		if d.rows[k] != nil { // non-transactional changes are not covered by any guarantee
			m.effects[k] = t
		}
	}
	m.executed, m.purged, m.cluster, m.older = d.executed, d.executed, d.cluster, d.older
	m.bare, m.numbering = maps.Clone(d.bare), d.numbering
	maps.Copy(m.accounts, d.accounts)
	m.flavor.copied(d, old)
}

// --- process.

// start starts the server. Crash recovery commits the transactions that wait in the binlog.
func (m *Mysqld) start() {
	m.up = true
	m.starting = false
	m.hung = false
	m.run++
	m.sro = true
	m.setting = nil
	m.sourceOn = false
	m.k = 1
	m.unacked = 0
	m.examined, m.noOps = gtid.Set{}, gtid.Set{}
	m.waiters = nil
	m.acked = map[string]int{}
	m.dumps = nil
	m.flag = false
	m.io = false
	m.ioErr = ""
	m.ioErrno = 0
	m.sql = false
	m.noticeRemoval()
	if m.witness == nil {
		m.recover()
		m.dropUnsyncedRelay()
	}
}

// recover commits what is in the binlog, and rotates it.
func (m *Mysqld) recover() {
	for _, t := range m.binlog[m.lastFile:] {
		m.commitInEngine(t)
	}
	m.lastFile, m.inUse = len(m.binlog), true
	m.atStart, m.misfiled = m.executed, false
}

// kill is SIGKILL.
func (m *Mysqld) kill() { m.terminateProcess(false) }

// terminateProcess ends the server. Its peers notice a dead process immediately, but a dead host only by its
// silence.
func (m *Mysqld) terminateProcess(host bool) {
	if !m.up && !m.starting {
		return
	}
	if m.starting && !m.up && m.w.chance(50) {
		m.recover() // a failed start may have got that far
	}
	if a := m.w.agents[m.node]; a.watcher != nil && m.up {
		a.noticeBreaks()
	}
	m.blockedUntil = 0
	m.thaw()
	switch {
	case m.witness != nil:
		m.loseUnsynced(host)
	case m.up && m.w.rng != nil:
		m.loseUnflushed(m.w.rng.IntN(4))
	}
	m.up = false
	m.starting = false
	m.hung = false
	m.flavor.exited(host)
	m.run++
	host = host && m.w.rng != nil
	if host {
		m.disconnect(15000)
	} else {
		m.disconnect(500)
		for _, d := range m.dumps {
			d.replica.dropped(d)
		}
	}
	m.dumps, m.setting = nil, nil
	ws := m.waiters
	m.waiters = nil
	for _, x := range ws {
		x.answer(false)
	}
}

// loseUnflushed drops the last n commits from the engine, which had not synced them. Crash recovery commits
// them again from the binlog.
func (m *Mysqld) loseUnflushed(n int) {
	for at := len(m.binlog) - 1 - len(m.waiters); n > 0 && at >= m.lastFile; at, n = at-1, n-1 {
		t := m.binlog[at]
		delete(m.rows, t.key)
		m.executed = m.executed.Minus(t.set)
	}
}

// reinit replaces the datadir with an empty one.
func (m *Mysqld) reinit() {
	m.kill()
	m.wipe()
	for _, r := range m.w.rows {
		if !r.OK {
			continue
		}
		copies := 0
		for _, id := range m.w.order {
			if o := m.w.mysqld(id); o != nil && o.has(r) {
				copies++
			}
		}
		if copies == 0 {
			r.OK, r.Gone = false, true // the row was async, or more than one host was lost
		}
	}
}

// terminate is SIGTERM: the server exits. MySQL first returns OK for every waiting commit.
func (m *Mysqld) terminate() {
	if m.usable() && m.flavor.releasesAtShutdown() {
		ws := m.waiters
		m.waiters = nil
		for _, x := range ws {
			m.commitInEngine(x.t)
			x.answer(true)
		}
		m.lastFile, m.inUse = len(m.binlog), false
	}
	m.kill()
}

// thaw is SIGCONT.
func (m *Mysqld) thaw() {
	m.hung = false
	m.w.thaw(m.w.mysqldOf(m.node))
}

func (x waiter) answer(ok bool) {
	if x.done != nil {
		x.done(ok)
	}
}

func (m *Mysqld) usable() bool { return m.up && !m.hung }

// --- source side.

// commit commits a transaction of a client or of the agent.
func (m *Mysqld) commit(body string, done func(ok bool)) *Txn {
	if m.setting != nil || m.sro || !m.usable() {
		panic("commit on a server that does not accept writes")
	}
	return m.commitAs(m.flavor.nextGTID(), body, done)
}

// commitAs is commit with a given GTID.
func (m *Mysqld) commitAs(key, body string, done func(ok bool)) *Txn {
	t := &Txn{key: key, Body: body, written: m.w.now, nonTransactional: m.w.writing, numbering: m.numbering}
	t.set = gtid.MustParse(t.key)
	m.log(t)
	x := waiter{at: len(m.binlog), t: t, async: !m.sourceOn || m.k == 0, done: done}
	if x.async && m.w.rng == nil && len(m.waiters) == 0 {
		m.commitInEngine(t)
		x.answer(true)
		return t
	}
	if len(m.waiters) == 0 {
		m.wasWaiting = m.w.now
	}
	if x.async { // whether a commit waits is decided at the flush; its OK comes slightly later
		d := m.w.jitter(0, 3)
		x.until = m.w.now + d
		m.w.schedule(m.w.mysqldOf(m.node), d, m.release)
	}
	m.waiters = append(m.waiters, x)
	return t
}

// noOpBody is the body of every transaction that changes no row.
const noOpBody = "flush"

// flush is FLUSH TABLES, which is logged as a transaction even with super_read_only.
func (m *Mysqld) flush() { m.writeErrant(noOpBody) }

// examine returns the no-ops among the transactions in set that the server wrote itself.
func (m *Mysqld) examine(set gtid.Set) (noOps gtid.Set) {
	if !m.flavor.fillsGaps() { // even a no-op is errant
		return noOps
	}
	own := set.Only(m.uuid)
	for _, t := range m.binlog {
		if own.Contains(t.set) && (t.Body == noOpBody || m.w.Mutant("difference-is-void")) {
			noOps = noOps.Union(t.set)
		}
	}
	m.examined, m.noOps = m.examined.Union(set), m.noOps.Union(noOps)
	return noOps
}

// writeErrant commits a transaction even if the server is read-only.
func (m *Mysqld) writeErrant(body string) {
	if !m.usable() || m.setting != nil {
		return
	}
	sro := m.sro
	m.sro = false
	m.commit(body, nil)
	m.sro = sro
}

func (m *Mysqld) log(t *Txn) {
	m.flavor.logging(t)
	m.binlog = append(m.binlog, t)
	m.logged[t.key] = t
	m.loggedS = m.loggedS.Union(t.set)
	if t.nonTransactional {
		m.effects[t.key] = t
	}
	for _, d := range m.dumps {
		d.replica.wake()
	}
}

// commitInEngine commits a transaction in the storage engine. Some bodies create accounts or the schema.
func (m *Mysqld) commitInEngine(t *Txn) {
	if m.rows[t.key] != nil {
		return
	}
	m.rows[t.key] = t
	m.executed = m.executed.Union(t.set)
	if who, ok := strings.CutPrefix(t.Body, "account "); ok {
		if _, there := m.accounts[raftfsm.NodeID(who)]; !there {
			m.accounts[raftfsm.NodeID(who)] = true
		}
	}
	if who, ok := strings.CutPrefix(t.Body, "unlock "); ok {
		m.accounts[raftfsm.NodeID(who)] = true
	}
	if t.Body == "schema" {
		m.cluster = true
	}
}

// release completes, in order, the waiting commits that have their acknowledgements.
func (m *Mysqld) release() {
	for len(m.waiters) > 0 && !m.hung {
		x := m.waiters[0]
		n := 0
		for _, at := range m.acked {
			if at >= x.at {
				n++
			}
		}
		if x.async && m.w.now < x.until || !x.async && m.sourceOn && n < m.k {
			return
		}
		m.waiters = m.waiters[1:]
		m.wasWaiting = m.w.now
		m.commitInEngine(x.t)
		x.answer(true)
	}
	if set := m.setting; len(m.waiters) == 0 && set != nil && !m.blocked() {
		m.setting = nil
		set(true)
	}
}

// setReadOnly calls done when the SET has returned. The variable reads 1 immediately.
func (m *Mysqld) setReadOnly(done func(ok bool)) {
	if m.setting != nil {
		m.setting(false)
	} else {
		m.sroBefore = m.sro
	}
	m.sro = true
	m.setting = done
	m.release()
}

// killSet kills the session of a pending SET, which leaves the variable as it was before.
func (m *Mysqld) killSet() {
	if set := m.setting; set != nil {
		m.sro, m.setting = m.sro && m.sroBefore, nil
		set(false)
	}
}

// setAcks is ConfigureSource: k = 0 switches semi-sync off.
func (m *Mysqld) setAcks(k int) {
	m.sourceOn, m.unacked = k > 0, 0
	if k > 0 {
		m.k = m.flavor.waitFor(k)
	}
	m.release()
}

func (m *Mysqld) ackedUpTo(uuid string, at int) {
	if m.acked[uuid] < at {
		m.acked[uuid] = at
		m.release()
	}
}

// purgeLogs is FLUSH BINARY LOGS, and PURGE of all but the new one.
func (m *Mysqld) purgeLogs() {
	if m.usable() && m.witness == nil && len(m.waiters) == 0 && len(m.relay) == 0 {
		m.lastFile, m.purged = len(m.binlog), m.executed
	}
}

func (m *Mysqld) killDump(uuid string) {
	for _, d := range slices.Clone(m.dumps) {
		if d.uuid == uuid {
			m.dumps = slices.DeleteFunc(m.dumps, func(o *dump) bool { return o == d })
			d.replica.dropped(d)
		}
	}
}

// --- replica side.

// dropped records that the connection is gone. The receiver will reconnect.
func (m *Mysqld) dropped(d *dump) {
	if m.link == d {
		m.link, m.linkTo = nil, nil
		m.retryAt = m.w.now + 1000
	}
}

// disconnect closes the connection. The source keeps listing it for a while.
func (m *Mysqld) disconnect(maxDelay int64) {
	d, src := m.link, m.linkTo
	if d == nil {
		return
	}
	m.link, m.linkTo = nil, nil
	if m.w.rng == nil {
		src.forget(d)
		return
	}
	m.w.schedule(m.w.mysqldOf(src.node), m.w.jitter(0, maxDelay), func() { src.forget(d) })
}

func (m *Mysqld) forget(d *dump) {
	m.dumps = slices.DeleteFunc(m.dumps, func(o *dump) bool { return o == d })
}

func (m *Mysqld) stopIO() { m.io = false; m.disconnect(1000) }

func (m *Mysqld) startIO() {
	if m.channel == "" {
		return
	}
	m.flavor.startingThread()
	m.io = true
	m.retryAt = m.w.now
	m.flagAtStart = m.flag
}

// wake makes the replica poll its source soon.
func (m *Mysqld) wake() {
	if m.pumpAt > m.w.now+12 {
		m.w.as(m.w.mysqldOf(m.node), func() { m.w.pumpIn(m, m.w.jitter(1, 12)) })
	}
}

// change is CHANGE REPLICATION SOURCE. If the applier is stopped too, it discards the relay log.
func (m *Mysqld) change(source raftfsm.NodeID) {
	if m.io {
		panic("CHANGE REPLICATION SOURCE with the receiver running")
	}
	if !m.sql {
		m.relay, m.received = nil, gtid.Set{}
	}
	if m.channel != source {
		m.source = ""
	}
	m.channel = source
}

// reset is RESET REPLICA ALL.
func (m *Mysqld) reset() {
	m.stopIO()
	m.sql = false
	m.relay = nil
	m.received = gtid.Set{}
	m.channel = ""
	m.source = ""
}

// injectedError returns the error with which a schedule has stopped the applier, or "".
func (m *Mysqld) injectedError() string {
	if m.broken {
		return "1062 duplicate key"
	}
	return ""
}

func (m *Mysqld) applierFails() bool { return m.flavor.applierError() != "" }

func (m *Mysqld) position() gtid.Set { return m.executed.Union(m.received) }

// connect tries to reach the source.
func (m *Mysqld) connect() {
	src := m.w.mysqld(m.channel)
	m.retryAt = m.w.now + 1000
	open, known, next, found := false, false, 0, false
	if src != nil {
		next, found = m.flavor.resumeAt(src)
		open, known = src.accounts[m.node]
		open, known = open || src.witness != nil, known || src.witness != nil
	}
	switch {
	case src == nil || !src.usable() || !m.w.linked(m.node, m.channel):
		m.ioErr, m.ioErrno = "cannot connect", 2003
	case src.unserved:
		m.ioErr, m.ioErrno = "it speaks another version of the protocol", 1047
	case !known:
		m.ioErr, m.ioErrno = "access denied", 1045
	case !open:
		m.ioErr, m.ioErrno = "account locked", 3118
	case !found:
		// A witness keeps trying.
		m.io = m.witness != nil
		m.ioErr = "replica has more GTIDs than the source"
		m.ioErrno = 13114
	case m.witness != nil && m.restartsLog(src):
		m.ioErr, m.ioErrno = "starting a new log", 0
	case !m.position().Contains(src.purged) && !(src.witness != nil && m.w.Mutant("serves-a-gap")):
		m.io = false
		m.ioErr = "source has purged required binary logs"
		m.ioErrno = 13114
	default:
		m.ioErr, m.ioErrno = "", 0
		m.w.conns++
		for _, d := range slices.Clone(src.dumps) { // a new connection replaces the old one
			if d.uuid == m.uuid {
				src.forget(d)
			}
		}
		ack := m.flagAtStart
		if m.agentLog != nil {
			ack = m.flag && m.canAcknowledge()
		} else if m.flag != ack && m.w.chance(50) { // MySQL may read the variable again
			ack = m.flag
		}
		m.link = &dump{conn: m.w.conns, run: src.run, replica: m, uuid: m.uuid, ack: ack, next: next}
		m.linkTo = src
		m.source = src.uuid
		m.lastReceived = m.w.now
		src.dumps = append(src.dumps, m.link)
	}
}

// pump lets the replica receive and apply a little.
func (m *Mysqld) pump(n int) (busy bool) {
	if !m.usable() {
		m.receiveAlone()
		return false
	}
	m.recoverLog()
	if d := m.link; d != nil && m.linkTo.up && m.linkTo.run != d.run && m.w.linked(m.node, m.linkTo.node) {
		m.dropped(d) // the source has restarted and does not know the connection
	}
	if m.io && m.link != nil && (!m.w.linked(m.node, m.linkTo.node) || !m.linkTo.usable()) {
		if m.w.now-m.lastReceived > 2000 { // replica_net_timeout
			m.disconnect(6000)
			m.retryAt = m.w.now + 1000
		}
	} else if m.io && m.link == nil && m.w.now >= m.retryAt {
		m.connect()
	}
	if d := m.link; d != nil && m.io && m.linkTo.usable() && m.w.linked(m.node, m.linkTo.node) && !m.lagging && !m.witnessStalls() {
		m.lastReceived = m.w.now
		for i := 0; i < n && m.link == d && d.next < len(m.linkTo.binlog); {
			t := m.linkTo.binlog[d.next]
			if m.w.now < t.written+m.w.zones.delay(m.linkTo.node, m.node) {
				busy = true
				break
			}
			if m.witness != nil && m.noticeRemoval() {
				break
			}
			d.next++
			if !m.flavor.receive(t) {
				continue // skipped, and not acknowledged by itself
			}
			i++
			busy = true
			if m.linkTo.witness != nil {
				m.checkServed(m.linkTo, t)
			}
			if m.witness != nil {
				m.store(t)
			} else {
				m.relay = append(m.relay, t)
				m.received = m.received.Union(t.set)
			}
			if d.ack && m.agentLog == nil {
				m.acknowledge(d, m.linkTo, d.next, 0)
			}
		}
		if m.link == d {
			m.syncAgentLog(d)
		}
	}
	if m.sql && !(m.sourceOn && m.k > 0) {
		for i := 0; i < n && len(m.relay) > 0 && m.w.now >= m.applyNext && !m.applierFails(); i++ {
			busy = true
			m.applyNext = m.w.now + m.applyTime
			t := m.relay[0]
			m.relay = m.relay[1:]
			if m.rows[t.key] == nil {
				m.log(t)
				m.commitInEngine(t)
			}
		}
	}
	return busy
}

// acknowledge sends an acknowledgement. It is lost if the source has died by then. One that is in the socket
// when the receiver stops may still count.
func (m *Mysqld) acknowledge(d *dump, src *Mysqld, at int, held int64) {
	if m.w.loseAcks {
		return
	}
	f := m.w.fate("ack", "any", m.node)
	if f.lost { // along with its connection
		src.killDump(d.uuid)
		return
	}
	m.checkDurable(src, at)
	m.w.happened("ack", "", m.node)
	if m.witness == nil {
		m.w.checkOlder(m, "acknowledges")
	}
	run, numbering := src.run, src.numbering
	m.w.schedule(m.w.mysqldOf(src.node), m.w.ackDelay()+m.w.zones.delay(m.node, src.node)+f.late+held, func() {
		if held > 0 && m.link != d {
			return // it was never sent
		}
		if src.run == run && src.numbering == numbering && src.usable() && m.w.linked(m.node, src.node) && (m.link == d || m.w.chance(30)) {
			src.ackedUpTo(d.uuid, at)
		}
	})
}

// --- what an agent sees.

func (m *Mysqld) fill(r *raftfsm.Report) {
	defer m.fillLogFaults(r)
	defer m.flavor.describe(r)
	r.Flavor = m.w.flavor.described()
	r.ServerUUID = m.uuid
	r.Purged = m.purged
	r.ReadOnly, r.SuperReadOnly = m.sro, m.sro
	r.Executed, r.Received = m.nodePosition()
	read := m.examined
	r.Examined, r.NoOps = &read, m.noOps
	if m.witness != nil && m.witness.full {
		r.Problems = append(r.Problems, raftfsm.Problem{Code: coded.CodeWitnessFull})
	}
	if m.unverified {
		r.Problems = append(r.Problems, raftfsm.Problem{Code: coded.CodeUnverified})
	}
	r.SourceOn = m.sourceOn
	r.WaitFor = m.k
	r.Unacked = m.unacked
	r.Waiting = len(m.waiters)
	if r.Waiting > 0 {
		r.WaitingFor = ms(m.w.now - m.wasWaiting)
	}
	if m.w.big && len(m.rows) > 0 {
		r.DataSize = 1 << 30
	}
	r.Blank = !m.older && m.noSchemas()
	if m.cluster {
		r.ClusterOnDisk = clusterID
		if m.w.older { // every node's data say so, whether or not they have such rows
			r.Engines = []raftfsm.EngineReport{{Engine: raftfsm.EngineReplay, Unavailable: "some data may be in no binary log"}}
		}
	}
	for _, d := range m.dumps {
		r.Dumps = append(r.Dumps, d.uuid)
		if d.ack {
			r.Attached = append(r.Attached, d.uuid)
		}
	}
	slices.Sort(r.Attached)
	slices.Sort(r.Dumps)
	r.Locked = []string{}
	for _, id := range m.w.order {
		if open, there := m.accounts[id]; there && !open {
			r.Locked = append(r.Locked, raftfsm.Member{ID: id}.ReplicationUser())
		}
	}
	if !m.sro {
		r.Accounts = []string{}
		for _, id := range m.w.order {
			if m.accounts[id] {
				r.Accounts = append(r.Accounts, raftfsm.Member{ID: id}.ReplicationUser())
			}
		}
	}
	if m.channel == "" {
		return
	}
	lag := int64(0)
	if len(m.relay) > 0 {
		lag = int64(len(m.relay)) * m.applyTime
	}
	r.Replica = &raftfsm.ReplicaReport{Lag: ms(lag),
		SourceHost: string(m.channel), SourcePort: 3306, SourceUUID: m.source,
		IORunning: m.link != nil, IOWanted: m.io, SQLRunning: (m.sql || m.witness != nil) && !m.applierFails(), IOError: m.ioErr, IOErrno: m.ioErrno,
		Silence: ms(m.w.now - m.lastReceived), Ack: m.link != nil && m.link.ack, AckWanted: m.flag, SQLError: m.flavor.applierError()}
}
