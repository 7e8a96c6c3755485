// Package status computes a cluster's health, issues and verdict from what its coordinator knows. It decides what `ha
// status` reports, warns of and predicts, how severe each issue is, and which advice goes with it. The status page, the
// metrics and the notifications use the same result. Start at Build in status.go.
//
//	claims                      the health, from evidence
//	issues, problems            issues of the cluster, and problems that agents report
//	advice, error_advice        what the operator should do next
//	progress                    which issues only show that work is in progress
//	verdict, successors, zones  whether clients can write, and what would happen after a failure
//	rebuild*                    the progress and the issues of rebuilds
//
// Each other file adds one subject. This package only describes: mysqlctl and agent/node/observer detect a server's
// problems, raftfsm decides what the cluster does about them, and commands/render.go prints the result. The general
// explanation of each HA- code is in internal/coded/codes.
package status
