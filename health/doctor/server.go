package doctor

import (
	"context"
	"fmt"
	"path/filepath"
	"strconv"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/internal/memory"
	"ha/internal/size"
	"ha/mysqlctl"
)

// queryTimeout limits the total time of all checks that query mysqld. They take 10 s on a server with 100,000 tables.
const queryTimeout = time.Minute

// CheckServer checks the running mysqld, using the account in h.Mysqld. The error describes the checks
// that could not run.
func (h *Host) CheckServer(ctx context.Context, fix bool) ([]api.Finding, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	s, err := mysqlctl.Inspect(ctx, h.Mysqld)
	if err != nil {
		return nil, fmt.Errorf("log in to mysqld as %s: %w", h.Mysqld.Account.User, err)
	}
	defer s.Connections.Close()
	st, err := s.Monitor.InspectStatus(ctx)
	if err != nil {
		return nil, fmt.Errorf("query the state of mysqld: %w", err)
	}
	_, ours := h.mysqld()
	var found []finding
	for _, p := range st.Problems {
		if !ours && mysqlctl.FixedByRestart(p.Code) { // the agent corrects this problem when it restarts mysqld
			continue
		}
		if p.Code == coded.CodeSyncRelay && !st.ReplicaAckWanted {
			continue // a replica that sends no semisynchronous acknowledgements need not sync its relay log
		}
		f := finding{code: p.Code, text: p.Text}
		if ours && mysqlctl.Settable(p.Code) {
			f.fix = func(ctx context.Context) (string, error) { return s.Monitor.FixProblem(ctx, p.Code) }
		}
		found = append(found, f)
	}
	if st.NoClone && ours {
		found = append(found, finding{code: coded.CodeNoClone, text: "the clone plugin is not active: this node can be neither donor nor recipient of a CLONE"})
	}
	found = append(found, h.sharedEncryption()...)
	found = append(found, h.unencryptedCopies(ctx, s.Monitor)...)
	found = append(found, h.idleEvents(ctx, s)...)
	hazards, err := s.Monitor.Hazards(ctx)
	for _, p := range hazards {
		// Administrators need such an account. A running agent reports it as a problem when it writes over TCP.
		watched := h.Agent && p.Code == coded.CodeIgnoresReadOnly
		found = append(found, finding{code: p.Code, text: p.Text, advisory: watched || p.Code == coded.CodeLocalLogin})
	}
	return applyFixes(ctx, h.Config.Name, append(found, h.resourceUse(ctx, s.Monitor)...), fix), err
}

// resourceUse compares mysqld's configured resource use with what the host has.
func (h *Host) resourceUse(ctx context.Context, monitor *mysqlctl.Monitor) []finding {
	v, err := monitor.Globals(ctx, "innodb_buffer_pool_size", "log_error", "general_log", "general_log_file", "slow_query_log", "slow_query_log_file")
	if err != nil {
		return nil // Hazards has already reported the error
	}
	logs := []string{v["log_error"]}
	for _, name := range []string{"general_log", "slow_query_log"} {
		if v[name] == "1" {
			logs = append(logs, v[name+"_file"])
		}
	}
	for i, name := range logs {
		if !filepath.IsAbs(name) {
			logs[i] = filepath.Join(h.Config.MySQL.DataDir, name)
		}
	}
	out := h.longLogs(logs...)
	pool, _ := strconv.ParseInt(v["innodb_buffer_pool_size"], 10, 64)
	if all := memory.Read(h.path("/")).Total; all > 0 && pool > min(all/10*9, all-memory.TemporaryServer) {
		out = append(out, finding{code: coded.CodeBufferPool, text: fmt.Sprintf(
			"innodb_buffer_pool_size is %s, and mysqld may use %s of memory: with a full pool, the kernel may kill it, at the latest during a backup",
			size.Text(pool), size.Text(all))})
	}
	return out
}
