// This file lists the GTIDs in a MariaDB server's binary log. A replica can log more or fewer transactions than it
// received, which its position does not show.

package main

import (
	"context"
	"fmt"
	"regexp"
)

// logPosition is a place in a server's binary log. It is empty on MySQL, whose replicas keep the GTIDs that they receive.
type logPosition struct{ file, offset string }

func (s server) logEnd(ctx context.Context, f flavor) (logPosition, error) {
	if !f.logsOwnGTIDs {
		return logPosition{}, nil
	}
	rows, err := s.query(ctx, "SHOW MASTER STATUS")
	if err != nil {
		return logPosition{}, err
	}
	return logPosition{rows[0][0], rows[0][1]}, nil
}

// gtidsSince returns each test's list of GTIDs, as if it were a table.
func (s server) gtidsSince(ctx context.Context, start logPosition) (snapshot, error) {
	if start.file == "" {
		return snapshot{}, nil
	}
	files, err := s.query(ctx, "SHOW BINARY LOGS")
	if err != nil {
		return nil, err
	}
	var events [][]string
	for _, file := range files {
		if file[0] < start.file {
			continue
		}
		query := fmt.Sprintf("SHOW BINLOG EVENTS IN '%s'", file[0])
		if file[0] == start.file {
			query += " FROM " + start.offset
		}
		more, err := s.query(ctx, query)
		if err != nil {
			return nil, err
		}
		events = append(events, more...)
	}
	return gtidsByTest(events), nil
}

var gtidInEvent = regexp.MustCompile(`GTID \d+-\d+-\d+`)

// gtidsByTest assigns each transaction to the first test whose schema it names. Those that name none share a list.
func gtidsByTest(events [][]string) snapshot {
	type transaction struct{ gtid, schema string }
	var transactions []transaction
	for _, event := range events {
		kind, info := event[2], event[5]
		last := len(transactions) - 1
		switch {
		case kind == "Gtid":
			transactions = append(transactions, transaction{gtid: gtidInEvent.FindString(info)})
		case (kind == "Query" || kind == "Table_map") && last >= 0 && transactions[last].schema == "":
			transactions[last].schema = testSchema.FindString(info)
		}
	}
	lists := snapshot{}
	for _, t := range transactions {
		name := "GTIDs of " + t.schema
		lists[name] = contents{Rows: lists[name].Rows + 1, Digest: digest(lists[name].Digest + t.gtid)}
	}
	return lists
}
