package mariadb

import (
	"context"
	"database/sql"
	"fmt"
	"strings"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

func (mariaDB) CopyTool() string { return "mariadb-backup" }

// InitialGTIDs sets gtid_binlog_state last, because the other statement depends on it being empty.
func (mariaDB) InitialGTIDs(set gtid.Set) ([]string, error) {
	if set.State() == nil {
		return nil, fmt.Errorf("%w: %s has none of MariaDB's GTIDs", flavor.ErrUnsupported, set)
	}
	ifEmpty := func(variable string, gtids []gtid.DomainGTID) string {
		return fmt.Sprintf("EXECUTE IMMEDIATE IF(@@global.gtid_binlog_state <> '', 'DO 0', 'SET GLOBAL %s = ''%s''')", variable, gtid.List(gtids))
	}
	return []string{
		ifEmpty("gtid_slave_pos", set.Latest()),
		"FLUSH NO_WRITE_TO_BINLOG ENGINE LOGS",
		ifEmpty("gtid_binlog_state", set.State()),
	}, nil
}

// RollBackOption leaves the XA transactions of clients prepared.
func (mariaDB) RollBackOption(failure string) string {
	if !strings.Contains(failure, "prepared transactions!") {
		return ""
	}
	return "--tc-heuristic-recover=ROLLBACK"
}

// ExecutedAt does not use SHOW BINLOG EVENTS, which would return every event of the file.
func (mariaDB) ExecutedAt(ctx context.Context, q flavor.Querier, file string, offset int64) (gtid.Set, error) {
	var text sql.NullString
	if err := q.One(ctx, []any{&text}, "SELECT BINLOG_GTID_POS(?, ?)", file, offset); err != nil {
		return gtid.Set{}, err
	}
	if !text.Valid {
		return gtid.Set{}, fmt.Errorf("the server has no event at offset %d of %s: the file may have been purged", offset, file)
	}
	position, err := gtid.Parse(text.String)
	if err != nil {
		return gtid.Set{}, err
	}
	now, err := flavor.ReadSet(ctx, q, "SELECT @@global.gtid_binlog_state")
	if err != nil {
		return gtid.Set{}, err
	}
	return rewind(now, position)
}

// rewind returns what the state now was at an earlier position, which has one GTID for each domain. That is
// known only if no server has written since, except for those in the position.
func rewind(now, position gtid.Set) (gtid.Set, error) {
	last := make(map[uint32]gtid.DomainGTID)
	for _, g := range position.Latest() {
		last[g.Domain] = g
	}
	state := position
	for _, g := range now.State() {
		switch then, begun := last[g.Domain]; {
		case !begun || g.ServerID == then.ServerID:
		case g.Number < then.Number:
			state = state.Union(g.Through())
		default:
			return gtid.Set{}, fmt.Errorf("the server with the server_id %d has written transactions since %s", g.ServerID, then)
		}
	}
	return state, nil
}

// RecoverGTIDs copies gtid_slave_pos into an empty binary log. Otherwise those GTIDs would count as executed only
// until the first commit, and no copy would have them.
func (mariaDB) RecoverGTIDs() []string {
	return []string{"EXECUTE IMMEDIATE IF(@@global.gtid_binlog_state = '' AND @@global.gtid_slave_pos <> '', " +
		"CONCAT('SET GLOBAL gtid_binlog_state = ', QUOTE(@@global.gtid_slave_pos)), 'DO 0')"}
}
