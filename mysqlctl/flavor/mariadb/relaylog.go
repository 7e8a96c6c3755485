package mariadb

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

type relayLog struct{}

// ApplyRelayLog takes the channel out of GTID mode, in which the start of a thread discards the relay log. It
// always names a log of the source, because a parallel applier crashes without one.
func (relayLog) ApplyRelayLog(at flavor.RelayPosition) []string {
	return []string{fmt.Sprintf("CHANGE MASTER TO MASTER_USE_GTID=no, MASTER_LOG_FILE=%s, MASTER_LOG_POS=%d, RELAY_LOG_FILE=%s, RELAY_LOG_POS=%d",
		flavor.Quote(cmp.Or(at.SourceFile, "binlog.000001")), max(at.SourceOffset, 4), flavor.Quote(filepath.Base(at.File)), at.Offset)}
}

// ResumeByGTID also moves gtid_slave_pos up to the executed set, because it is behind on a former primary.
// It clears the skip counter too.
func (r relayLog) ResumeByGTID(ctx context.Context, q flavor.Querier) (statements []string, err error) {
	p, err := readPosition(ctx, q)
	if want := gtid.List(p.executed().Latest()); want != gtid.List(p.applied.Latest()) {
		statements = append(statements, asAdmin("SET GLOBAL gtid_slave_pos = "+flavor.Quote(want)))
	}
	if len(p.channels) > 0 && p.channels[0]["Using_Gtid"] != "Slave_Pos" {
		statements = append(statements, "CHANGE MASTER TO MASTER_USE_GTID=slave_pos")
	}
	if p.skips() {
		statements = append(statements, r.ClearSkipCounter()...)
	}
	return statements, err
}

// ClearSkipCounter is needed because the counter outlasts STOP SLAVE and CHANGE MASTER.
func (relayLog) ClearSkipCounter() []string { return []string{"SET GLOBAL sql_slave_skip_counter = 0"} }

func (relayLog) PositionTable() string { return "mysql/gtid_slave_pos" }
