package unattended

import (
	"context"
	"fmt"
	"time"

	"ha/internal/config"
	"ha/mysqlctl"
)

const describeTimeout = 3 * time.Second

// HangAdvice is what to do about commits that wait while no agent can start.
const HangAdvice = "run `ha agent --hand-over` on a replica's host, and see \"No agent answers\" in docs/guides/incident.md"

// Describe says what happens to the commits of this host's server, or returns "" if it cannot log in to one.
func Describe(ctx context.Context, cfg *config.Config) string {
	run, err := login(cfg)
	if err != nil {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, describeTimeout)
	defer cancel()
	server, err := mysqlctl.Inspect(ctx, run)
	if err != nil {
		return ""
	}
	defer server.Connections.Close()
	st, err := server.Monitor.Status(ctx)
	if err != nil {
		return ""
	}
	return describe(&st)
}

func describe(st *mysqlctl.Status) string {
	acking := 0
	for _, dump := range st.DumpThreads {
		if dump.SemiSync {
			acking++
		}
	}
	const server = "This host's mysqld "
	switch {
	case st.Replica != nil && st.ReplicaAck:
		return server + "is a replica, and acknowledges the commits of " + st.Replica.SourceHost + "."
	case st.Replica != nil:
		return server + "is a replica, and does not acknowledge the commits of " + st.Replica.SourceHost + ". If they wait, " + HangAdvice + "."
	case st.ReadOnly || st.SuperReadOnly:
		return server + "is read-only, so it accepts no writes until the agents return."
	case !st.Source.Enforced():
		return server + "accepts writes, and its commits wait for no replica: they are lost if this host is."
	case acking < st.Source.WaitForCount || st.WaitingFor >= time.Second:
		return fmt.Sprintf(server+"is the primary, and its commits WAIT (%d now), because too few replicas acknowledge them: %s.", st.Waiting, HangAdvice)
	}
	return server + "is the primary, and replicas acknowledge its commits. There is no failover until the agents return."
}
