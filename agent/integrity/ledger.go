package integrity

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"reflect"
	"slices"
	"time"

	"ha/internal/fsutil"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// saveEvery is how often the position alone is saved.
const saveEvery = time.Minute

// ledger is the saved record of one server's GTID history and of the findings about it.
type ledger struct {
	ServerUUID string   `json:"server_uuid"`
	Position   position `json:"position"`
	// Break is kept until the replicated state has recorded it and the load that caused it has ended.
	Break *raftfsm.Break `json:"break,omitempty"`
	// Skipped is the code of a setting with which this replica may have left out changes.
	Skipped string `json:"skipped,omitempty"`
	// DumpLoads is the last value of [Server.DumpLoads] that is accounted for, or nil if none was read.
	DumpLoads *int64 `json:"dump_loads,omitempty"`
	// Suspects are the members that have not been found equal since a dump was loaded here.
	Suspects []suspect `json:"suspects,omitempty"`
}

// position is a mysqld process's binary log state at one poll.
type position struct {
	Process  string              `json:"process"`
	Executed gtid.Set            `json:"executed"`
	Purged   gtid.Set            `json:"purged"`
	Oldest   string              `json:"oldest"` // the oldest binary log before the sets were read
	Newest   mysqlctl.BinlogMark `json:"newest"` // the newest after that
}

// equivalent reports whether a restarted agent would find the same breaks from p as from later. It
// would mistake purged transactions for an import if their server_uuid is not in p.
func (p position) equivalent(later position) bool {
	return p.Process == later.Process && slices.Equal(p.Executed.UUIDs(), later.Executed.UUIDs())
}

func readLedger(path string) (l ledger, err error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return l, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &l)
	}
	if err != nil {
		return ledger{}, err
	}
	return l, nil
}

// saveLoop saves the ledger. It has a goroutine of its own, so that a stalled disk delays no check.
func (w *Watcher) saveLoop(ctx context.Context) {
	saved, at := w.findings(), time.Now()
	for ctx.Err() == nil {
		select {
		case <-w.save:
		case <-ctx.Done():
		}
		l := w.findings()
		if ctx.Err() != nil || time.Since(at) < saveEvery && saved.Position.equivalent(l.Position) {
			saved.Position = l.Position
		}
		if reflect.DeepEqual(l, saved) {
			continue
		}
		if err := writeLedger(w.cfg.File, l); err != nil {
			w.cfg.Log.Debug("cannot save the integrity findings", "file", w.cfg.File, "err", err)
			continue
		}
		saved, at = l, time.Now()
	}
}

func writeLedger(path string, l ledger) error {
	text, err := json.Marshal(l)
	if err != nil {
		return err
	}
	if l.Break == nil && l.Skipped == "" && len(l.Suspects) == 0 { // a position alone is of no use after a reboot
		return fsutil.Replace(path, text, 0o600)
	}
	return fsutil.ReplaceDurably(path, text, 0o600)
}
