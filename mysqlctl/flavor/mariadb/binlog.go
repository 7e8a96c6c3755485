package mariadb

import (
	"context"
	"database/sql"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"ha/mysqlctl/option"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

const (
	expireSeconds = "binlog_expire_logs_seconds"
	expireDays    = "expire_logs_days" // the same setting in another unit
	// maxRetention is the largest value of expireSeconds, 99 days.
	maxRetention = 99 * 24 * 3600
	// overwrittenRetention is the value with which ha stops automatic purging. It is not 0, so that ha
	// notices when an operator sets 0 to keep all logs.
	overwrittenRetention = maxRetention - 1
	// showBinlog waits for a lock that a commit can hold until it is acknowledged.
	showBinlog = "SHOW MASTER STATUS"
)

// filterVariables are the replication filters of the default channel.
var filterVariables = []string{
	"replicate_do_db", "replicate_ignore_db", "replicate_do_table", "replicate_ignore_table",
	"replicate_wild_do_table", "replicate_wild_ignore_table", "replicate_rewrite_db",
}

type binlog struct{}

func newBinlog(release) flavor.Binlog { return binlog{} }

// PreviousGTIDs uses BINLOG_GTID_POS, because SHOW BINLOG EVENTS can hang behind waiting commits. That function names
// only the last server of each domain. The others are taken from gtid_binlog_state, unless they have written since.
func (binlog) PreviousGTIDs(ctx context.Context, q flavor.Querier, file string) (gtid.Set, bool, error) {
	var position sql.NullString
	var logged string
	err := q.One(ctx, []any{&position, &logged}, "SELECT BINLOG_GTID_POS(?, 4), @@global.gtid_binlog_state", file)
	if err != nil || !position.Valid {
		return gtid.Set{}, false, err
	}
	set, err := gtid.Parse(position.String)
	if err != nil {
		return set, false, err
	}
	state, err := gtid.Parse(logged)
	latest := set.Latest()
	for _, g := range state.State() {
		if slices.ContainsFunc(latest, func(l gtid.DomainGTID) bool { return l.Domain == g.Domain && l.Number > g.Number }) {
			set = set.Union(g.Through())
		}
	}
	return set, true, err
}

func (binlog) Retention(ctx context.Context, q flavor.Querier, user string) (flavor.Retention, error) {
	var seconds int64
	var stuck sql.NullString
	err := q.One(ctx, []any{&seconds, &stuck}, "SELECT @@global."+expireSeconds+
		", (SELECT MIN(INFO) FROM information_schema.PROCESSLIST WHERE USER = ? AND INFO LIKE 'PURGE BINARY LOGS%')", user)
	return flavor.Retention{
		After: time.Duration(seconds) * time.Second, Stuck: stuck.String, Overwritten: seconds == overwrittenRetention,
		Overwrite: fmt.Sprintf("SET GLOBAL %s = %d", expireSeconds, overwrittenRetention),
	}, err
}

func (binlog) ConfiguredRetention(options []string) (after time.Duration, overwrite string) {
	var seconds float64
	for _, arg := range options { // the last one counts, whichever name it uses
		o := option.Option(arg)
		value, _ := strconv.ParseFloat(o.Text(), 64) // any other form is left to mysqld
		switch o.Name() {
		case expireSeconds:
			seconds = value
		case expireDays:
			seconds = value * 24 * 3600
		}
	}
	if math.IsNaN(seconds) || seconds < 1 {
		return 0, ""
	}
	return time.Duration(min(seconds, maxRetention)) * time.Second, string(option.New(expireSeconds, fmt.Sprint(overwrittenRetention)))
}

func (binlog) Compression(context.Context, flavor.Querier, string) (flavor.Compression, error) {
	return flavor.Compression{}, fmt.Errorf("%w: MariaDB cannot compress whole transactions in its binary log", flavor.ErrUnsupported)
}

func (binlog) Filters(ctx context.Context, q flavor.Querier, user string) (flavor.Filters, error) {
	var f flavor.Filters
	hung, err := q.IDs(ctx, "SELECT ID FROM information_schema.PROCESSLIST WHERE USER = ? AND INFO LIKE ?", user, showBinlog+"%")
	if err != nil {
		return f, err
	}
	if len(hung) > 0 {
		return f, fmt.Errorf("cannot read the binary log filters: sessions %v are still running an earlier %s", hung, showBinlog)
	}
	// Filters that were set at run time are left out: the status of the channel shows those.
	sets, err := q.Sets(ctx,
		showBinlog+"; SELECT 'filter' AS kind, LOWER(VARIABLE_NAME) AS name, GLOBAL_VALUE AS rule FROM information_schema.SYSTEM_VARIABLES"+
			" WHERE VARIABLE_NAME IN ('"+strings.Join(filterVariables, "', '")+"') AND GLOBAL_VALUE <> '' AND GLOBAL_VALUE_ORIGIN <> 'SQL' ORDER BY 2")
	for _, r := range sets["replica"] { // Sets files the rows of any SHOW statement under "replica"
		f.BinlogDoDB, f.BinlogIgnoreDB = r["Binlog_Do_DB"], r["Binlog_Ignore_DB"]
	}
	for _, r := range sets["filter"] {
		f.Applier = append(f.Applier, strings.ReplaceAll(r["name"], "_", "-")+"="+r["rule"])
	}
	return f, err
}
