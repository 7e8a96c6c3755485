// This file makes a piece from a range of a log file, and compresses and encrypts it.

package archive

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/klauspost/compress/zstd"

	"ha/backup/objects"
	"ha/internal/crypt"
	"ha/internal/history"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/logstore"
	"ha/xtra"
)

// cutter makes pieces from the unencrypted log files in a directory.
type cutter struct {
	dir        Dir
	work       string // directory for temporary files, on this host
	recipients crypt.Recipients
	line       history.Line
}

// size returns the uncompressed size of a log file.
func (c cutter) size(ctx context.Context, number int) (int64, error) {
	return c.dir.Size(ctx, filepath.Base(logstore.Name("", number)))
}

// put stores the piece p. before is the GTID set that precedes it; it is not used at the start of a file.
func (c cutter) put(ctx context.Context, store objects.Store, p piece, before gtid.Set) (h header, err error) {
	if err := xtra.CheckSpace(c.work, 2*p.size()); err != nil {
		return h, err
	}
	work, err := os.MkdirTemp(c.work, "")
	if err != nil {
		return h, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(work)) }()
	log := filepath.Join(work, "log")
	if err := c.extract(ctx, p, before, log); err != nil {
		return h, fmt.Errorf("read %s: %w", logstore.Name(string(c.dir), p.number), err)
	}
	if h, err = describe(ctx, log); err != nil {
		return h, fmt.Errorf("%s: %w", logstore.Name(string(c.dir), p.number), err)
	}
	body, err := os.Create(filepath.Join(work, "body"))
	if err != nil {
		return h, err
	}
	defer body.Close()
	sum := sha256.New()
	if err := c.pack(io.MultiWriter(body, sum), log); err != nil {
		return h, err
	}
	h.Bytes, err = body.Seek(0, io.SeekCurrent)
	if err != nil {
		return h, err
	}
	h.Cluster, h.History = c.line.Current().Cluster, c.line.Current().ID
	h.Recipients, h.SHA256 = c.recipients, hex.EncodeToString(sum.Sum(nil))
	return h, putPiece(ctx, store, p, &h, io.NewSectionReader(body, 0, h.Bytes))
}

const (
	// A request is abandoned after requestTimeout plus the time that its data take at slowestRate, and then repeated.
	requestTimeout = 10 * time.Second
	slowestRate    = 64 << 10 // bytes per second
)

func putPiece(ctx context.Context, store objects.Store, p piece, h *header, body io.Reader) error {
	line, err := h.line()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout+time.Duration(h.Bytes/slowestRate)*time.Second)
	defer cancel()
	return store.Put(ctx, p.name(), io.MultiReader(bytes.NewReader(line), body), int64(len(line))+h.Bytes)
}

// copyPiece copies a piece without decrypting it.
func copyPiece(ctx context.Context, from, to objects.Store, p piece) (header, error) {
	r, err := openPiece(ctx, from, p.name())
	if err != nil {
		return header{}, err
	}
	defer r.Close()
	if err := r.explain(nil); err != nil { // a damaged piece must not replace the intact ones that it was merged from
		return header{}, err
	}
	again, err := openPiece(ctx, from, p.name())
	if err != nil {
		return header{}, err
	}
	defer again.Close()
	return again.header, putPiece(ctx, to, p, &again.header, again)
}

// extract writes the transactions of p to a new binary log.
func (c cutter) extract(ctx context.Context, p piece, before gtid.Set, name string) error {
	file, err := c.dir.Open(ctx, filepath.Base(logstore.Name("", p.number)))
	if err != nil {
		return err
	}
	defer file.Close()
	var in io.Reader = file
	if f, ok := file.(*os.File); ok && strings.HasSuffix(f.Name(), binlog.CompressedSuffix) {
		z, err := zstd.NewReader(f, zstd.WithDecoderConcurrency(1))
		if err != nil {
			return err
		}
		defer z.Close()
		in = z
	}
	if p.from > 0 {
		if err := beginAt(in, p.from, before, name); err != nil {
			return err
		}
	}
	out, err := os.OpenFile(name, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	_, err = io.CopyN(out, in, p.size())
	return errors.Join(err, out.Close())
}

// formatWithin is how much of the start of a log is read to get its Format_description event.
const formatWithin = 4 << 10

// beginAt creates an empty log in the format of the log in, and advances in to the offset from.
func beginAt(in io.Reader, from int64, before gtid.Set, name string) error {
	start := make([]byte, min(from, formatWithin))
	if _, err := io.ReadFull(in, start); err != nil {
		return err
	}
	if err := os.WriteFile(name, start, 0o600); err != nil {
		return err
	}
	format, err := binlog.ReadFormat(name)
	if err != nil {
		return err
	}
	w, err := binlog.Create(name, format, before)
	if err != nil {
		return err
	}
	if file, ok := in.(io.Seeker); ok {
		_, err = file.Seek(from, io.SeekStart)
	} else {
		_, err = io.CopyN(io.Discard, in, from-int64(len(start)))
	}
	return errors.Join(err, w.Close())
}

// describe verifies a log's checksums, and returns its GTID sets and times.
func describe(ctx context.Context, log string) (h header, err error) {
	h.Format = pieceFormat
	h.Before, h.After, err = binlog.Verify(ctx, log, -1)
	if err != nil {
		return h, err
	}
	var times binlog.Times
	_, err = binlog.ReadTransactions(log, func(t binlog.TxHeader, _, _ int64) error {
		times.Add(t)
		h.Last = t.At.UTC()
		if h.First.IsZero() {
			h.First = h.Last
		}
		return nil
	})
	h.Runs = times.Runs()
	return h, err
}

// pack compresses and encrypts a file.
func (c cutter) pack(out io.Writer, name string) error {
	in, err := os.Open(name)
	if err != nil {
		return err
	}
	defer in.Close()
	var info fs.FileInfo
	if info, err = in.Stat(); err != nil {
		return err
	}
	encrypted, err := c.recipients.Encrypt(out)
	if err != nil {
		return err
	}
	z, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<20), zstd.WithLowerEncoderMem(true))
	if err != nil {
		return err
	}
	z.ResetContentSize(encrypted, info.Size())
	_, err = io.Copy(z, in)
	return errors.Join(err, z.Close(), encrypted.Close())
}
