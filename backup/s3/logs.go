package s3

import (
	"context"
	"encoding/json"
	"io"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/minio/minio-go/v7"

	"ha/backup/archive"
	"ha/backup/objects"
	"ha/internal/config"
	"ha/internal/crypt"
	"ha/internal/schedule"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

// logFiles holds the whole log files that older releases uploaded for one archive.
type logFiles struct {
	store *Store
	id    string
}

// Logs returns the archive with the given id. Each archive has its own directory, because the log files of
// different archives may have the same names. keys is needed only to read encrypted logs.
func (s *Store) Logs(id string, keys crypt.IdentityFile) *archive.Stored {
	dir := path.Join(archive.PiecesDir, id)
	return archive.NewStored(s.where(dir), &logFiles{s, id}, objects.Sub(s.Objects(), dir), keys)
}

// ArchivesOf returns the archives in a configuration's directory and bucket, the one with the most recent
// transaction first. If the bucket cannot be read, it returns the directory's archive together with the error.
func ArchivesOf(ctx context.Context, cfg *config.Config) ([]archive.Logs, error) {
	var all []archive.Logs
	if _, err := os.Stat(cfg.Archive.Dir); err == nil {
		all = append(all, archive.Open(cfg.Archive.Dir, cfg.Backup.Identities()))
	}
	store, err := OpenConfigured(&cfg.Backup)
	if store != nil {
		var found map[string][]object
		found, err = store.archives(ctx)
		for _, id := range slices.Sorted(maps.Keys(found)) {
			all = append(all, store.Logs(id, cfg.Backup.Identities()))
		}
	}
	archive.LatestFirst(ctx, all)
	return all, err
}

func (l *logFiles) key(name string) string { return path.Join(logsDir, l.id, name) }

// archives returns the objects of each archive in the store, by the archive's id.
func (s *Store) archives(ctx context.Context) (map[string][]object, error) {
	found := map[string][]object{}
	for _, dir := range []string{logsDir, archive.PiecesDir} {
		all, err := s.list(ctx, dir+"/")
		if err != nil {
			return nil, err
		}
		for _, o := range all {
			id := path.Base(path.Dir(o.name))
			found[id] = append(found[id], o)
		}
	}
	return found, nil
}

func (l *logFiles) files(ctx context.Context) ([]object, error) {
	all, err := l.store.list(ctx, l.key("")+"/")
	for i := range all {
		all[i].name = path.Base(all[i].name)
	}
	return all, err
}

// Names lists the log files. A log that is stored both compressed and uncompressed is listed only as compressed.
func (l *logFiles) Names(ctx context.Context) ([]string, error) {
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
func (l *logFiles) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	return l.store.Objects().Open(ctx, l.key(name))
}

// Size returns the uncompressed size of a log. For a compressed log, it reads only the first bytes.
func (l *logFiles) Size(ctx context.Context, name string) (int64, error) {
	o, err := l.store.client.GetObject(ctx, l.store.bucket, l.store.prefix+l.key(name), minio.GetObjectOptions{})
	if err != nil {
		return 0, l.store.failed("read", err)
	}
	defer o.Close()
	info, err := o.Stat()
	if err != nil || !strings.HasSuffix(name, binlog.CompressedSuffix) {
		return info.Size, l.store.failed("read", err)
	}
	start := make([]byte, zstd.HeaderMaxSize)
	n, _ := o.ReadAt(start, 0) // the download reports any error
	var h zstd.Header
	if h.Decode(start[:n]) == nil && h.HasFCS {
		return int64(h.FrameContentSize), nil
	}
	return info.Size, nil
}

// Remove deletes a binary log from the object store.
func (l *logFiles) Remove(ctx context.Context, name string) error {
	return l.store.remove(ctx, l.key(name))
}

// End returns the commit time of a binary log's last transaction. S3 does not record the GTID set, so set is empty.
func (l *logFiles) End(ctx context.Context, name string) (set gtid.Set, at time.Time, err error) {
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

func (l *logFiles) completeKey() string { return path.Join(completeDir, l.id+".json") }

// Complete downloads the record that states up to what time the archive contains every transaction.
func (l *logFiles) Complete(ctx context.Context) (c archive.Complete, err error) {
	in, err := l.store.get(ctx, l.completeKey())
	if err != nil {
		return c, err
	}
	defer in.Close()
	err = json.NewDecoder(in).Decode(&c)
	return c, err
}

func (l *logFiles) unloggedKey() string { return path.Join(completeDir, l.id+".unlogged.json") }

// Unlogged returns the last uploaded list of periods in which data bypassed the binary log.
func (l *logFiles) Unlogged(ctx context.Context) (spans []archive.Span, err error) {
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

// Prune removes the binary logs that no backup needs. It also deletes every archive that has had no uploads since
// the time old, except this node's archive, whose id is own.
func (s *Store) Prune(ctx context.Context, backups []schedule.Backup, old time.Time, own string) error {
	all, err := s.archives(ctx)
	if err != nil {
		return err
	}
	for id, stored := range all {
		if id == own || slices.ContainsFunc(stored, func(o object) bool { return o.at.After(old) }) {
			if _, err := archive.Prune(ctx, s.Logs(id, ""), backups, archive.KeepNone); err != nil {
				return err
			}
			continue
		}
		files := logFiles{s, id}
		_ = s.remove(ctx, files.completeKey()) // the object may not exist
		_ = s.remove(ctx, files.unloggedKey())
		for _, o := range stored {
			if err := s.remove(ctx, o.name); err != nil {
				return err
			}
		}
	}
	return nil
}
