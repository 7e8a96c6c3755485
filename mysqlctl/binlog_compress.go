package mysqlctl

import (
	"context"
	"fmt"
	"strconv"

	"ha/internal/coded"
	"ha/mysqlctl/flavor"
)

// maxPacket is the default and the largest value of replica_max_allowed_packet.
const maxPacket = 1 << 30

// CompressLog sets binlog_transaction_compression, unless an option file or an operator has set it.
// Sessions that are open keep their value. It does nothing before MySQL 8.0.20.
//
// Compression stays off where replica_max_allowed_packet was lowered: a compressed transaction is
// a single event, and a replica cannot receive an event that is larger than that limit.
func (s *Monitor) CompressLog(ctx context.Context, on bool) error {
	fl, err := s.conn.runningFlavor()
	if err != nil || !fl.Has(flavor.BinlogCompression) {
		return err
	}
	now, err := fl.Compression(ctx, s.conn.read, s.cfg.Account.User)
	on = on && now.MaxPacket >= maxPacket
	if err == nil && (now.UserSet || now.On == on) {
		return nil
	}
	if err == nil {
		err = s.conn.exec(ctx, fmt.Sprintf("SET GLOBAL %s = %t", fl.Name(flavor.BinlogCompressionEnabled), on))
	}
	if err != nil {
		return fmt.Errorf("configure binary log compression: %w", err)
	}
	return nil
}

// compressionHazards returns a problem if the binary log is compressed and a reader may fail on it:
// either a program outside the cluster, or a replica whose replica_max_allowed_packet was lowered.
func (s *Monitor) compressionHazards(ctx context.Context, fl flavor.Flavor) ([]Problem, error) {
	if !fl.Has(flavor.BinlogCompression) {
		return nil, nil
	}
	enabled, limit := fl.Name(flavor.BinlogCompressionEnabled), fl.Name(flavor.ReplicaMaxPacket)
	values, err := s.Globals(ctx, enabled, limit)
	if err != nil || values[enabled] != "1" {
		return nil, err
	}
	var found []Problem
	if size, _ := strconv.ParseInt(values[limit], 10, 64); size < maxPacket {
		found = append(found,
			Problem{coded.CodeCompressed,
				fmt.Sprintf("the binary log is compressed and %s is %s: a transaction larger than that limit stops replication", limit, values[limit])})
	}
	readers, err := fl.ExternalReaders(ctx, s.conn.read)
	if len(readers) > 0 {
		found = append(found, Problem{coded.CodeCompressed, "the binary log is compressed, and is read from outside the cluster by " + listed(readers) +
			": some readers skip compressed transactions without an error"})
	}
	return found, err
}
