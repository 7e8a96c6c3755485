package backup

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sort"
	"strings"
	"time"

	"ha/internal/coded"
	"ha/internal/fsutil"
	"ha/mysqlctl"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

// Until is the time or GTID at which the replay of binary logs stops.
type Until = binlog.Until

// PhaseReplay is the restore phase that applies binary logs. Its progress counts transactions, not bytes.
const PhaseReplay = "replay"

// ParseUntil parses --until: a time with its zone, a GTID, or "" for the end of the logs. It
// returns usage errors.
func ParseUntil(text, logs string) (binlog.Until, error) {
	if text == "" {
		return binlog.Until{}, nil
	}
	if logs == "" {
		return binlog.Until{}, coded.Usage("--until needs binary logs, and the configuration has no [archive]").WithHint("name the directory with the binary logs: --binlogs DIR")
	}
	if at, err := time.Parse(time.RFC3339Nano, text); err == nil {
		return binlog.Until{Time: at}, nil
	}
	if set, ok := parseTransaction(text); ok {
		return binlog.Until{GTID: set}, nil
	}
	return binlog.Until{}, coded.Usage("--until: %q is neither a time nor a single GTID", text).
		WithHint("use a time with its zone, like 2026-01-31T12:00:00Z or 2026-01-31T13:00:00+01:00, or a GTID, like %s:7 (on MariaDB, 0-1-7)", "3e11fa47-71ca-11e1-9e33-c80aa9429562")
}

// parseTransaction parses the GTID of one transaction. As a set, MariaDB's 0-1-5 would include the earlier ones.
func parseTransaction(text string) (gtid.Set, bool) {
	set, err := gtid.Parse(text)
	if _, notDate := time.Parse(time.DateOnly, text); err != nil || notDate == nil {
		return gtid.Set{}, false
	}
	if state := set.State(); len(state) == 1 && state[0].String() == strings.TrimSpace(text) {
		return state[0].Alone(), true
	}
	return set, set.Count() == 1 && len(set.UUIDs()) == 1
}

// logs returns, in order, the local binary logs to replay on a backup with the given GTID set, and their total size.
func (r *Restore) logs(have gtid.Set) (names []string, size int64, err error) {
	if r.Logs == "" {
		return nil, 0, nil
	}
	return r.logsIn(r.Logs, have)
}

func (r *Restore) logsIn(dir string, have gtid.Set) (names []string, size int64, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, 0, coded.Usage("binary logs: %w", err)
	}
	base := ""
	numbers := make(map[string]uint64)
	for _, e := range entries {
		plain := strings.TrimSuffix(e.Name(), binlog.CompressedSuffix)
		stem, number, ok := binlog.SplitName(e.Name())
		if !ok {
			continue
		}
		info, err := os.Stat(filepath.Join(dir, e.Name())) // follows links
		if err != nil {
			return nil, 0, coded.Failed("binary logs: %w", err)
		}
		if !info.Mode().IsRegular() {
			continue
		}
		if base != "" && stem != base {
			return nil, 0, coded.Usage("%s has binary logs with two base names, %s and %s", dir, base, stem).WithHint("give a directory with the logs of only one server")
		}
		name := filepath.Join(dir, e.Name())
		if plain != e.Name() {
			if _, err := os.Stat(filepath.Join(dir, plain)); err == nil {
				continue // being compressed: use the uncompressed file
			}
		}
		base, names, numbers[name] = stem, append(names, name), number
	}
	if len(names) == 0 {
		return nil, 0, coded.Usage("%s has no binary logs", dir).WithHint("name the directory with files like binlog.000001")
	}
	// Sort by number, because sorting by name would put binlog.1000000 before binlog.999999.
	slices.SortFunc(names, func(a, b string) int { return cmp.Compare(numbers[a], numbers[b]) })
	first := firstNeeded(len(names), have, r.Until, func(i int) (binlog.Head, error) { return headOf(names[i]) })
	names = names[first:]
	for _, name := range names {
		bytes, err := binlog.UncompressedSize(name)
		if err != nil {
			return nil, 0, coded.Failed("binary logs: %s: %w", filepath.Base(name), err)
		}
		size += bytes
	}
	return names, size, nil
}

// firstNeeded returns the index of the first log that a replay must read. It skips the logs whose transactions are
// all in the backup's GTID set (have) and were all committed before the target (until).
func firstNeeded(logs int, have gtid.Set, until binlog.Until, head func(i int) (binlog.Head, error)) int {
	i := sort.Search(logs, func(i int) bool {
		h, err := head(i)
		late := !until.Time.IsZero() && !h.First.Before(until.Time)
		return err != nil || h.First.IsZero() || late || !have.Contains(h.Before)
	})
	return max(i-1, 0)
}

// stageLogs returns the binary log files to replay. It first downloads remote logs, and copies local logs that an agent might remove.
func (r *Restore) stageLogs(ctx context.Context, m *Restored, progress func(Progress)) ([]string, error) {
	if stored := r.storedLogs(); stored != nil {
		return r.fetchLogs(ctx, stored, m, progress)
	}
	for try := 1; ; try++ {
		names, _, err := r.logs(m.Executed)
		if err == nil {
			err = r.copyUncompressed(names)
		}
		if !errors.Is(err, fs.ErrNotExist) || try == stageTries {
			return names, err
		}
	}
}

// stageTries limits how often stageLogs starts over because an agent compressed a log that was about to be copied.
const stageTries = 5

// copyUncompressed copies an archive's last two log files and puts the copies' paths in names, because a running
// agent may compress and remove the originals. Binary logs that are not from an archive are read in place.
func (r *Restore) copyUncompressed(names []string) error {
	compressed := func(name string) bool { return strings.HasSuffix(name, binlog.CompressedSuffix) }
	if !r.temporary() && !slices.ContainsFunc(names, compressed) {
		return nil
	}
	dir := filepath.Join(r.dir(), "logs")
	for i, name := range names {
		if compressed(name) || i < len(names)-2 {
			continue
		}
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return err
		}
		names[i] = filepath.Join(dir, filepath.Base(name))
		if err := fsutil.Copy(name, names[i], os.O_TRUNC, 0o600); err != nil {
			return coded.Failed("copy the binary logs: %w", err)
		}
	}
	return nil
}

func headOf(name string) (binlog.Head, error) {
	f, err := os.Open(name)
	if err != nil {
		return binlog.Head{}, err
	}
	defer f.Close()
	return binlog.ReadHead(f, strings.HasSuffix(name, binlog.CompressedSuffix))
}

// prepare extracts the transactions to replay from the binary logs and stores them next to the restored data.
func (r *Restore) prepare(ctx context.Context, binlogs *mysqlctl.Binlogs, m *Restored, logs []string) (mysqlctl.Replayed, error) {
	found, err := binlogs.PrepareReplay(ctx, m.Executed, logs, r.Until)
	if r.Fallback && (errors.Is(err, binlog.ErrGap) || errors.Is(err, binlog.ErrUnreadable)) {
		m.LogDamage = err.Error()
		found, err = r.prepareIntact(ctx, binlogs, m, logs, err)
	}
	switch {
	case errors.Is(err, binlog.ErrGap):
		return found, coded.Refused(coded.CodeLogGap, "%w", err).WithHint("add the binary logs that hold the missing transactions, or use a newer backup")
	case errors.Is(err, binlog.ErrDiverged):
		return found, coded.Refused(coded.CodeBadLog, "%w", err).WithHint("use a backup and logs of the same cluster; after a failover that lost data, use an older backup")
	case errors.Is(err, binlog.ErrPastTarget):
		return found, tooLate(err)
	case errors.Is(err, binlog.ErrUnreadable) && slices.ContainsFunc(logs, binlog.IsEncrypted):
		return found, coded.Refused(coded.CodeBadLog, "%w", err).WithHint("encrypted binary logs can be read only by the server that wrote them: use an archive, or fetch the logs with `mysqlbinlog --read-from-remote-server --raw`")
	case errors.Is(err, binlog.ErrUnreadable):
		return found, coded.Refused(coded.CodeBadLog, "%w", err).WithHint("use another server's logs, or stop before the damage with --until or --fallback; `mysqlbinlog --verify-binlog-checksum` shows how far the log can be read")
	case err != nil:
		return found, coded.Failed("read the binary logs: %w", err)
	}
	return found, r.checkReached(m, found)
}

// prepareIntact prepares the replay again, up to the gap or damage that made it fail with the error cause.
func (r *Restore) prepareIntact(ctx context.Context, binlogs *mysqlctl.Binlogs, m *Restored, logs []string, cause error) (mysqlctl.Replayed, error) {
	bad := slices.IndexFunc(logs, func(name string) bool { return strings.HasPrefix(cause.Error(), filepath.Base(name)+": ") })
	if bad < 0 {
		return mysqlctl.Replayed{}, cause
	}
	intact := slices.Clone(logs[:bad])
	if part := filepath.Join(r.dir(), "intact"); errors.Is(cause, binlog.ErrUnreadable) && binlog.CopyIntact(logs[bad], part) == nil {
		intact = append(intact, part)
	}
	prepared, _ := filepath.Glob(filepath.Join(r.data(), "relay-bin.[0-9]*"))
	for _, name := range prepared {
		if err := os.Remove(name); err != nil {
			return mysqlctl.Replayed{}, err
		}
	}
	return binlogs.PrepareReplay(ctx, m.Executed, intact, r.Until)
}

// tooLate refuses a backup that already holds transactions after --until.
func tooLate(err error) error {
	return coded.Refused(coded.CodeTooLate, "the backup was taken after the point given by --until: %w", err).WithHint("use an older backup: `ha backup list`")
}

// replay makes the temporary server apply the transactions that prepare extracted from the binary logs.
func (r *Restore) replay(ctx context.Context, binlogs *mysqlctl.Binlogs, m *Restored, progress func(Progress)) error {
	all := m.Set.Beyond(m.Executed).Count()
	err := binlogs.Replay(ctx, m.Set, r.StartTimeout, func(left uint64) {
		progress(Progress{Phase: PhaseReplay, Done: int64(all - left), Total: int64(all)})
	})
	if err != nil && ctx.Err() == nil {
		hint := "if a transaction cannot be applied, stop the replay before it with --until GTID"
		if m.Abandoned != "" {
			hint = DescribeDivergence(*m)
		}
		return coded.Failed("%w", err).WithHint("%s", hint)
	}
	return err
}
