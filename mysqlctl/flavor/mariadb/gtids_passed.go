// This file logs a statement without effect under a GTID that is only in gtid_slave_pos.

package mariadb

import (
	"context"
	"fmt"

	"ha/mysqlctl/flavor"
)

// LogPassed logs a statement without effect under the last GTID of each domain, if that is in gtid_slave_pos only.
// Replicas log that statement too.
func (gtids) LogPassed(ctx context.Context, q flavor.Querier) (statements []string, err error) {
	p, err := queryPosition(ctx, q)
	if err != nil || len(p.channels) == 0 {
		return nil, err
	}
	for _, g := range p.executed().Latest() {
		if !p.logged.Has(g.Parts()) {
			statements = append(statements, asAdmin(
				fmt.Sprintf("SET SESSION gtid_domain_id = %d, server_id = %d", g.Domain, g.ServerID),
				fmt.Sprintf("SET SESSION gtid_seq_no = %d", g.Number),
				"FLUSH QUERY CACHE",
				"SET SESSION gtid_domain_id = DEFAULT, server_id = DEFAULT"))
		}
	}
	return statements, nil
}
