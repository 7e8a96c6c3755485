package mysql

import (
	"context"
	"fmt"
	"strings"

	"ha/mysqlctl/option"

	"ha/mysqlctl/flavor"
)

type serverPart struct{ dialect }

func (serverPart) Product() string { return "MySQL" }

func (serverPart) Service() string { return "mysql" }

func (d serverPart) Has(f flavor.Feature) bool {
	switch f {
	case flavor.SeveralAcks, flavor.SwitchesEncryption, flavor.SuperReadOnly, flavor.KeepsRelayLog, flavor.OwnUUID, flavor.GTIDsInData,
		flavor.EmptyTransactions, flavor.SendsAnySet, flavor.LateGTIDs:
		return true
	case flavor.OwnCertificate, flavor.ReportsPurged:
		return true
	case flavor.ShutdownReleases, flavor.WaitSurvivesKill, flavor.StopsReceiverAtOnce, flavor.AckListenerLingers, flavor.LogsBehindWaiters:
		return true
	case flavor.Clone:
		return d.hasClone()
	case flavor.CloneLoaded:
		return d.clonePlugin
	case flavor.SemiSyncSourceLoaded:
		return d.sourcePlugin
	case flavor.SemiSyncReplicaLoaded:
		return d.replicaPlugin
	case flavor.Persist, flavor.ErrorLogComponents:
		return d.atLeast(8, 0, 0)
	case flavor.BinlogCompression:
		return d.atLeast(8, 0, 20)
	case flavor.SkipsTornRelayEvent:
		return d.atLeast(8, 4, 0)
	}
	return false
}

func (d serverPart) Series() string { return fmt.Sprintf("%d.%d", d.major, d.minor) }

func (d serverPart) Name(v flavor.Variable) string {
	switch v {
	case flavor.ReplicaNetTimeout:
		return d.replica + "_net_timeout"
	case flavor.ReplicaMaxPacket:
		return d.replica + "_max_allowed_packet"
	case flavor.SemiSyncReplicaEnabled:
		return d.semiReplica()
	case flavor.TransactionReadOnly:
		return "transaction_read_only"
	case flavor.BinlogAutoPurge:
		return autoPurge
	case flavor.BinlogCompressionEnabled:
		return compression
	case flavor.BinlogEncryption:
		return "binlog_encryption"
	case flavor.ErrorLogVerbosity:
		return "log_error_verbosity"
	case flavor.ErrorLogSinks:
		return "log_error_services"
	case flavor.CloneDonorCA:
		return "clone_ssl_ca"
	}
	return ""
}

func (serverPart) MinimumQuery() string {
	return "SELECT MIN_VALUE, VARIABLE_VALUE FROM performance_schema.variables_info JOIN performance_schema.global_variables USING " +
		"(VARIABLE_NAME) WHERE VARIABLE_NAME = ?"
}

func (serverPart) HasVariable(ctx context.Context, q flavor.Querier, name string) (bool, error) {
	var n int
	err := q.One(ctx, []any{&n}, "SELECT COUNT(*) FROM performance_schema.global_variables WHERE VARIABLE_NAME = ?", name)
	return n > 0, err
}

func (serverPart) ChangedVariables(ctx context.Context, q flavor.Querier) ([]string, map[string]string, error) {
	changed, err := flavor.Column[string](ctx, q, "SELECT VARIABLE_NAME FROM performance_schema.variables_info WHERE VARIABLE_SOURCE = 'DYNAMIC' ORDER BY 1")
	if err != nil {
		return nil, nil, err
	}
	rows, err := q.Text(ctx, "SELECT VARIABLE_NAME, VARIABLE_VALUE FROM performance_schema.persisted_variables")
	persisted := make(map[string]string, len(rows))
	for _, v := range rows {
		persisted[v[0]] = v[1]
	}
	return changed, persisted, err
}

func (serverPart) VolatileState(ctx context.Context, q flavor.Querier) (v flavor.VolatileState, err error) {
	err = q.One(ctx, []any{&v.XProtocol, &v.Filters, &v.MemoryTables}, `SELECT
 (SELECT COUNT(*) FROM performance_schema.global_status WHERE VARIABLE_NAME = 'Mysqlx_connections_accepted' AND VARIABLE_VALUE <> '0'),
 (SELECT COUNT(*) FROM performance_schema.replication_applier_filters WHERE CONFIGURED_BY LIKE 'CHANGE%' AND FILTER_RULE <> ''),
 (SELECT COUNT(*) FROM information_schema.TABLES WHERE ENGINE = 'MEMORY' AND TABLE_SCHEMA NOT IN `+flavor.SystemSchemas+")")
	return v, err
}

// PluginOptions loads the old semi-sync plugins if the configuration sets any of their options, which mysqld
// would otherwise reject as unknown. RequiredOptions keeps these plugins disabled.
func (d serverPart) PluginOptions(configured option.Set) (args []string) {
	if !d.hasOldPlugins() {
		return nil
	}
	for _, side := range []string{"master", "slave"} {
		for name := range configured {
			if strings.HasPrefix(name, "rpl_semi_sync_"+side+"_") {
				args = append(args, fmt.Sprintf("--plugin-load-add=rpl_semi_sync_%[1]s=semisync_%[1]s.so", side))
				break
			}
		}
	}
	return args
}

func (serverPart) Initializer() flavor.Initializer {
	return flavor.Initializer{Options: []string{
		"--initialize-insecure", "--loose-mysqlx=OFF", "--skip-log-bin",
		"--innodb-fast-shutdown=1", // mysqld cannot start on a data directory that was initialized with the value 2
	}}
}

func (d serverPart) RequiredOptions(s flavor.Startup) []string {
	args := []string{
		"--super-read-only=ON", "--transaction-read-only=OFF",
		"--skip-" + d.replica + "-start",
		"--gtid-mode=ON", "--enforce-gtid-consistency=ON",
	}
	args = append(args, s.Logs...)
	args = append(args,
		"--log-"+d.replica+"-updates=ON",
		"--loose-binlog-format=ROW",
		"--sync-binlog=1", "--innodb-flush-log-at-trx-commit=1",
		"--loose-binlog-expire-logs-auto-purge=OFF", // the agent purges binary logs itself
		"--relay-log-recovery=OFF", "--sync-relay-log=1",
		"--"+d.replica+"-net-timeout=4",
		"--performance-schema=ON",
		"--loose-mysqlx=OFF",
		"--loose-"+d.semiSource()+"=OFF", "--loose-"+d.semiReplica()+"=OFF",
		"--loose-"+d.semiSourceVar("timeout")+"="+ackTimeout,
		"--loose-"+d.semiSourceVar("wait_point")+"=AFTER_SYNC",
		"--loose-"+d.waitNoReplica()+"=ON",
		"--init-file="+s.InitFile,
	)
	for _, plugin := range d.plugins() {
		args = append(args, "--plugin-load-add="+plugin)
	}
	if d.hasOldPlugins() { // disable the old semi-sync plugins, which mysqld loads if INSTALL PLUGIN was used
		args = append(args, "--loose-rpl-semi-sync-master=OFF", "--loose-rpl-semi-sync-slave=OFF")
	}
	args = append(args, s.Listen...)
	if !d.atLeast(8, 0, 0) {
		// MySQL 5.7 keeps replication metadata in files by default, which is not crash-safe. It would also
		// take ha's working directory .ha, inside the data directory, for a schema.
		return append(args, "--master-info-repository=TABLE", "--relay-log-info-repository=TABLE", "--ignore-db-dir=.ha")
	}
	// A former primary that has lost its last transactions must be able to fetch them from another node.
	// They carry its own server_id, so by default it would skip them. 5.7 refuses this option with log_slave_updates.
	args = append(args, "--replicate-same-server-id=ON")
	if s.SkipPersisted {
		args = append(args, "--persisted-globals-load=OFF")
	}
	return args
}

func (serverPart) UnblockHosts() string { return "TRUNCATE performance_schema.host_cache" }
