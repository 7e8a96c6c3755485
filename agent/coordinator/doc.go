// Package coordinator runs the cluster while its node is the Raft leader. It receives reports, grants leases, commits
// the decisions of raftfsm.Decide, and sends their orders. Start at coordinator.go.
//
// It also handles operators' requests and admits joining nodes, with a file for each: request.go (switchover and
// failover), rebuild.go, remove.go, maintenance.go, policy.go, cutover.go and join.go. These files word the plan of a
// dry run and the hint of a refusal. record.go commits a request, and retries it while the refusal is temporary.
//
// The rules themselves are in raftfsm: when to fail over, which node to choose, and whether an operation is safe.
// Orders are executed in agent/node.
package coordinator
