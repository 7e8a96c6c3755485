// This file plays one story on fake servers and on real ones, so that the fake cannot drift from what it stands for.

package agent

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"ha/agent/acks/agentlog"
	"ha/agent/node/mysqld"
	"ha/agent/node/nodetest"
	"ha/agent/node/observer"
	"ha/internal/polltest"
	"ha/internal/wire"
	"ha/internal/wire/wiretest"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/mysqltest"
	"ha/raftfsm"
)

const fakePort = 3306

// subject is a running server, fake or real, that has no replication channel.
type subject struct {
	*mysqld.Server
	source mysqlctl.Source
	insert func(ctx context.Context, value string) error
}

// contract has two servers, and a place for the log of a witness.
type contract struct {
	*testing.T
	ctx     context.Context
	a, b    subject
	witness agentlog.Config
	flavor  raftfsm.Flavor
}

//ha:run none=test
func TestContractOfFake(t *testing.T) {
	for _, mariaDB := range []bool{false, true} {
		t.Run(fmt.Sprint("MariaDB=", mariaDB), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				network := wiretest.New()
				group := nodetest.NewGroup(t, network)
				group.MariaDB = mariaDB
				defer group.Close()
				c := &contract{T: t, ctx: mysqltest.Ctx(t, 5*time.Minute)}
				c.a, c.b = c.fake(group, "10.0.0.1"), c.fake(group, "10.0.0.2")
				c.must(c.a.Primary.OpenWrites(c.ctx))
				c.must(c.a.Accounts.EnsureReplicationAccount(c.ctx, mysqltest.ReplUser, mysqltest.ReplPassword))
				c.witness = c.logConfig("10.0.0.3", fakePort, network.Process("10.0.0.3"))
				c.play()
			})
		})
	}
}

func (c *contract) fake(group *nodetest.Group, host string) subject {
	s := group.Server(filepath.Join(c.TempDir(), "data"), host)
	c.must(s.Initialize(c.ctx))
	c.must(s.Start(c.ctx))
	insert := func(ctx context.Context, value string) error {
		_, err := s.Insert(ctx, "row "+value)
		return err
	}
	return subject{nodetest.Parts(s), mysqlctl.Source{Host: host, Port: fakePort, User: mysqltest.ReplUser, Password: mysqltest.ReplPassword}, insert}
}

//ha:run mysql=test mariadb=ci mysql-8.0=long mysql-9=long mariadb-11.8=long
func TestContractOfRealServer(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	mysqltest.Primary(t, 0, nodes[0])
	c := &contract{T: t, ctx: mysqltest.Ctx(t, 5*time.Minute)}
	c.a = subject{mysqld.Of(nodes[0].Server), nodes[0].Source(), nodes[0].Insert}
	c.b = subject{mysqld.Of(nodes[1].Server), nodes[1].Source(), nodes[1].Insert}
	free := mysqltest.Config(t, t.TempDir())
	c.witness = c.logConfig(free.Host, free.Port, nil)
	if mysqltest.OnMariaDB(t) { // it has no certificate by default
		c.witness.TLS = func(context.Context, string, int) (*tls.Config, error) { return nil, nil }
	}
	c.play()
}

func (c *contract) logConfig(host string, port int, network wire.Network) agentlog.Config {
	return agentlog.Config{Dir: c.TempDir(), Marks: []string{c.TempDir()}, Host: host, Port: port, Network: network,
		Log:      slog.New(slog.DiscardHandler),
		ServerID: func() uint32 { return 99 },
		Held:     func() gtid.Set { return gtid.Set{} },
		Password: func(string) (string, bool) { return mysqltest.ReplPassword, true },
		TLS: func(context.Context, string, int) (*tls.Config, error) {
			return &tls.Config{InsecureSkipVerify: true}, nil
		},
	}
}

func (c *contract) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c *contract) expect(holds bool, rule string) {
	c.Helper()
	if !holds {
		c.Fatal("not true: ", rule)
	}
}

func (c *contract) status(s subject) mysqlctl.Status {
	c.Helper()
	st, err := s.Monitor.Status(c.ctx)
	c.must(err)
	return st
}

// waitingCommit begins a commit on a, and returns when it has waited for a while.
func (c *contract) waitingCommit(value string) <-chan error {
	c.Helper()
	answer := make(chan error, 1)
	go func() { answer <- c.a.insert(c.ctx, value) }()
	polltest.Eventually(c.T, time.Minute, "the commit waits", func() bool { return c.status(c.a).WaitingFor > 500*time.Millisecond })
	c.expect(len(answer) == 0, "a commit without an acknowledgement gets no answer")
	return answer
}

func (c *contract) play() {
	var err error
	c.flavor, err = observer.FlavorOf(c.status(c.a).Version)
	c.must(err)
	c.expect(c.status(c.b).SuperReadOnly, "a server starts read-only")
	c.expect(c.b.insert(c.ctx, "refused") != nil, "a read-only server refuses rows")
	c.expect((c.a.Primary.ConfigureSource(c.ctx, 2) != nil) == c.flavor.OneAck, "only MySQL can wait for two acknowledgements")

	c.replicaAcknowledges()
	c.relayLogOutlivesTheServer()
	kept := c.witnessAcknowledges()
	c.tailIsTruncated(kept)
	c.divergedReplicaIsRefused()
	c.shutdownWithWaitingCommit()
}

func (c *contract) replicaAcknowledges() {
	c.must(c.b.Replica.Follow(c.ctx, c.a.source, false))
	c.must(c.a.Primary.ConfigureSource(c.ctx, 1))
	before := c.status(c.a).Executed
	answer := c.waitingCommit("first")
	c.expect(!c.status(c.a).Executed.Equal(before) == c.flavor.EarlyGTIDs, "only MariaDB shows a waiting commit as executed")

	brief, cancel := context.WithTimeout(c.ctx, 300*time.Millisecond)
	defer cancel()
	c.expect(errors.Is(c.a.Primary.Fence(brief), mysqlctl.ErrNotFenced), "a server cannot be fenced while a commit waits")

	c.must(c.b.Replica.SetReplicaAck(c.ctx, true))
	polltest.Eventually(c.T, time.Minute, "the acker is listed", func() bool {
		st := c.status(c.a)
		acking, _ := observer.AttachedReplicas(&st)
		return len(acking) == 1 && acking[0] == c.status(c.b).ServerUUID
	})
	c.must(c.a.Primary.OpenWrites(c.ctx))
	c.must(c.a.insert(c.ctx, "second"))
	c.must(<-answer)
}

func (c *contract) relayLogOutlivesTheServer() {
	c.must(c.b.Replica.StopApplier(c.ctx))
	c.must(c.a.insert(c.ctx, "unapplied"))
	acknowledged := c.status(c.a).Executed
	c.must(c.b.Kill(c.ctx))
	c.must(c.b.Start(c.ctx))
	st := c.status(c.b)
	c.expect(st.Replica != nil && st.Replica.IOState == "No" && st.SuperReadOnly, "a server starts without replicating")
	pos, err := c.b.Replica.SealReplica(c.ctx)
	c.must(err)
	c.expect(pos.All().Contains(acknowledged) && !pos.Executed.Contains(acknowledged), "the position includes the relay log")
	executed, err := c.b.Replica.Drain(c.ctx)
	c.must(err)
	c.expect(executed.Contains(acknowledged), "a sealed server applies its relay log")
}

// witnessAcknowledges returns what b has executed at the end.
func (c *contract) witnessAcknowledges() gtid.Set {
	log, err := agentlog.Open(c.witness)
	c.must(err)
	running, stop := context.WithCancel(c.ctx)
	ended := make(chan error, 1)
	go func() { ended <- log.Run(running) }()
	defer func() { stop(); c.must(<-ended) }()

	from := raftfsm.Source{Host: c.a.source.Host, Port: c.a.source.Port, User: c.a.source.User, Password: c.a.source.Password}
	polltest.Succeeds(c.T, time.Minute, "the witness connects", func() error { return log.Follow(c.ctx, from, true) })
	c.must(c.a.insert(c.ctx, "witnessed"))
	c.must(log.Seal())
	has, _ := log.Position()
	c.expect(has.Equal(c.status(c.a).Executed), "the log has the primary's transactions")

	toLog := c.a.source
	toLog.Host, toLog.Port = c.witness.Host, c.witness.Port
	c.must(c.b.Replica.Follow(c.ctx, toLog, false))
	executed, err := c.b.Replica.WaitExecuted(c.ctx, has)
	c.must(err)
	_, err = c.b.Replica.SealReplica(c.ctx)
	c.must(err)
	return executed
}

func (c *contract) tailIsTruncated(kept gtid.Set) {
	answer, oldUUID := c.waitingCommit("tail"), c.status(c.a).ServerUUID
	c.must(c.a.Kill(c.ctx))
	c.expect(<-answer != nil, "a kill does not confirm a waiting commit")
	offline, err := c.a.Files.OfflinePosition()
	c.must(err)
	c.expect(offline.Beyond(kept).Count() == 1, "crash recovery would commit the tail")

	cut, err := c.a.TruncateBinlog(c.ctx, kept)
	c.must(err)
	c.expect(cut.Transactions == 1, "one transaction is truncated")
	c.must(c.a.Start(c.ctx))
	st := c.status(c.a)
	c.expect(kept.Contains(st.Executed) && st.ServerUUID != oldUUID, "the tail is gone, and the server has a new identity")
	c.expect(c.flavor.EarlyGTIDs || st.Executed.Equal(kept), "only MariaDB may take acknowledged rows back")

	c.must(c.b.Replica.ResetReplica(c.ctx))
	c.must(c.a.Replica.Follow(c.ctx, c.b.source, false))
	_, err = c.a.Replica.WaitExecuted(c.ctx, kept)
	c.must(err)
}

// MariaDB refuses a replica whose last transaction it lacks. MySQL sees only its own transactions.
func (c *contract) divergedReplicaIsRefused() {
	_, err := c.a.Replica.SealReplica(c.ctx)
	c.must(err)
	c.must(c.a.Replica.ResetReplica(c.ctx))
	c.must(c.a.Primary.OpenWrites(c.ctx))
	c.must(c.a.insert(c.ctx, "errant"))
	err = c.a.Replica.Follow(c.ctx, c.b.source, false)
	if !c.flavor.EarlyGTIDs {
		c.must(err)
		return
	}
	polltest.Eventually(c.T, time.Minute, "the source refuses", func() bool {
		r := c.status(c.a).Replica
		return r.IOState == "No" && r.IOError.SourceRefused() && r.IOError.SourceBehind()
	})
}

func (c *contract) shutdownWithWaitingCommit() {
	_, err := c.a.Replica.SealReplica(c.ctx)
	c.must(err)
	c.must(c.a.Primary.ConfigureSource(c.ctx, 1))
	c.must(c.a.Primary.OpenWrites(c.ctx))
	answer := c.waitingCommit("last")
	c.must(c.a.Terminate(c.ctx))
	confirmed := <-answer == nil
	c.expect(!confirmed || !c.flavor.SafeShutdown, "MariaDB's shutdown confirms no waiting commit")
	c.expect(!confirmed || c.a.Process.ReleasedUnacked(), "a commit that a shutdown confirms is reported")
}
