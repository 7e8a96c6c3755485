// This file finds a replica's errant transactions that change no rows, and commits empty transactions for them on the
// primary.

package mysqlctl

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"ha/mysqlctl/binlog"
	"ha/mysqlctl/conn"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

// NoOps returns the no-op transactions in set: those that change no row. mysqld logs FLUSH, REPAIR
// TABLE and ANALYZE TABLE ... UPDATE HISTOGRAM under its own GTID even when it is read-only, which
// looks like divergence when sets are compared.
//
// Only transactions that originated on this server and are readable in its binary log qualify: an
// empty transaction from another server may replace a skipped change. Tagged GTIDs are excluded,
// because the agent's account may not write them (see FillGaps). It reads the files that contain set
// and the headers of the others. mysqld must be running only if the logs are encrypted. Without the feature
// EmptyTransactions it returns ErrUnsupported, because the primary cannot adopt a no-op: see [Replica.RemoveNoOps].
func (s *Binlogs) NoOps(ctx context.Context, set gtid.Set) (gtid.Set, error) {
	noOps, err := s.findNoOps(ctx, set)
	if err != nil {
		return gtid.Set{}, fmt.Errorf("find no-op transactions: %w", err)
	}
	return noOps, nil
}

func (s *Binlogs) findNoOps(ctx context.Context, set gtid.Set) (gtid.Set, error) {
	uuid, err := s.files.ServerUUIDOnDisk()
	if err != nil {
		return gtid.Set{}, err
	}
	left := set.Only(uuid)
	if left.IsEmpty() {
		return left, nil
	}
	if fl := s.conn.flavor(); !fl.Has(flavor.EmptyTransactions) {
		return gtid.Set{}, fmt.Errorf("%w: %s cannot add a replica's transaction to the primary, even one that changes no row", ErrUnsupported, fl.Product())
	}
	files, err := s.files.binlogFiles()
	if err != nil {
		return gtid.Set{}, err
	}
	var found gtid.Set
	for _, name := range slices.Backward(files) {
		if binlog.IsEncrypted(name) {
			noOps, err := s.dumpNoOps(ctx, left)
			if err != nil {
				return gtid.Set{}, fmt.Errorf("%s is encrypted: %w", filepath.Base(name), err)
			}
			return noOps.Union(found), nil
		}
		var noOps gtid.Set
		if noOps, left, err = binlog.ReadNoOps(ctx, name, left); err != nil {
			return gtid.Set{}, fmt.Errorf("%s: %w", filepath.Base(name), err)
		}
		found = found.Union(noOps)
		if left.IsEmpty() {
			break
		}
	}
	return found, nil
}

// maxGaps is the largest number of empty transactions that one call of FillGaps commits.
const maxGaps = 100

// FillGaps commits an empty transaction for each of the first maxGaps GTIDs in set, unless it is executed already.
// The GTIDs must be those of no-op transactions on replicas; afterwards the primary has them too. The caller
// must check that this server is the writable primary, because a read-only server also accepts empty
// transactions. Each commit waits for acknowledgements.
func (s *Binlogs) FillGaps(ctx context.Context, set gtid.Set) error {
	gaps := set.Each(maxGaps)
	if len(gaps) == 0 {
		return nil
	}
	if err := s.conn.flavor().CommitEmpty(ctx, s.conn.commit, gaps); err != nil {
		return fmt.Errorf("commit empty transactions for missing GTIDs: %w", err)
	}
	return nil
}

// noOpServerID is the server_id that dumpNoOps connects with. It differs from dumpServerID, because
// mysqld closes the older of two binary log streams that use the same server_id.
const noOpServerID = dumpServerID - 7

var errAllSeen = errors.New("all transactions were seen")

// dumpNoOps finds the no-op transactions in encrypted binary logs. It asks the running server, which decrypts
// the logs and sends only the requested transactions.
func (s *Binlogs) dumpNoOps(ctx context.Context, set gtid.Set) (noOps gtid.Set, err error) {
	executed, purged, err := s.History(ctx)
	left := set.Intersect(executed).Minus(purged)
	if err != nil || left.IsEmpty() {
		return noOps, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // closes the connection to mysqld
	stream, err := s.subscribe(ctx, noOpServerID, executed.Minus(left))
	events, unseen := binlog.NewDecoder(), left.Count()
	var begun *binlog.TxHeader // the transaction whose GTID event was just read
	var rest int64             // the number of bytes in that transaction after its GTID event
	each := func(p binlog.Piece) error {
		sent, ours, err := events.Read(p)
		switch {
		case err != nil || !ours || sent.Idle || sent.Format:
			return err
		case sent.Begins != nil:
			begun, rest = sent.Begins, sent.Begins.Length-int64(len(sent.Raw))
			return nil
		case begun == nil || !left.Has(begun.UUID, begun.Tag, begun.Number):
			return nil
		}
		if begun.Tag == "" && int64(len(sent.Raw)) == rest {
			unchanged, err := events.ChangesNoRow(sent.Raw)
			if err != nil {
				return err
			}
			if unchanged {
				one, err := gtid.Parse(begun.String())
				if err != nil {
					return err
				}
				noOps = noOps.Union(one)
			}
		}
		begun = nil
		unseen--
		if unseen == 0 {
			return errAllSeen
		}
		return nil
	}
	for err == nil {
		err = stream.Next(each)
	}
	if errors.Is(err, errAllSeen) {
		return noOps, nil
	}
	return gtid.Set{}, conn.OrDeadline(ctx, err)
}
