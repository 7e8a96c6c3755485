package mysqlctl

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"

	"github.com/go-mysql-org/go-mysql/client"
	"github.com/go-mysql-org/go-mysql/replication"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

// voidServerID differs from the archive's: a server ends the older of two dumps with one id.
const voidServerID = dumpServerID - 7

// encryptedMagic begins a binary log that was written with binlog_encryption=ON.
var encryptedMagic = []byte{0xfd, 'b', 'i', 'n'}

// EncryptedLog reports whether a binary log file is encrypted.
func EncryptedLog(name string) bool {
	f, err := os.Open(name)
	if err != nil {
		return false
	}
	defer f.Close()
	magic := make([]byte, len(encryptedMagic))
	_, err = io.ReadFull(f, magic)
	return err == nil && bytes.Equal(magic, encryptedMagic)
}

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
	c, err := client.ConnectWithDialer(ctx, "unix", s.cfg.Socket, s.cfg.Account.User, s.cfg.Account.Password, "", Dial(dumpSilence))
	if err == nil {
		_, err = c.Execute(flavor.SessionSetup(true))
	}
	var stream *Stream
	if err == nil {
		stream, err = Subscription{ServerID: voidServerID, Have: executed.Minus(left), Beat: dumpBeat, Silence: dumpSilence}.Begin(c)
	}
	events, unseen := NewEvents(), left.Count()
	var begun *Begun // waits for its second event
	var rest int64   // of its length
	each := func(p Piece) error {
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
		if begun.Tag == "" && int64(len(sent.Raw)) == rest && replication.EventType(sent.Raw[4]) == replication.QUERY_EVENT {
			parsed, err := events.parser.Parse(sent.Raw)
			if err != nil {
				return err
			}
			if q, ok := parsed.Event.(*replication.QueryEvent); ok && changesNoRow(string(q.Query)) {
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
	return gtid.Set{}, orDeadline(ctx, err)
}
