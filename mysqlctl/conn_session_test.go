package mysqlctl_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
)

// harmless are the session variables that our sessions leave as they are.
var harmless = strings.Fields(`
	auto_increment_increment auto_increment_offset insert_id last_insert_id identity
	binlog_direct_non_transactional_updates binlog_row_image binlog_row_value_options binlog_rows_query_log_events
	binlog_transaction_compression binlog_transaction_compression_level_zstd
	block_encryption_mode bulk_insert_buffer_size character_set_connection character_set_database character_set_filesystem character_set_server
	collation_database collation_server default_collation_for_utf8mb4 connection_memory_chunk_size connection_memory_limit
	cte_max_recursion_depth default_table_encryption default_tmp_storage_engine default_week_format div_precision_increment
	enable_cascade_triggers enable_secondary_engine_statistics end_markers_in_json eq_range_index_dive_limit explain_format explain_json_format_version
	external_table_secondary_storage_engine external_table_storage_engine foreign_key_checks generated_random_password_length
	global_connection_memory_tracking group_replication_consistency gtid_next histogram_generation_max_mem_size immediate_server_version
	information_schema_stats_expiry innodb_ddl_buffer_size innodb_ddl_threads innodb_ft_enable_stopword innodb_ft_user_stopword_table
	innodb_parallel_read_threads innodb_strict_mode innodb_table_locks innodb_tmpdir interactive_timeout internal_tmp_mem_storage_engine
	join_buffer_size keep_files_on_create lc_time_names long_query_time low_priority_updates max_delayed_threads max_insert_delayed_threads
	max_error_count max_length_for_sort_data max_points_in_geometry max_seeks_for_key max_sp_recursion_depth min_examined_row_limit
	myisam_repair_threads myisam_sort_buffer_size myisam_stats_method net_retry_count new old_alter_table optimizer_max_subgraph_pairs optimizer_prune_level
	optimizer_search_depth optimizer_switch optimizer_trace optimizer_trace_features optimizer_trace_limit optimizer_trace_max_mem_size
	optimizer_trace_offset original_commit_timestamp original_server_version preload_buffer_size print_identified_with_as_hex profiling
	profiling_history_size proxy_user pseudo_replica_mode pseudo_slave_mode pseudo_thread_id query_alloc_block_size query_prealloc_size
	rand_seed1 rand_seed2 range_alloc_block_size range_optimizer_max_mem_size rbr_exec_mode read_buffer_size read_rnd_buffer_size
	require_row_format restrict_fk_on_non_standard_key resultset_metadata secondary_engine_cost_threshold select_into_buffer_size
	select_into_disk_sync select_into_disk_sync_delay session_track_gtids session_track_schema session_track_state_change
	session_track_system_variables session_track_transaction_info set_operations_buffer_size show_create_table_skip_secondary_engine
	show_create_table_verbosity show_old_temporals show_gipk_in_create_table_and_information_schema sort_buffer_size sql_auto_is_null sql_buffer_result
	sql_log_bin sql_log_off sql_notes sql_quote_show_create sql_warnings statement_id timestamp transaction_alloc_block_size
	transaction_allow_batching transaction_prealloc_size transaction_write_set_extraction unique_checks updatable_views_with_limit use_secondary_engine
	windowing_use_high_precision xa_detach_on_prepare`)

// Each session variable is either set by the agent's sessions or known to be harmless. Classify the new
// ones when adding a version of MySQL.
func testSessionVariables(t *testing.T, n, _ *mysqltest.Node) {
	mysqltest.SkipOnMariaDB(t, "the list of harmless variables is MySQL's")
	ctx := context.Background()
	c, err := n.Root.Conn(ctx)
	must(t, err)
	defer c.Close()
	decided := append(mysqlctl.SetVariables(), harmless...)
	for name := range strings.FieldsSeq(n.Rows("SELECT VARIABLE_NAME FROM performance_schema.session_variables")) {
		if slices.Contains(decided, name) {
			continue
		}
		_, err := c.ExecContext(ctx, fmt.Sprintf("SET SESSION %[1]s = @@session.%[1]s", name))
		switch mysqltest.ErrorNumber(err) {
		case 1238, 1229, 1621: // read-only, global: it is the same in each session
		default:
			t.Errorf("%s: is it set by our sessions, or harmless? (%v)", name, err)
		}
	}
}
