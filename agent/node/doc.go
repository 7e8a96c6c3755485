// Package node manages one agent's mysqld. It executes the coordinator's orders: seal, promote, replicate from a
// source, acknowledge, and so on. Start at executor.go, which admits one order at a time, and then read orders.go and
// seal.go. raftfsm decides which order is sent and when; the operations on the server that make up an order are in
// mysqlctl.
//
// What an agent does without an order is in the packages below this one, which node.go wires together. Each owns its
// locks and imports only those listed before it:
//
//	mysqld      declares the parts of the server that a node uses
//	lease       stores the lease and the token of the last order
//	supervisor  starts, restarts, stops and kills mysqld
//	fence       stops writes when the lease ends
//	observer    polls mysqld and sends reports
//	rebuild     replaces the data with a copy
//
// A node acts on orders and grants only, never on the agent's copy of the replicated state. Two small files hold what
// must survive a restart of the agent: the token of the last order, and the deadline of the lease.
package node
