package agent

import (
	"os"
	"path/filepath"
	"testing/synctest"
	"time"

	"ha/agent/node/nodetest"
	"ha/internal/coded"
	"ha/internal/statefile"
	"ha/raftfsm"
)

func hasServer(host *bubbleHost) bool { return host.db != nil }

// serves reports whether the host's agent has been running for long enough to watch its server.
func serves(host *bubbleHost) bool {
	return host.db != nil && host.alive() && host.env.MysqldRuns()
}

var faults = []randomStep{
	{"kill the agent", 3, nil, (*history).killAgent},
	{"crash the agent under systemd", 2, nil, (*history).crash},
	{"crash all agents repeatedly", 1, nil, func(h *history, _ *bubbleHost) { h.crashLoop(h.crashAll) }},
	{"kill mysqld", 3, hasServer, (*history).killMysqld},
	{"get mysqld stuck in its stack trace", 1, serves, func(_ *history, host *bubbleHost) { host.db.Abort(time.Hour) }},
	{"cut the power", 4, nil, (*history).cutPower},
	{"cut the power everywhere", 1, nil, (*history).cutAllPower},
	{"cut the power here and at the primary", 2, nil, (*history).cutPowerWithPrimary},
	{"isolate", 2, nil, func(h *history, host *bubbleHost) { h.net.Isolate(host.ip) }},
	{"cut one way", 1, nil, (*history).cutOneWay},
	{"freeze mysqld", 1, hasServer, setting(func(s *nodetest.State) { s.Frozen = s.Running })},
	{"slow the receiver", 2, hasServer, setting(func(s *nodetest.State) { s.ReceiveLag = 2 * time.Second })},
	{"slow the applier", 1, hasServer, setting(func(s *nodetest.State) { s.ApplyTime = 200 * time.Millisecond })},
	{"hang the log's disk", 1, nil, (*history).hangLog},
	{"fill the log's disk", 1, nil, func(h *history, host *bubbleHost) { h.disks[host].fill() }},
	{"delete the log's files", 1, hasServer, damaging(deleteLogFiles)},
	{"start mysqld by hand", 1, hasServer, (*history).startByHand},
	{"send SIGTERM to mysqld", 1, serves, (*history).shutDownByHand},
	{"deliver an old order", 1, serves, (*history).deliverOldOrder},
	{"heal everything", 12, nil, func(h *history, _ *bubbleHost) { h.heal() }},
}

// scenarios returns the steps that begin with a healthy cluster.
func scenarios() []randomStep {
	return []randomStep{
		{"strand the last rows", 7, nil, (*history).strandRows},
		{"leave the cluster alone", 1, nil, (*history).staysOK},
		{"overload the appliers", 1, nil, (*history).overload},
		{"measure an outage", 4, nil, func(h *history, _ *bubbleHost) { h.measure(pick(h, deadlines...)) }},
	}
}

func setting(change func(*nodetest.State)) func(*history, *bubbleHost) {
	return func(_ *history, host *bubbleHost) { host.db.Set(change) }
}

func (h *history) killAgent(host *bubbleHost) {
	synctest.Wait() // no write is in progress
	h.checkTokens()
	h.must(h.disks[host].CutOff())
	host.kill()
}

func (h *history) killMysqld(host *bubbleHost) { host.db.Crash() }

func (h *history) hangLog(host *bubbleHost) { h.disks[host].hang() }

func (h *history) cutPower(host *bubbleHost) {
	h.killAgent(host)
	torn := h.random.IntN(3) == 0
	h.must(h.disks[host].LosePower(func(unsynced int) int {
		if torn {
			return unsynced / 2
		}
		return 0
	}))
	host.lostPower = true
	if host.db != nil {
		host.db.LosePower()
	}
}

func (h *history) reboot(host *bubbleHost) {
	h.cutPower(host)
	h.boot(host)
}

func (h *history) cutAllPower(*bubbleHost) {
	for _, host := range h.members {
		h.cutPower(host)
	}
}

// cutPowerWithPrimary leaves the primary down, so that only what the host has synced can save its last rows.
func (h *history) cutPowerWithPrimary(host *bubbleHost) {
	if primary := h.writableHost(); primary != nil {
		h.cutPower(primary)
	}
	h.reboot(host)
}

func (h *history) cutOneWay(host *bubbleHost) {
	other := pick(h, h.members...)
	h.note("%s does not reach %s", host.name, other.name)
	h.hidden = true
	h.net.Cut(func(from, to string) bool { return from == host.ip && to == other.ip })
}

// startByHand starts mysqld while the agent is down.
func (h *history) startByHand(host *bubbleHost) {
	h.killAgent(host)
	host.db.Crash()
	host.db.StartByHand()
	h.boot(host)
}

// shutDownByHand gives the agent a moment to react. Without an agent, MySQL's shutdown is outside the promises.
func (h *history) shutDownByHand(host *bubbleHost) {
	host.db.ShutDownByHand()
	h.pass(100 * time.Millisecond)
}

// deliverOldOrder checks that a delayed order has no effect (R7).
func (h *history) deliverOldOrder(host *bubbleHost) {
	h.checkTokens()
	seen := h.tokens[host]
	if len(seen) < 2 {
		return
	}
	old := raftfsm.Order{Op: raftfsm.OpExclude, To: host.env.ID, Token: pick(h, seen[:len(seen)-1]...)}
	answer := host.env.Node().Execute(h.t.Context(), old)
	if answer.Code != coded.CodeStaleToken && answer.Code != coded.CodeBusy {
		h.t.Errorf("%v: %s has answered the old order %v with %+v", h.now(), host.name, old.Token, answer)
	}
}

// damaging returns a step that changes the files of an agent's log while that agent is restarted. The host keeps its
// power, because the newest record of how far the log reaches is not synced.
func damaging(damage func(dir string) error) func(*history, *bubbleHost) {
	return func(h *history, host *bubbleHost) {
		if host.lostPower {
			return
		}
		h.killAgent(host)
		host.join()
		h.must(h.disks[host].Restore())
		h.must(damage(filepath.Join(host.cfg.DataDir, "log")))
		h.boot(host)
	}
}

func eachLogFile(dir string, f func(name string) error) error {
	names, err := filepath.Glob(filepath.Join(dir, "binlog.*"))
	for _, name := range names {
		if err == nil {
			err = f(name)
		}
	}
	return err
}

func deleteLogFiles(dir string) error { return eachLogFile(dir, os.Remove) }

func deleteOwner(dir string) error { return os.RemoveAll(statefile.LogOwner.In(dir).String()) }

// shortenLog takes the last transactions away, as putting back an older copy does.
func shortenLog(dir string) error {
	return eachLogFile(dir, func(name string) error {
		info, err := os.Stat(name)
		if err != nil {
			return err
		}
		return os.Truncate(name, max(0, info.Size()-300))
	})
}

// survivedFaults leave the only replica with the last rows able to pass them on.
var survivedFaults = []randomStep{
	{"nothing", 2, nil, func(*history, *bubbleHost) {}},
	{"reboot", 4, nil, (*history).reboot},
	{"reboot and wait until the agent tidies its log", 2, nil, func(h *history, host *bubbleHost) {
		h.reboot(host)
		h.pass(10 * time.Second)
	}},
	{"kill mysqld", 1, hasServer, (*history).killMysqld},
	{"kill and start the agent", 1, nil, func(h *history, host *bubbleHost) { h.killAgent(host); h.boot(host) }},
	{"crash and start the agent", 1, nil, func(h *history, host *bubbleHost) { h.crash(host); h.boot(host) }},
	{"restart the agent", 1, nil, (*history).restartAgent},
}

// damagingFaults may take those rows away.
var damagingFaults = []randomStep{
	{"hang the log's disk", 2, nil, (*history).hangLog},
	{"delete the log's files", 1, nil, damaging(deleteLogFiles)},
	{"delete the log's directory twice", 2, nil, func(h *history, host *bubbleHost) {
		damaging(os.RemoveAll)(h, host)
		h.pass(time.Second)
		damaging(os.RemoveAll)(h, host)
	}},
	{"delete the file that names the log's server", 2, hasServer, damaging(deleteOwner)},
	{"shorten the log", 1, nil, damaging(shortenLog)},
	{"discard the relay log", 2, serves, func(h *history, host *bubbleHost) {
		h.pass(time.Second) // the agent must have seen those rows
		host.db.DiscardRelayLog()
	}},
	{"discard the relay log without the agent", 2, serves, func(h *history, host *bubbleHost) {
		h.killAgent(host)
		host.db.DiscardRelayLog()
		h.boot(host)
	}},
}

// strandRows lets as few replicas as possible acknowledge some rows, and takes the primary away. One of those replicas
// then has a fault. The failover that follows must find the rows, or wait for the primary.
func (h *history) strandRows(*bubbleHost) {
	primary, s := h.calm()
	var holders []*bubbleHost
	var cutOff []string
	for _, i := range h.random.Perm(len(h.members)) {
		switch host := h.members[i]; {
		case host == primary:
		case len(holders) < s.K && s.IsAcker(host.env.ID):
			holders = append(holders, host)
		default:
			cutOff = append(cutOff, host.ip)
		}
	}
	h.net.Isolate(cutOff...)
	for _, host := range holders {
		if host.db != nil {
			lag := pick(h, 0, 5*time.Second, 5*time.Second)
			host.db.Set(func(s *nodetest.State) {
				s.ApplyTime = 5 * time.Second
				if !s.Ack { // the agent acknowledges
					s.ReceiveLag = lag
				}
			})
		}
	}
	for range 4 {
		h.burst()
	}
	h.cutPower(primary)
	survives := h.random.IntN(3) == 0
	if survives {
		h.take(h.choose(survivedFaults), holders[0])
	} else {
		h.take(h.choose(damagingFaults), holders[0])
	}
	h.pass(time.Second)
	for _, host := range h.servers() {
		host.db.Set(func(s *nodetest.State) { s.ApplyTime, s.ReceiveLag = 0, 0 })
	}
	h.net.Cut(nil)
	patience := 8 * time.Second
	if survives {
		patience = time.Minute
	}
	for end := h.now() + patience; h.now() < end && h.writableHost() == nil; {
		h.pass(500 * time.Millisecond)
	}
	if successor := h.writableHost(); successor != nil {
		h.checkRows(successor)
	} else if survives {
		_, seen := h.healthy(0)
		h.t.Fatalf("%v: no replica has taken over: %s", h.now(), seen)
	}
}

// overload writes faster than the replicas can apply, so that the agents slow the commits down.
func (h *history) overload(*bubbleHost) {
	primary, _ := h.calm()
	for _, host := range h.servers() {
		host.db.Set(func(s *nodetest.State) { s.ApplyTime = 25 * time.Millisecond })
	}
	h.underLoad(primary, time.Millisecond, func() { h.pass(2 * time.Second) })
}

func (h *history) heal() {
	h.hidden = false
	h.net.Cut(nil)
	for _, host := range h.members {
		h.disks[host].repair()
		if host.db != nil {
			host.db.Set(func(s *nodetest.State) {
				s.Frozen, s.ReceiveLag, s.ApplyTime = false, 0, 0
				delete(s.Fail, "ProbeDisk")
			})
		}
		if host.alive() && isClosed(host.done) {
			h.t.Errorf("%v: the agent on %s has ended by itself: %v", h.now(), host.name, host.err)
			host.kill()
		}
		if !host.alive() {
			h.boot(host)
		}
	}
}

// calm ends all faults, and waits until the cluster has nothing left to do.
func (h *history) calm() (primary *bubbleHost, s raftfsm.State) {
	h.heal()
	for range 10 {
		h.awaitHealth("the cluster is calm")
		_, before := h.coordinator()
		h.pass(2 * time.Second)
		c, s := h.coordinator()
		if c != nil && s.Version == before.Version && s.K > 0 {
			return h.primaryOf(&s), s
		}
	}
	h.t.Fatalf("%v: the state of a healthy cluster keeps changing", h.now())
	return nil, s
}
