package mysql

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

// Variables of the binary log.
const (
	autoPurge     = "binlog_expire_logs_auto_purge" // since 8.0.29
	expireSeconds = "binlog_expire_logs_seconds"
	expireDays    = "expire_logs_days" // in old versions
	compression   = "binlog_transaction_compression"
)

type binlogPart struct{ dialect }

func (binlogPart) PreviousGTIDs(ctx context.Context, q flavor.Querier, file string) (gtid.Set, bool, error) {
	const eventType, info = 2, 5 // column indexes in the result of SHOW BINLOG EVENTS
	events, err := q.Text(ctx, "SHOW BINLOG EVENTS IN "+flavor.Quote(file)+" LIMIT 2")
	i := slices.IndexFunc(events, func(e []string) bool { return e[eventType] == "Previous_gtids" })
	if err != nil || i < 0 {
		return gtid.Set{}, false, err
	}
	set, err := gtid.Parse(events[i][info])
	return set, true, err
}

func (d binlogPart) Retention(ctx context.Context, q flavor.Querier, user string) (flavor.Retention, error) {
	sets, err := q.Sets(ctx, d.selectVariables()+`;
SELECT 'hangs' AS kind, t.PROCESSLIST_INFO AS statement FROM performance_schema.threads t WHERE t.PROCESSLIST_USER = `+flavor.Quote(user)+`
 AND (t.PROCESSLIST_INFO LIKE 'SHOW BINLOG EVENTS%' OR t.PROCESSLIST_INFO LIKE 'PURGE BINARY LOGS%')`)
	if err != nil {
		return flavor.Retention{}, err
	}
	have := d.globals(sets)
	seconds := max(flavor.Number(have[expireSeconds]), 24*3600*flavor.Number(have[expireDays])) // at most one of the two variables is set
	r := flavor.Retention{After: time.Duration(seconds) * time.Second, Switchable: have[autoPurge] != "", AutoPurge: flavor.IsOn(have[autoPurge])}
	if hangs := sets["hangs"]; len(hangs) > 0 {
		r.Stuck = hangs[0]["statement"]
	}
	return r, nil
}

func (binlogPart) ConfiguredRetention([]string) (time.Duration, string) { return 0, "" }

func (d binlogPart) Compression(ctx context.Context, q flavor.Querier, user string) (c flavor.Compression, err error) {
	var setBy string
	err = q.One(ctx, []any{&setBy, &c.On, &c.MaxPacket},
		"SELECT IF(i.VARIABLE_SOURCE = 'COMPILED' AND i.SET_USER IS NULL, ?, COALESCE(i.SET_USER, '')), g.VARIABLE_VALUE = 'ON', @@global."+
			d.replica+"_max_allowed_packet"+
			" FROM performance_schema.variables_info i JOIN performance_schema.global_variables g USING (VARIABLE_NAME) WHERE VARIABLE_NAME = ?",
		user, compression)
	c.UserSet = setBy != user
	return c, err
}

func (d binlogPart) Filters(ctx context.Context, q flavor.Querier, user string) (flavor.Filters, error) {
	var f flavor.Filters
	hung, err := q.IDs(ctx, "SELECT PROCESSLIST_ID FROM performance_schema.threads WHERE PROCESSLIST_USER = ? AND PROCESSLIST_INFO LIKE ?",
		user, d.showBinlog()+"%")
	if err != nil {
		return f, err
	}
	if len(hung) > 0 {
		return f, fmt.Errorf("cannot read the binary log filters: sessions %v are still running an earlier %s", hung, d.showBinlog())
	}
	query := d.showBinlog()
	if d.atLeast(8, 0, 0) {
		query += "; SELECT 'filter' AS kind, FILTER_NAME AS name, FILTER_RULE AS rule FROM performance_schema.replication_applier_global_filters"
	}
	sets, err := q.Sets(ctx, query)
	for _, r := range sets["replica"] { // Sets files the rows of any SHOW statement under "replica"
		f.BinlogDoDB, f.BinlogIgnoreDB = r["Binlog_Do_DB"], r["Binlog_Ignore_DB"]
	}
	for _, r := range sets["filter"] {
		if r["rule"] != "" {
			f.Applier = append(f.Applier, strings.ToLower(strings.ReplaceAll(r["name"], "_", "-"))+"="+r["rule"])
		}
	}
	return f, err
}
