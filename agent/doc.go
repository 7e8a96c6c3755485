// Package agent is the daemon that runs next to each mysqld. This package only wires the parts together: it creates the
// agent's directories, opens its port, starts and stops the parts in order, and reports readiness to systemd. Start at
// agent.go. serve.go continues the startup after the node has joined, and components.go lists the features.
//
// Decisions for the cluster are made in package raftfsm. The packages below this one carry them out:
//
//	node         executes orders on the local mysqld; supervises, fences, polls and rebuilds it
//	coordinator  the Raft leader's loop, and operators' requests
//	cluster      the connection to Raft, gossip and the coordinator
//	component    the interfaces between the agent and its features
//
// The others are features:
//
//	acks         acknowledging commits in place of mysqld; the witness
//	binlogs      running the binary log archive, and purging binary logs
//	certs        TLS for replication
//	container    running as a container's main process
//	cutover      moving writes from an external source to the cluster
//	endpoint     virtual IPs, address commands and hooks
//	integrity    detecting changes that bypass the binary log
//	localdb      the setup of the local mysqld
//	membership   bootstrapping, joining, and recovering a lost quorum
//	monitor      health checks, metrics and the status page
//	notify       notifications
//	restart      planned stops and restarts of mysqld
//	routers      the agent's side of `ha router`
//	secrets      rotating the cluster's secret
//	transfer     serving backups and copies
package agent
