package s3

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"ha/backup/archive"
	"ha/internal/schedule"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

// Logs is one binary log archive in the object store. Each archive has a directory named after its id,
// because the log files of different archives may have the same names.
type Logs struct {
	store *Store
	id    string
}

// Logs returns the archive with the given id.
func (s *Store) Logs(id string) *Logs { return &Logs{s, id} }

// String returns the archive's location.
func (l *Logs) String() string { return l.store.where(l.key("")) }

func (l *Logs) key(name string) string { return path.Join(logsDir, l.id, name) }

// Archives lists the archives in the store, most recently written first.
func (s *Store) Archives(ctx context.Context) ([]*Logs, error) {
	all, err := s.list(ctx, logsDir+"/")
	if err != nil {
		return nil, err
	}
	last := map[string]time.Time{}
	for _, o := range all {
		if id := path.Base(path.Dir(o.name)); o.at.After(last[id]) {
			last[id] = o.at
		}
	}
	var out []*Logs
	for id := range last {
		out = append(out, s.Logs(id))
	}
	slices.SortFunc(out, func(a, b *Logs) int { return last[b.id].Compare(last[a.id]) })
	return out, nil
}

func (l *Logs) files(ctx context.Context) ([]object, error) {
	all, err := l.store.list(ctx, l.key("")+"/")
	for i := range all {
		all[i].name = path.Base(all[i].name)
	}
	return all, err
}

// Names lists the log files. A log that is stored both compressed and uncompressed is listed only as compressed.
func (l *Logs) Names(ctx context.Context) ([]string, error) {
	all, err := l.files(ctx)
	if err != nil {
		return nil, err
	}
	var out []string
	for _, o := range all {
		compressed := func(p object) bool { return p.name == o.name+binlog.CompressedSuffix }
		if !slices.ContainsFunc(all, compressed) {
			out = append(out, o.name)
		}
	}
	slices.SortFunc(out, archive.Compare)
	return out, nil
}

// Open opens an archived binary log for reading.
func (l *Logs) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	return l.store.get(ctx, l.key(name))
}

// Remove deletes a binary log from the object store.
func (l *Logs) Remove(ctx context.Context, name string) error {
	return l.store.remove(ctx, l.key(name))
}

// End returns the commit time of a binary log's last transaction. S3 does not record the GTID set, so set is empty.
func (l *Logs) End(ctx context.Context, name string) (set gtid.Set, at time.Time, err error) {
	text, err := l.store.metadata(ctx, l.key(name), endKey)
	if err != nil {
		return set, at, err
	}
	if at, err = time.Parse(time.RFC3339Nano, text); err == nil {
		return set, at, nil
	}
	h, err := archive.Head(ctx, l, name)
	return set, h.First, err
}

func (l *Logs) completeKey() string { return path.Join(completeDir, l.id+".json") }

// Complete downloads the record that states up to what time the archive contains every transaction.
func (l *Logs) Complete(ctx context.Context) (c archive.Complete, err error) {
	in, err := l.store.get(ctx, l.completeKey())
	if err != nil {
		return c, err
	}
	defer in.Close()
	err = json.NewDecoder(in).Decode(&c)
	return c, err
}

func (l *Logs) unloggedKey() string { return path.Join(completeDir, l.id+".unlogged.json") }

// Unlogged returns the last uploaded list of periods in which data bypassed the binary log.
func (l *Logs) Unlogged(ctx context.Context) (spans []archive.Span, err error) {
	in, err := l.store.get(ctx, l.unloggedKey())
	if err != nil {
		return nil, err
	}
	defer in.Close()
	if err = json.NewDecoder(in).Decode(&spans); minio.ToErrorResponse(err).Code == minio.NoSuchKey {
		return nil, nil
	}
	return spans, l.store.failed("read", err)
}

// copyUnlogged uploads the list of periods in which data bypassed the binary log, unless the stored list is current.
func (l *Logs) copyUnlogged(ctx context.Context, dir archive.Dir) error {
	spans, err := dir.Unlogged(ctx)
	if err != nil || len(spans) == 0 {
		return err
	}
	if there, _ := l.Unlogged(ctx); len(there) == len(spans) && there[len(there)-1].To.Equal(spans[len(spans)-1].To) {
		return nil
	}
	return l.store.putJSON(ctx, l.unloggedKey(), spans)
}

// Prune removes the binary logs that no backup needs. It also deletes every archive that has had no uploads since
// the time old, except this node's archive, whose id is own.
func (s *Store) Prune(ctx context.Context, backups []schedule.Backup, old time.Time, own string) error {
	all, err := s.Archives(ctx)
	if err != nil {
		return err
	}
	for _, l := range all {
		files, err := l.files(ctx)
		if err != nil {
			return err
		}
		if l.id != own && !slices.ContainsFunc(files, func(o object) bool { return o.at.After(old) }) {
			_ = l.store.remove(ctx, l.completeKey()) // the object may not exist
			_ = l.store.remove(ctx, l.unloggedKey())
			for _, o := range files {
				if err := l.Remove(ctx, o.name); err != nil {
					return err
				}
			}
			continue
		}
		if _, err := archive.Prune(ctx, l, backups); err != nil {
			return err
		}
	}
	return nil
}

// Fetch downloads a file into dir.
func (l *Logs) Fetch(ctx context.Context, name, dir string) error {
	_, err := l.store.fetch(ctx, l.key(name), filepath.Join(dir, name), func(int64) {})
	return err
}

// CopyFrom uploads the files of a local archive that the store lacks, oldest first. If tail is
// set, it also uploads the last file, which is still being written.
func (l *Logs) CopyFrom(ctx context.Context, dir archive.Dir, tail bool) error {
	// A failure to upload the list of unlogged writes must not prevent the upload of the binary logs.
	return errors.Join(l.copyUnlogged(ctx, dir), l.copyLogs(ctx, dir, tail))
}

func (l *Logs) copyLogs(ctx context.Context, dir archive.Dir, tail bool) error {
	names, err := dir.Names(ctx)
	if err != nil {
		return err
	}
	there, err := l.files(ctx)
	if err != nil {
		return err
	}
	size := func(name string) int64 {
		i := slices.IndexFunc(there, func(o object) bool { return o.name == name })
		if i < 0 {
			return -1
		}
		return there[i].size
	}
	gone := func(name string) bool { // reports whether the log was already uploaded and then pruned
		return len(there) > 0 && !slices.ContainsFunc(there, func(o object) bool { return archive.Compare(o.name, name) <= 0 })
	}
	for i, name := range names {
		plain, compressed := strings.CutSuffix(name, binlog.CompressedSuffix)
		if gone(name) {
			continue
		}
		if !compressed && (i < len(names)-1 || !tail) { // not compressed yet; later files must wait for it
			break
		}
		var end time.Time
		if compressed && size(name) < 0 && i < len(names)-1 { // the next log's first commit gives this log's end time
			if h, err := archive.Head(ctx, dir, names[i+1]); err == nil && !h.First.IsZero() {
				end = h.First.Add(-time.Microsecond)
			}
		}
		if err := l.copyFile(ctx, string(dir), name, size(name), end); err != nil {
			return fmt.Errorf("copy %s: %w", filepath.Join(string(dir), name), err)
		}
		if compressed && size(plain) >= 0 {
			if err := l.Remove(ctx, plain); err != nil {
				return err
			}
		}
	}
	if !tail {
		return nil
	}
	if c, _ := dir.Complete(ctx); !c.Until.IsZero() { // the binary logs can be restored without this record
		return l.store.putJSON(ctx, l.completeKey(), c)
	}
	return nil
}

// copyFile uploads a binary log unless its size equals there, the size of the copy in the object store.
// If end is not zero, it is saved with the object as the log's end time.
func (l *Logs) copyFile(ctx context.Context, dir, name string, there int64, end time.Time) error {
	from := filepath.Join(dir, name)
	in, err := os.Open(from)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // the file was compressed after it was listed
	}
	if err != nil {
		return err
	}
	defer in.Close()
	info, err := in.Stat()
	if err != nil || info.Size() == there {
		return err
	}
	if !strings.HasSuffix(name, binlog.CompressedSuffix) {
		if _, at, err := binlog.ReadEnd(from); err == nil {
			end = at
		}
	}
	metadata := map[string]string{}
	if !end.IsZero() {
		metadata[endKey] = end.UTC().Format(time.RFC3339Nano)
	}
	return l.store.put(ctx, l.key(name), io.NewSectionReader(in, 0, info.Size()), info.Size(), metadata)
}
