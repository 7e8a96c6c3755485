package mysqlctl

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/go-mysql-org/go-mysql/client"

	"ha/mysqlctl/binlog"
	"ha/mysqlctl/conn"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

// Void returns those of the transactions that change no row. mysqld logs FLUSH, REPAIR
// TABLE and ANALYZE TABLE ... UPDATE HISTOGRAM under a GTID of its own also where it is
// read-only, and whoever compares sets takes that for a row that others lack.
//
// Only its own binary log is believed, and only about what this server made itself: an
// empty transaction of another server may stand where somebody skipped a row. What is in
// no log any more, or cannot be read, is not among those returned; nor what has a tag, as
// the primary's account may not write that ([Server.FillGaps]). It reads the files
// that have what is asked for, and of the others the beginning. mysqld has to run only if
// they are encrypted.
func (s *binaryLogs) Void(ctx context.Context, set gtid.Set) (gtid.Set, error) {
	void, err := s.findVoid(ctx, set)
	if err != nil {
		return gtid.Set{}, fmt.Errorf("look for what changes no row: %w", err)
	}
	return void, nil
}

func (s *binaryLogs) findVoid(ctx context.Context, set gtid.Set) (gtid.Set, error) {
	uuid, err := s.files.ServerUUIDOnDisk()
	if err != nil {
		return gtid.Set{}, err
	}
	left := set.Only(uuid)
	if left.IsEmpty() {
		return left, nil
	}
	files, err := s.files.binlogFiles()
	if err != nil {
		return gtid.Set{}, err
	}
	var found gtid.Set
	for _, name := range slices.Backward(files) {
		if binlog.EncryptedLog(name) {
			void, err := s.dumpVoid(ctx, left)
			if err != nil {
				return gtid.Set{}, fmt.Errorf("%s is encrypted: %w", filepath.Base(name), err)
			}
			return void.Union(found), nil
		}
		var void gtid.Set
		if void, left, err = binlog.ReadVoid(ctx, name, left); err != nil {
			return gtid.Set{}, fmt.Errorf("%s: %w", filepath.Base(name), err)
		}
		found = found.Union(void)
		if left.IsEmpty() {
			break
		}
	}
	return found, nil
}

// maxGaps are filled at a time.
const maxGaps = 100

// FillGaps commits an empty transaction for each of these GTIDs on the writable primary:
// the first hundred, if there are more. They are known to change no row, and with them all
// sets are equal again. It is for the caller to know that this is the primary: a server
// that is read-only takes them as well. What it has already stays as it is. Each waits for
// acknowledgements like any commit.
func (s *binaryLogs) FillGaps(ctx context.Context, set gtid.Set) error {
	gaps := set.Each(maxGaps)
	if len(gaps) == 0 {
		return nil
	}
	fl, err := s.conn.flavor()
	if err == nil {
		err = fl.CommitEmpty(ctx, s.conn.commit, gaps)
	}
	if err != nil {
		return fmt.Errorf("fill gaps: %w", err)
	}
	return nil
}

// voidServerID differs from the archive's: a server ends the older of two dumps with one id.
const voidServerID = dumpServerID - 7

var errAllSeen = errors.New("all transactions were seen")

// dumpVoid is readVoid for encrypted logs: the running server decrypts them, and sends only
// the transactions that are asked for.
func (s *binaryLogs) dumpVoid(ctx context.Context, set gtid.Set) (void gtid.Set, err error) {
	executed, purged, err := s.History(ctx)
	left := set.Intersect(executed).Minus(purged)
	if err != nil || left.IsEmpty() {
		return void, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the connection
	c, err := client.ConnectWithDialer(ctx, "unix", s.cfg.Socket, s.cfg.Account.User, s.cfg.Account.Password, "", binlog.Dial(dumpSilence))
	if err == nil {
		_, err = c.Execute(flavor.SessionSetup(true))
	}
	var stream *binlog.Stream
	if err == nil {
		stream, err = binlog.Subscription{ServerID: voidServerID, Have: executed.Minus(left), Beat: dumpBeat, Silence: dumpSilence}.Begin(c)
	}
	events, unseen := binlog.NewEvents(), left.Count()
	var begun *binlog.Begun // waits for its second event
	var rest int64          // of its length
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
				void = void.Union(one)
			}
		}
		begun = nil
		if unseen--; unseen == 0 {
			return errAllSeen
		}
		return nil
	}
	for err == nil {
		err = stream.Next(each)
	}
	if errors.Is(err, errAllSeen) {
		return void, nil
	}
	return gtid.Set{}, conn.OrDeadline(ctx, err)
}
