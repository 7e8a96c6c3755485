package unattended

import (
	"context"
	"fmt"
	"time"

	"ha/config"
	"ha/mysqlctl"
)

const describeTimeout = 3 * time.Second

// HangAdvice is what to do about commits that wait while no agent can start.
const HangAdvice = "run `ha agent --hand-over` on a replica's host and then on the primary's, and see \"No agent answers\" in docs/guides/incident.md"

// The primary's agent makes its server read-only until it finds a majority.
const (
	startOrder      = "Start the other hosts' agents first: the agent here stops the writes until a majority runs."
	lastResortOrder = "Start the agent here first, and the others at once: it stops the writes until a majority runs."
)

// localStatus returns the status of this host's server, or nil if it cannot log in to one.
func localStatus(ctx context.Context, cfg *config.Config) *mysqlctl.Status {
	run, err := login(cfg)
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, describeTimeout)
	defer cancel()
	server, err := mysqlctl.Inspect(ctx, run)
	if err != nil {
		return nil
	}
	defer server.Connections.Close()
	st, err := server.Monitor.Status(ctx)
	if err != nil {
		return nil
	}
	return &st
}

func commitsWait(ctx context.Context, cfg *config.Config) bool {
	st := localStatus(ctx, cfg)
	return st != nil && st.Waiting > 0
}

// Describe says what happens to the commits of this host's server, or returns "" if it cannot log in to one.
func Describe(ctx context.Context, cfg *config.Config) string {
	if st := localStatus(ctx, cfg); st != nil {
		return describe(st)
	}
	return ""
}

func describe(st *mysqlctl.Status) string {
	const server = "This host's mysqld "
	switch {
	case st.Replica != nil && st.ReplicaAck:
		return server + "is a replica, and acknowledges the commits of " + st.Replica.SourceHost + "."
	case st.Replica != nil:
		return server + "is a replica, and does not acknowledge the commits of " + st.Replica.SourceHost + ". If they wait, " + HangAdvice + "."
	case st.ReadOnly || st.SuperReadOnly:
		return server + "is read-only, so it accepts no writes until the agents return."
	case !st.Source.Enforced():
		return server + "accepts writes, and its commits wait for no replica: they are lost if this host is. " + lastResortOrder
	case ackers(st) < st.Source.WaitForCount || st.WaitingFor >= time.Second:
		return fmt.Sprintf(server+"is the primary, and its commits WAIT (%d now) for acknowledgements: %s.", st.Waiting, HangAdvice)
	}
	return server + "is the primary, and replicas acknowledge its commits. There is no failover until the agents return. " + startOrder
}
