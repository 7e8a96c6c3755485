package s3

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/klauspost/compress/zstd"
	"github.com/minio/minio-go/v7"

	"ha/backup/archive"
	"ha/backup/objects"
	"ha/internal/crypt"
	"ha/mysqlctl/binlog"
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

// Archives returns the archives in the store.
func (s *Store) Archives(ctx context.Context, keys crypt.IdentityFile) (out []archive.Logs, err error) {
	ids := map[string]bool{}
	for _, dir := range []string{logsDir, archive.PiecesDir} {
		all, err := s.list(ctx, dir+"/")
		if err != nil {
			return nil, err
		}
		for _, o := range all {
			ids[path.Base(path.Dir(o.name))] = true
		}
	}
	for _, id := range slices.Sorted(maps.Keys(ids)) {
		out = append(out, s.Logs(id, keys))
	}
	return out, nil
}

func (l *logFiles) key(name string) string { return path.Join(logsDir, l.id, name) }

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

// Remove deletes a binary log from the object store. It first deletes an uncompressed copy, which would otherwise appear.
func (l *logFiles) Remove(ctx context.Context, name string) error {
	if plain, ok := strings.CutSuffix(name, binlog.CompressedSuffix); ok {
		if err := l.store.remove(ctx, l.key(plain)); err != nil {
			return err
		}
	}
	return l.store.remove(ctx, l.key(name))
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

// RemoveRecords deletes the records of an archive that has no logs left.
func (l *logFiles) RemoveRecords(ctx context.Context) error {
	return errors.Join(l.store.remove(ctx, l.completeKey()), l.store.remove(ctx, l.unloggedKey()))
}
