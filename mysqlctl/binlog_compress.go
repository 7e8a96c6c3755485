package mysqlctl

import (
	"context"
	"fmt"
)

// maxPacket is the default and the largest value of replica_max_allowed_packet.
const maxPacket = 1 << 30

// CompressLog sets binlog_transaction_compression, unless an option file or an operator has set it.
// Sessions that are open keep their value. It does nothing before MySQL 8.0.20.
//
// Compression stays off where replica_max_allowed_packet was lowered: a compressed transaction is
// a single event, and a replica cannot receive an event that is larger than that limit.
func (s *Server) CompressLog(ctx context.Context, on bool) error {
	d, err := s.dialect()
	if err != nil || !d.atLeast(8, 0, 20) {
		return err
	}
	const name = "binlog_transaction_compression"
	var setBy string
	var is bool
	var packet int64
	err = s.readOne(ctx, []any{&setBy, &is, &packet}, "SELECT IF(i.VARIABLE_SOURCE = 'COMPILED' AND i.SET_USER IS NULL, ?, COALESCE(i.SET_USER, '')), g.VARIABLE_VALUE = 'ON', @@global."+d.replica+"_max_allowed_packet"+
		" FROM performance_schema.variables_info i JOIN performance_schema.global_variables g USING (VARIABLE_NAME) WHERE VARIABLE_NAME = ?", s.cfg.Account.User, name)
	on = on && packet >= maxPacket
	if err == nil && (setBy != s.cfg.Account.User || is == on) {
		return nil
	}
	if err == nil {
		err = s.exec(ctx, fmt.Sprintf("SET GLOBAL %s = %t", name, on))
	}
	if err != nil {
		return fmt.Errorf("compress the binary log: %w", err)
	}
	return nil
}

// compressionHazards reports who may be unable to read a compressed binary log: programs other than
// the cluster's members, and replicas with a lowered packet limit.
func (s *Server) compressionHazards(ctx context.Context, d dialect) ([]Problem, error) {
	if !d.atLeast(8, 0, 20) {
		return nil, nil
	}
	limit := d.replica + "_max_allowed_packet"
	values, err := s.Globals(ctx, "binlog_transaction_compression", limit)
	if err != nil || values["binlog_transaction_compression"] != "1" {
		return nil, err
	}
	var found []Problem
	if number(values[limit]) < maxPacket {
		found = append(found, Problem{"HA-COMPRESSED", fmt.Sprintf("the binary log is compressed and %s is %s: a larger transaction stops replication", limit, values[limit])})
	}
	readers, err := s.names(ctx, `SELECT DISTINCT CONCAT(PROCESSLIST_USER, '@', PROCESSLIST_HOST) FROM performance_schema.threads
 WHERE PROCESSLIST_COMMAND LIKE 'Binlog Dump%' AND INSTR(PROCESSLIST_USER, '`+ReplicationUserPrefix+`') <> 1`)
	if len(readers) > 0 {
		found = append(found, Problem{"HA-COMPRESSED", "the binary log is compressed, and is read from outside the cluster by " + listed(readers) +
			": some readers skip compressed transactions without an error"})
	}
	return found, err
}
