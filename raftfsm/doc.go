// Package raftfsm holds the replicated state of a cluster and the pure decisions made on it: which member is
// the primary, which members may acknowledge its commits, and what happens next. It uses no clock, I/O,
// goroutine, randomness or Raft library. Time enters as ages in a View, and evidence as Answers to Orders.
//
// There are two entry points. Machine.Apply changes the State by one committed Command. Decide reads a State
// and a View, and returns the commands to commit and the orders to send. The rule is "record, then act": an
// order is sent only under the index of a command that is already committed.
//
// Decide is built in layers, each of which uses only those before it: facts answers questions about the state
// and the reports, judge decides whether a member's data can be trusted, and planner collects the Decision.
// Each kind of decision has files that are named after it:
// failover, switchover, ackset, replication, rebuild, accounts and membership, each with its own planner,
// and promotion and external, which combine those planners.
//
// Comments refer to the rules R1 to R11 and the promises S1 to S8 of docs/design/safety.md. A is the ack set, and k
// is the number of acknowledgements that a commit waits for.
package raftfsm
