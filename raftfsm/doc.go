// Package raftfsm holds the replicated state of a cluster and the pure decisions made on it: which member is
// the primary, which members may acknowledge its commits, and what happens next. It uses no clock, I/O,
// goroutine, randomness or Raft library. Time enters as ages in a View, and evidence as Answers to Orders.
//
// Every choice for the cluster is made here: whether, when and on which node. Package agent/coordinator runs the
// decisions, agent/node executes the orders, and health/status describes the result. Raft itself is in
// raftnode.
//
// There are two entry points. Machine.Apply changes the State by one committed Command. Decide reads a State
// and a View, and returns the commands to commit and the orders to send. The rule is "record, then act": an
// order is sent only under the index of a command that is already committed.
//
// Decide is built in layers, each of which uses only those before it: facts answers questions about the state and the
// reports, judge decides whether a member's data can be trusted, and planner collects the Decision. Start at state.go
// and decide.go.
//
//	state, command, machine  the replicated state and its changes
//	report, order, view      what agents report, and what they are ordered to do
//	observations*, facts*    what the coordinator derives from reports: liveness, lag and errant transactions
//	fitness*                 whether a member's data are fit to acknowledge, be promoted, be copied or be archived
//	overload                 how much more time slow hosts get
//	absence                  whether the cluster can do without a member now
//	failover*, promotion     detecting a failed primary, sealing, ranking candidates and opening the new primary,
//	                         or else starting the failed one again
//	switchover*              planned changes of primary
//	ackset*                  which replicas acknowledge, which are spares, and how many a commit waits for
//	replication*, witness    what each replica and witness replicates from
//	rebuild*                 when a member is rebuilt, how, and from which donor
//	membership*, zones       removing members, choosing Raft's voters, and zones
//	accounts, maintenance    replication accounts, and nodes under maintenance
//	external                 replication from an external source before a cutover
//	policy, events           the settings of `ha config set`, and the history of `ha events`
//	level, legacy_*          compatibility with older releases
//
// Comments refer to the rules R1 to R13 and the promises S1 to S8 of docs/design/safety.md. A is the ack set, and k
// is the number of acknowledgements that a commit waits for.
package raftfsm
