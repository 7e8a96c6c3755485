package variable

import (
	"maps"
	"slices"
	"strings"

	"ha/mysqlctl/option"
)

// fixed maps the variables that keep the values with which a data directory was created to their defaults.
var fixed = map[string]string{
	"aria_block_size":        "8192",
	"innodb_data_file_path":  "ibdata1:12M:autoextend",
	"innodb_page_size":       "16384",
	"lower_case_table_names": "0",
}

// tableOptions shape tables and indexes, but are not in the binary log.
var tableOptions = strings.Fields(`default_storage_engine storage_engine innodb_default_row_format innodb_file_per_table
	innodb_compression_default innodb_ft_min_token_size innodb_ft_max_token_size innodb_ft_enable_stopword ft_min_word_len
	ft_max_word_len ngram_token_size old_mode mysql56_temporal_format mhnsw_default_distance mhnsw_default_m`)

// lenient maps the variables that make a server refuse statements to the value with which it accepts them. They are
// not in the binary log, and change nothing else.
var lenient = map[string]string{
	"innodb_force_primary_key":        "OFF",
	"innodb_read_only_compressed":     "OFF",
	"innodb_strict_mode":              "OFF",
	"restrict_fk_on_non_standard_key": "OFF",
}

// applierDefaults are session variables that affect DDL and are not in the binary log.
var applierDefaults = strings.Fields(`default_storage_engine innodb_strict_mode innodb_compression_default
	innodb_ft_enable_stopword enforce_storage_engine old_mode`)

// Fixed returns the sorted variables that keep the values with which a data directory was created.
func Fixed() []string { return slices.Sorted(maps.Keys(fixed)) }

// FixedDefault returns the default of a variable of [Fixed], and "" for any other.
func FixedDefault(name string) string { return fixed[name] }

// ShapesTables reports whether a logged statement creates other tables or indexes under another value.
func ShapesTables(name string) bool { return slices.Contains(tableOptions, name) }

// AffectsReplay reports whether a binary log that was written under another value may give other tables, or an error.
func AffectsReplay(name string) bool { return ShapesTables(name) || lenient[name] != "" }

// LenientOptions returns the options with which a server accepts every statement that was once accepted.
func LenientOptions() (options []string) {
	for _, name := range slices.Sorted(maps.Keys(lenient)) {
		options = append(options, string(option.New(name, lenient[name]).Loose()))
	}
	return options
}

// KeptByApplier reports whether a running applier keeps its value. After SET GLOBAL, a replica would then create other
// tables than the primary, or refuse them.
func KeptByApplier(name string) bool { return slices.Contains(applierDefaults, name) }
