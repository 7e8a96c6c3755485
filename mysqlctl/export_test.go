package mysqlctl

import (
	"context"
	"database/sql"
	"regexp"
	"strings"

	"ha/mysqlctl/conn"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

// ReservedSessions is how many sessions the agent keeps open. It may have more for a while.
const ReservedSessions = conn.ReadySessions + maxBarriers + 1

// SetVariables are the names of all session variables that our sessions set.
func SetVariables() []string {
	var names []string
	for _, m := range regexp.MustCompile(`SESSION (\w+) = `).FindAllStringSubmatch(flavor.SessionSetup(true), -1) {
		names = append(names, m[1])
	}
	return names
}

// SetGlobal sets a global variable as an agent may.
func (s *Server) SetGlobal(ctx context.Context, assignment string) error {
	return s.Connections.exec(ctx, "SET GLOBAL "+assignment)
}

// ArrivalColumns returns the columns of the status query that show when the source last sent anything.
func (s *Server) ArrivalColumns() string {
	var columns string
	_, _ = s.Connections.info.Flavor.Status(context.Background(), func(_ context.Context, _ func(*sql.Rows) error, query string, _ ...any) error {
		_, columns, _ = strings.Cut(query, " AS queueing, ")
		columns, _, _ = strings.Cut(columns, "\n")
		return nil
	})
	return columns
}

// EnsureAccount makes an ordinary account 'user'@'%', like that of the sandbox's
// application. The grants ("ALL ON app.*") are given when it is made, not checked
// later; the agent's own account has to have them (Account.Extra).
func (s *Accounts) EnsureAccount(ctx context.Context, user, password string, grants ...string) error {
	made, err := s.ensureUser(ctx, user, password, false)
	if err != nil || !made {
		return err
	}
	return s.grant(ctx, user, grants)
}

// Checks returns the problems that Status reports.
func (s *Monitor) Checks(ctx context.Context) ([]Problem, error) {
	st, err := s.Status(ctx)
	return st.Problems, err
}

// ScanRelayLog reads the relay log as Status does while the receiver is stopped.
func (s *Server) ScanRelayLog() error {
	_, err := s.relay.completeReceived(gtid.Set{}, gtid.Set{})
	return err
}

const HandshakeTimeout = handshakeTimeout

// BeginRemoval does what RemoveNoOps does before it changes the logs. It returns them, and the statement that is next.
func (s *Server) BeginRemoval(ctx context.Context, own gtid.Set) (files []string, restart string, err error) {
	plan, err := s.Files.planRewrite(ctx, func(g gtid.DomainGTID) bool { return own.Has(g.Parts()) })
	return plan.Files, s.Connections.flavor().(flavor.Privileged).RestartLog(plan.Kept), err
}
