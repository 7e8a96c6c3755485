package variable

import (
	"slices"
	"strings"
)

var application = strings.Fields(`
	sql_mode time_zone default_time_zone system_time_zone transaction_isolation tx_isolation autocommit completion_type
	init_connect event_scheduler
	character_set_server character_set_collations character_set_filesystem collation_server default_collation_for_utf8mb4
	lc_messages lc_time_names default_week_format div_precision_increment default_regex_flags block_encryption_mode
	explicit_defaults_for_timestamp auto_increment_increment auto_increment_offset innodb_autoinc_lock_mode
	default_tmp_storage_engine disabled_storage_engines sql_require_primary_key sql_generate_invisible_primary_key
	show_gipk_in_create_table_and_information_schema show_create_table_verbosity information_schema_stats_expiry
	foreign_key_checks unique_checks check_constraint_checks innodb_native_foreign_keys enable_cascade_triggers
	sql_auto_is_null sql_buffer_result sql_if_exists sql_notes note_verbosity sql_quote_show_create sql_safe_updates
	sql_select_limit sql_warnings updatable_views_with_limit standard_compliant_cte windowing_use_high_precision
	alter_algorithm old_alter_table innodb_instant_alter_column_allowed system_versioning_alter_history
	system_versioning_insert_history new new_mode old explain_format explain_json_format_version terminology_use_previous
	ft_boolean_syntax ft_query_expansion_limit ft_stopword_file innodb_ft_server_stopword_table innodb_ft_user_stopword_table
	mhnsw_ef_search optimizer_switch low_priority_updates xa_detach_on_prepare

	group_concat_max_len max_allowed_packet max_sort_length max_join_size max_heap_table_size max_error_count
	max_points_in_geometry max_recursive_iterations cte_max_recursion_depth max_sp_recursion_depth regexp_stack_limit
	regexp_time_limit max_connections max_user_connections max_prepared_stmt_count max_connect_errors max_password_errors

	wait_timeout interactive_timeout connect_timeout net_read_timeout net_write_timeout lock_wait_timeout
	innodb_lock_wait_timeout innodb_rollback_on_timeout innodb_snapshot_isolation innodb_deadlock_detect innodb_table_locks
	max_execution_time max_statement_time idle_transaction_timeout idle_readonly_transaction_timeout
	idle_write_transaction_timeout

	skip_name_resolve skip_show_database local_infile require_secure_transport tls_version authentication_policy
	default_authentication_plugin old_passwords secure_auth partial_revokes mandatory_roles activate_all_roles_on_login
	activate_mandatory_roles automatic_sp_privileges log_bin_trust_function_creators check_proxy_users
	mysql_native_password_proxy_users sha256_password_proxy_users caching_sha2_password_proxy_users
	default_password_lifetime disconnect_on_expired_password password_history password_require_current
	password_reuse_interval strict_password_validation

	binlog_row_image binlog_row_metadata binlog_row_value_options binlog_rows_query_log_events
`)

// applicationExtensions begin the names of the variables of plugins and components that decide who may log in.
var applicationExtensions = strings.Fields(`validate_password simple_password_check_ password_reuse_check_ connection_control_`)

// optionsOnly are the options of the class Application that have no variable.
var optionsOnly = strings.Fields(`mysql_native_password character_set_client_handshake sysdate_is_now old_style_user_limits
	safe_user_create`)

// setOnly maps the global variables that have no option to their defaults.
var setOnly = map[string]string{
	"foreign_key_checks": "ON", "unique_checks": "ON", "sql_auto_is_null": "OFF", "sql_buffer_result": "OFF", "sql_log_off": "OFF",
	"sql_notes": "ON", "sql_quote_show_create": "ON", "sql_safe_updates": "OFF", "sql_select_limit": "18446744073709551615",
	"sql_warnings": "OFF", "profiling": "OFF", "keyring_operations": "ON", "default_collation_for_utf8mb4": "utf8mb4_0900_ai_ci",
	"check_constraint_checks": "ON", "sql_if_exists": "OFF",
}

// Group is variables whose difference between two servers has the same effect when clients move from one to the other.
type Group struct {
	Effect string
	// Advisory means that hosts may differ on purpose.
	Advisory bool
	// SameVersion means that the defaults may differ between versions, so that only servers of one version are compared.
	SameVersion bool
	Names       []string
}

// Compared lists the variables that should be equal on all servers that can be the primary.
var Compared = append(comparedAlways, Group{Effect: "the application can behave differently", SameVersion: true, Names: otherApplication()})

// otherApplication returns the application's variables that no group names, so that a new one is compared by default.
func otherApplication() []string {
	// The first has its own check, the second is only an option, and the third differs on purpose.
	named := []string{"event_scheduler", "default_time_zone", "auto_increment_offset"}
	for _, group := range comparedAlways {
		named = append(named, group.Names...)
	}
	return slices.DeleteFunc(slices.Clone(application), func(name string) bool { return slices.Contains(named, name) })
}

var comparedAlways = []Group{
	{Effect: "the same statements can give other results or errors", Names: strings.Fields(`sql_mode time_zone system_time_zone
		character_set_server collation_server lower_case_table_names transaction_isolation tx_isolation autocommit
		explicit_defaults_for_timestamp auto_increment_increment default_storage_engine innodb_strict_mode
		innodb_default_row_format sql_require_primary_key sql_generate_invisible_primary_key group_concat_max_len
		div_precision_increment innodb_ft_min_token_size log_bin_trust_function_creators local_infile old_mode init_connect
		innodb_force_primary_key innodb_rollback_on_timeout ft_min_word_len ft_stopword_file lc_time_names default_week_format`)},
	{Effect: "clients can be refused or interrupted", Names: strings.Fields(`max_allowed_packet max_user_connections
		max_prepared_stmt_count require_secure_transport tls_version skip_name_resolve wait_timeout max_execution_time
		max_statement_time innodb_lock_wait_timeout partial_revokes mandatory_roles activate_all_roles_on_login`)},
	{Effect: "readers of the binary log receive other events", Names: strings.Fields(`binlog_row_image binlog_row_metadata
		binlog_row_value_options`)},
	{Effect: "data can be stored without encryption", Names: strings.Fields(`default_table_encryption binlog_encryption
		innodb_encrypt_tables`)},
	{Effect: "the primary can have less capacity", Advisory: true, Names: strings.Fields(`innodb_buffer_pool_size
		innodb_redo_log_capacity max_connections`)},
}

// Protections are the security variables that must stay ON when another server takes over the writes.
var Protections = strings.Fields(`require_secure_transport default_table_encryption table_encryption_privilege_check
	binlog_encryption innodb_redo_log_encrypt innodb_undo_log_encrypt encrypt_binlog innodb_encrypt_log innodb_encrypt_tables
	aria_encrypt_tables encrypt_tmp_files encrypt_tmp_disk_tables`)

// Behaviours are the variables whose change a cutover lists, because clients would notice it.
var Behaviours = strings.Fields(`sql_mode time_zone system_time_zone character_set_server collation_server
	transaction_isolation autocommit init_connect auto_increment_increment max_connections max_allowed_packet
	sql_generate_invisible_primary_key tx_isolation old_mode`)
