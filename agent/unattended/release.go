// This file is the primary's part of a handover. A replica's mysqld acknowledges a transaction only as it receives it, so
// the commits that were under way when the agents died would wait for ever.

package unattended

import (
	"context"
	"time"

	"ha/agent/node/mysqld"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/raftfsm"
)

const (
	// releaseTimeout is how long the primary waits for the replicas' handover. Its own agent restarts only afterwards, and
	// should do so within the lease.
	releaseTimeout = 2 * time.Second
	// releaseAfter is how long a commit must have waited.
	releaseAfter = 100 * time.Millisecond
	releasePoll  = 50 * time.Millisecond
)

func ackers(st *mysqlctl.Status) (n int) {
	for _, dump := range st.DumpThreads {
		if dump.SemiSync {
			n++
		}
	}
	return n
}

// release commits a row on a primary whose commits wait, as a coordinator would. Its acknowledgement covers all of them.
// On MariaDB, where no further commit may get through, reading the status repeats the lost acknowledgement.
func release(ctx context.Context, md *mysqld.Server, token raftfsm.Token) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
	defer cancel()
	for wait.Sleep(ctx, releasePoll) {
		st, err := md.Monitor.Status(ctx)
		switch {
		case err != nil:
		case st.Waiting == 0 || st.WaitingFor < releasePoll:
			return "no commit waits on this primary", nil
		case st.WaitingFor >= releaseAfter && ackers(&st) >= st.Source.WaitForCount:
			attempt, cancel := context.WithTimeout(ctx, releaseTimeout/4)
			_ = md.Primary.Barrier(attempt, token.Epoch, token.Index) // the next status shows whether it has helped
			cancel()
		}
	}
	return "", coded.Failed("commits still wait on this primary").WithHint("%s", HangAdvice)
}
