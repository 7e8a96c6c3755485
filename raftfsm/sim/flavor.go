package sim

import (
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// Flavor is the kind of server that a cluster runs.
type Flavor string

// The flavors.
const (
	MySQL   Flavor = "mysql"
	MariaDB Flavor = "mariadb"
)

// serverModel is the part of a server's behavior that depends on its flavor.
type serverModel interface {
	// newUUID returns an identity that no server has had.
	newUUID() string
	// nextGTID returns the GTID for the server's next own transaction.
	nextGTID() string
	// logging is called before a transaction is appended to the binary log.
	logging(t *Txn)
	// exited is called when the process has ended, with powerLoss if its host has died.
	exited(powerLoss bool)
	// killQuery is KILL QUERY for the first commit that waits.
	killQuery()
	// releasesAtShutdown reports whether a shutdown returns OK for the commits that wait.
	releasesAtShutdown() bool
	// fillsGaps reports whether any missing GTID can be committed as an empty transaction.
	fillsGaps() bool
	// waitFor tells the server to wait for k acknowledgements, and returns how many it really waits for.
	waitFor(k int) int

	// startingThread is called before the receiver or the applier is started.
	startingThread()
	// resumeAt returns where in its binary log src begins to send. ok is false if src refuses the replica's position.
	resumeAt(src *Mysqld) (next int, ok bool)
	// receive reports whether the receiver stores a transaction.
	receive(t *Txn) bool
	// applierError returns the error that keeps the applier from running, or "".
	applierError() string

	// position returns the GTID sets that the server shows.
	position() (executed, received gtid.Set)
	// describe adds the server's version and other details of its flavor to a report.
	describe(r *raftfsm.Report)
}

// agentSteps are the steps that an agent takes in another way for each flavor.
type agentSteps interface {
	// beforeStart is called before mysqld is started.
	beforeStart()
	// truncate removes the transactions that keep lacks from the binary log of a server that is down (R9).
	truncate(keep gtid.Set) error
	// copied is called when a copy of the donor has replaced the data, which had the identity old.
	copied(donor *Mysqld, old string)
	// unblockReadOnly is called when the agent has asked the server to become read-only.
	unblockReadOnly()
	// stopReceiver calls then at the moment at which a statement that stops the receiver takes effect.
	stopReceiver(t *task, then func())
	// restartReceiver makes a running receiver read the semi-sync flag again.
	restartReceiver()
	// applyRelayLog starts the applier, and keeps the relay log.
	applyRelayLog()
	// repoint makes the server replicate from source, and then calls then. It fails the task if it cannot.
	repoint(t *task, source raftfsm.NodeID, ack bool, then func())
	// fetchFrom is repoint for a sealed candidate, which does not acknowledge.
	fetchFrom(t *task, source raftfsm.NodeID, then func())
}

// flavorModel is everything about one data directory that depends on the flavor.
type flavorModel interface {
	serverModel
	agentSteps
}

// described returns the flavor as the agents describe it to the coordinator.
func (f Flavor) described() raftfsm.Flavor {
	if f == MariaDB {
		return raftfsm.Flavor{Product: "MariaDB", OneAck: true, NoAgentAcks: true, NoCompression: true, EarlyGTIDs: true,
			DropsRelayLog: true, SafeShutdown: true, KillReleases: true, SlowSeal: true}
	}
	return raftfsm.Flavor{}
}

func (f Flavor) model(m *Mysqld) flavorModel {
	if f == MariaDB && m.witness != nil {
		return mariadbWitness{mysql{m}}
	}
	if f == MariaDB {
		return &mariadb{m: m}
	}
	return mysql{m}
}
