// This file warns of risky tables, accounts and plugins, and finds unreadable tablespaces and imports with
// sql_log_bin=0.

package mysqlctl

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl/flavor"
)

const (
	// certificateLeft is how long before mysqld's certificate expires ha starts to warn about it.
	certificateLeft = 30 * 24 * time.Hour
	// fewConnections is the lowest max_connections that causes no warning. It allows for the agent's own
	// sessions, data comparisons, clones, and five replicas that reconnect.
	fewConnections = 40
)

// hazards lists the checks that find risky tables, accounts or plugins, each with the code it is reported under.
var hazards = []struct {
	code string
	kind flavor.Hazard
}{
	{coded.CodeNoKey, flavor.TablesWithoutKey},
	{coded.CodeEngine, flavor.NonTransactionalTables},
	{coded.CodeMemory, flavor.MemoryTables},
	{coded.CodeDefiner, flavor.MissingDefiners},
	{coded.CodeOtherManager, flavor.OtherManager},
	{coded.CodePlainLogin, flavor.LoginsWithoutTLS},
	{coded.CodeOldLogin, flavor.DeprecatedLogins},
	{coded.CodeOldSemisync, flavor.DeprecatedSemiSync},
	{coded.CodeDomains, flavor.SeveralDomains},
	{coded.CodeIgnoresReadOnly, flavor.IgnoresReadOnly},
	{coded.CodeVersionedByID, flavor.UnloggedTables},
	{coded.CodeEngineBinlog, flavor.BinlogInEngine},
	{coded.CodeUnloggedSequence, flavor.UnloggedSequences},
	{coded.CodeNotUpgraded, flavor.NotUpgraded},
}

// Hazards returns problems in tables, accounts and plugins that break no guarantee yet but may later.
// If some checks fail, it returns their errors along with the other findings.
func (s *Monitor) Hazards(ctx context.Context) ([]Problem, error) {
	fl, err := s.conn.runningFlavor()
	if err != nil {
		return nil, err
	}
	found, err := s.findHazards(ctx, fl, func(string) bool { return true })
	errs := []error{err}
	for _, find := range []func(context.Context, flavor.Flavor) ([]Problem, error){
		s.missingPrivileges, s.sharedID, s.certificate, s.connectionHazards, s.localLogins, s.compressionHazards,
	} {
		more, err := find(ctx, fl)
		found, errs = append(found, more...), append(errs, err)
	}
	return found, errors.Join(errs...)
}

// HazardsWithCode is like Hazards, but runs only the checks of tables, accounts and plugins that have one of the codes.
func (s *Monitor) HazardsWithCode(ctx context.Context, codes ...string) ([]Problem, error) {
	fl, err := s.conn.runningFlavor()
	if err != nil {
		return nil, err
	}
	return s.findHazards(ctx, fl, func(code string) bool { return slices.Contains(codes, code) })
}

func (s *Monitor) findHazards(ctx context.Context, fl flavor.Flavor, wanted func(code string) bool) (found []Problem, _ error) {
	var errs []error
	for _, h := range hazards {
		if !wanted(h.code) {
			continue
		}
		names, explanation, err := fl.FindHazard(ctx, s.conn.read, h.kind)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", h.code, err))
		}
		if len(names) > 0 {
			found = append(found, Problem{h.code, listed(names) + ": " + explanation})
		}
	}
	return found, errors.Join(errs...)
}

// listed joins up to flavor.MaxNames names with commas, and appends "and others" if there are more.
func listed(names []string) string {
	if len(names) > flavor.MaxNames {
		return strings.Join(names[:flavor.MaxNames], ", ") + " and others"
	}
	return strings.Join(names, ", ")
}

// globalGrant matches the global privileges in a GRANT statement for an account, as opposed to a role.
var globalGrant = regexp.MustCompile(`^GRANT (.+) ON \*\.\* TO \S+@`)

// missingPrivileges returns a problem if the agent's account lacks privileges that Start grants it.
func (s *Monitor) missingPrivileges(ctx context.Context, fl flavor.Flavor) ([]Problem, error) {
	const agents = "ha_agent"
	ctx, cancel := context.WithTimeout(ctx, flavor.DiagnosticTimeout)
	defer cancel()
	have, err := flavor.Column[string](ctx,
		s.conn.read, "SELECT PRIVILEGE_TYPE FROM information_schema.USER_PRIVILEGES WHERE GRANTEE = ?", "'"+agents+"'@'localhost'")
	if err != nil || len(have) == 0 { // no agent has run on this server
		return nil, err
	}
	var lacks []string
	for _, statement := range accountStatements(fl, Account{User: agents}) {
		if m := globalGrant.FindStringSubmatch(statement); m != nil {
			for name := range strings.SplitSeq(m[1], ", ") {
				if !slices.Contains(have, name) {
					lacks = append(lacks, name)
				}
			}
		}
	}
	if len(lacks) == 0 {
		return nil, nil
	}
	return []Problem{{coded.CodePrivileges,
		"the agent's account " + agents + "@localhost lacks " + listed(lacks) + ": operations that need them fail, including failover"}}, nil
}

// sharedID returns a problem if this server has the same server_id as its source or one of its replicas,
// or if two of its replicas have the same server_id.
func (s *Monitor) sharedID(ctx context.Context, fl flavor.Flavor) ([]Problem, error) {
	ctx, cancel := context.WithTimeout(ctx, flavor.DiagnosticTimeout)
	defer cancel()
	for again := false; ; again = true {
		switch ids, err := fl.ServerIDs(ctx, s.conn.read); {
		case ids.SharedWith != "":
			return []Problem{{coded.CodeServerID, fmt.Sprintf("%s has the same server_id, %s", ids.SharedWith, ids.Own)}}, nil
		case ids.Unlisted == "":
			return nil, err
		case again:
			return []Problem{{coded.CodeServerID, "the replica " + ids.Unlisted + " has the same server_id as another replica of this server"}}, nil
		}
		if !wait.Sleep(ctx, time.Second) { // the replica may be connecting or disconnecting
			return nil, ctx.Err()
		}
	}
}

// certificate reports a server certificate that expires soon.
func (s *Monitor) certificate(ctx context.Context, fl flavor.Flavor) ([]Problem, error) {
	end, err := fl.CertificateExpiry(ctx, s.conn.read)
	if err != nil || end.IsZero() || time.Until(end) > certificateLeft {
		return nil, err
	}
	return []Problem{{coded.CodeCertificate,
		"mysqld's certificate expires on " + end.Format(time.DateOnly) +
			": after that date, replicas and clients that verify the certificate cannot connect"}}, nil
}

// connectionHazards reports a max_connections that may be too low for the replicas.
func (s *Monitor) connectionHazards(ctx context.Context, _ flavor.Flavor) ([]Problem, error) {
	values, err := s.Globals(ctx, "max_connections")
	if n, _ := strconv.Atoi(values["max_connections"]); err != nil || n >= fewConnections {
		return nil, err
	}
	return []Problem{{coded.CodeConnections,
		fmt.Sprintf("max_connections is %s: the agent and five replicas may need %d connections, in addition to those of the applications",
			values["max_connections"], fewConnections)}}, nil
}

// localLogins reports the connected clients whose accounts are bound to this host, apart from those of administrators.
func (s *Monitor) localLogins(ctx context.Context, _ flavor.Flavor) ([]Problem, error) {
	users, err := flavor.Column[string](ctx, s.conn.read, `SELECT User FROM mysql.user
 WHERE CAST(User AS BINARY) IN (SELECT CAST(USER AS BINARY) FROM information_schema.PROCESSLIST WHERE DB IS NOT NULL) AND User NOT IN ('root', ?)
 GROUP BY User HAVING MIN(Host IN ('localhost', '127.0.0.1', '::1')) ORDER BY User`, s.cfg.Account.User)
	if len(users) == 0 {
		return nil, err
	}
	return []Problem{{coded.CodeLocalLogin,
		listed(users) + ": connected with an account that is bound to this host, and cannot write once another is the primary"}}, err
}

// Globals reads the named global variables, which must exist in every supported MySQL version.
func (s *Monitor) Globals(ctx context.Context, names ...string) (map[string]string, error) {
	ctx, cancel := context.WithTimeout(ctx, flavor.DiagnosticTimeout)
	defer cancel()
	query := "SELECT 'global' AS kind"
	for _, name := range names {
		query += ", @@global." + name + " AS " + name
	}
	sets, err := flavor.Querier(s.conn.read).Sets(ctx, query)
	if err != nil || len(sets["global"]) != 1 {
		return nil, err
	}
	return sets["global"][0], nil
}

// UnreadableTablespaces lists the first few tablespaces whose file is missing or cannot be decrypted, or
// returns "". mysqld starts without them, and CLONE omits them without an error. A tablespace that is being
// created or dropped may be listed too. The query takes seconds on a server with very many tables.
func (s *Monitor) UnreadableTablespaces(ctx context.Context) (string, error) {
	fl, err := s.conn.runningFlavor()
	if err != nil {
		return "", err
	}
	names, err := fl.UnreadableTablespaces(ctx, s.conn.read)
	return listed(names), err
}

// UnloggedSessions describes the client sessions that have sql_log_bin=0. It reads the variables of every
// session, which is slow, so call it only when an import that bypasses the binary log is suspected.
func (s *Monitor) UnloggedSessions(ctx context.Context) ([]string, error) {
	return s.conn.flavor().UnloggedSessions(ctx, s.conn.read, s.cfg.Account.User)
}

// DumpLoads returns a counter that grows whenever a client imports a mysqldump file with sql_log_bin=0.
func (s *Monitor) DumpLoads(ctx context.Context) (int64, error) {
	return s.conn.flavor().DumpLoads(ctx, s.conn.read)
}
