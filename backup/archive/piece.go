// This file defines the format of a piece, which is a stored range of a log file.

package archive

import (
	"bufio"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"time"

	"hash/crc32"

	"ha/backup/objects"
	"ha/internal/crypt"
	"ha/internal/history"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/logstore"
)

// PiecesDir holds the pieces: directly in archive.dir, and in one subdirectory per archive in a bucket.
const PiecesDir = "pieces"

const (
	pieceFormat = 1
	pieceName   = "binlog.%06d.%012d-%012d.piece"
	maxHeader   = 16 << 20 // GTID sets can be long
)

// ErrDamaged means that a piece does not match its checksums.
var ErrDamaged = errors.New("damaged")

// piece identifies a range of bytes of one log file. The object consists of a line with the header, followed by
// a complete binary log that holds the transactions of the range, compressed and possibly encrypted.
type piece struct {
	number   int
	from, to int64
}

func (p piece) name() string         { return fmt.Sprintf(pieceName, p.number, p.from, p.to) }
func (p piece) size() int64          { return p.to - p.from }
func (p piece) end() logstore.Extent { return logstore.Extent{Number: p.number, Size: p.to} }

func (p piece) covers(o piece) bool { return p.number == o.number && p.from <= o.from && o.to <= p.to }

func parsePiece(name string) (p piece, ok bool) {
	_, err := fmt.Sscanf(name, "binlog.%d.%d-%d.piece", &p.number, &p.from, &p.to)
	return p, err == nil && p.name() == name
}

// IsPiece reports whether a name from [Logs.Names] is that of a piece rather than a whole file.
func IsPiece(name string) bool {
	_, ok := parsePiece(name)
	return ok
}

// Number returns the sequence number of the log file that a name from [Logs.Names] belongs to.
func Number(name string) int {
	if p, ok := parsePiece(name); ok {
		return p.number
	}
	_, n, _ := binlog.SplitName(name)
	return int(n)
}

// listPieces returns the pieces in a store.
func listPieces(ctx context.Context, store objects.Store) ([]piece, error) {
	all, err := store.List(ctx, "")
	var out []piece
	for _, o := range all {
		if p, ok := parsePiece(o.Name); ok {
			out = append(out, p)
		}
	}
	return out, err
}

// current returns the pieces in order, without those that were merged into a larger one.
func current(all []piece) (out []piece) {
	for _, p := range slices.SortedFunc(slices.Values(all), func(a, b piece) int {
		return cmp.Or(cmp.Compare(a.number, b.number), cmp.Compare(a.from, b.from), cmp.Compare(b.to, a.to))
	}) {
		if len(out) == 0 || !out[len(out)-1].covers(p) {
			out = append(out, p)
		}
	}
	return out
}

// header describes a piece. It is not encrypted, so it must never contain row data.
type header struct {
	Format     int              `json:"format"`
	Cluster    string           `json:"cluster,omitempty"` // empty, like History, before release 0.4.0
	History    string           `json:"history,omitempty"`
	Before     gtid.Set         `json:"gtids_before"`
	After      gtid.Set         `json:"gtids_after"`
	First      time.Time        `json:"first_commit,omitzero"`
	Last       time.Time        `json:"last_commit,omitzero"`
	Runs       []binlog.Run     `json:"runs,omitempty"` // nil before release 0.5.0
	Recipients crypt.Recipients `json:"recipients,omitempty"`
	// Bytes and SHA256 describe what follows the header, so that damage can be distinguished from a wrong key.
	Bytes  int64  `json:"bytes"`
	SHA256 string `json:"sha256"`
}

// headerLine is the first line of a piece.
type headerLine struct {
	Header json.RawMessage `json:"header"`
	CRC32  uint32          `json:"crc32"`
}

func (h *header) line() ([]byte, error) {
	text, err := json.Marshal(h)
	if err == nil {
		text, err = json.Marshal(headerLine{text, crc32.ChecksumIEEE(text)})
	}
	return append(text, '\n'), err
}

// pieceReader reads what follows a piece's header. It returns ErrDamaged instead of io.EOF if the checksum is wrong.
type pieceReader struct {
	header
	io.Closer
	where string
	rest  io.Reader
	read  int64
	sum   func([]byte) []byte
}

func openPiece(ctx context.Context, store objects.Store, name string) (*pieceReader, error) {
	r := &pieceReader{where: store.String() + "/" + name}
	in, err := store.Open(ctx, name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s is missing: %w", r.where, fs.ErrNotExist)
	}
	if err != nil {
		return nil, err
	}
	limited := &io.LimitedReader{R: in, N: maxHeader}
	buffered := bufio.NewReader(limited)
	text, err := buffered.ReadBytes('\n')
	var line headerLine
	switch {
	case err != nil && !errors.Is(err, io.EOF):
	case err != nil, json.Unmarshal(text, &line) != nil, crc32.ChecksumIEEE(line.Header) != line.CRC32, json.Unmarshal(line.Header, &r.header) != nil:
		err = fmt.Errorf("%s is %w: its first line is not a valid header", r.where, ErrDamaged)
	case r.Format != pieceFormat:
		err = fmt.Errorf("%s has format %d, which needs a newer release of ha", r.where, r.Format)
	}
	if err != nil {
		return nil, errors.Join(err, in.Close())
	}
	sum := sha256.New()
	limited.N = r.Bytes + 1
	r.Closer, r.rest, r.sum = in, io.TeeReader(buffered, sum), sum.Sum
	return r, nil
}

func (r *pieceReader) Read(p []byte) (int, error) {
	n, err := r.rest.Read(p)
	r.read += int64(n)
	switch {
	case !errors.Is(err, io.EOF):
	case r.read < r.Bytes:
		err = fmt.Errorf("%s is %w: it is truncated after %d of %d bytes", r.where, ErrDamaged, r.read, r.Bytes)
	case hex.EncodeToString(r.sum(nil)) != r.SHA256:
		err = fmt.Errorf("%s is %w: its SHA-256 sum is wrong", r.where, ErrDamaged)
	}
	return n, err
}

// explain returns the damage that caused err, or else err. It reads the rest of the piece.
func (r *pieceReader) explain(err error) error {
	if _, damage := io.Copy(io.Discard, r); damage != nil {
		return damage
	}
	return err
}

// decrypted returns the compressed log.
func (r *pieceReader) decrypted(keys crypt.IdentityFile) (io.Reader, error) {
	if len(r.Recipients) == 0 {
		return r, nil
	}
	if err := keys.Opens(r.Recipients, r.where); err != nil {
		return nil, err
	}
	plain, err := keys.Decrypt(r, r.where)
	if err != nil {
		return nil, r.explain(err)
	}
	return plain, nil
}

// logReader reads the log in a piece, and blames errors on the piece if it is damaged.
type logReader struct {
	log   io.Reader
	piece *pieceReader
	done  func()
}

func (r logReader) Read(p []byte) (int, error) {
	n, err := r.log.Read(p)
	if err != nil {
		err = r.piece.explain(err)
	}
	return n, err
}

func (r logReader) Close() error {
	r.done()
	return r.piece.Close()
}

func readHeader(ctx context.Context, store objects.Store, name string) (header, error) {
	r, err := openPiece(ctx, store, name)
	if err != nil {
		return header{}, err
	}
	return r.header, r.Close()
}

// stateFile is the only object among the pieces that is ever replaced.
const stateFile = "state.json"

// state is written after the pieces that it describes.
type state struct {
	// Last names the newest piece. Without it, the loss of that piece would go unnoticed.
	Last     string       `json:"last,omitempty"`
	After    gtid.Set     `json:"gtids_after,omitzero"` // of that piece
	Line     history.Line `json:"histories,omitempty"`
	Complete Complete     `json:"complete,omitzero"`
	Unlogged []Span       `json:"unlogged,omitempty"`
}

// readState returns the zero state if there is none.
func readState(ctx context.Context, store objects.Store) (s state, err error) {
	text, err := objects.Read(ctx, store, stateFile)
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err == nil && json.Unmarshal(text, &s) != nil {
		err = fmt.Errorf("%s/%s is %w", store, stateFile, ErrDamaged)
	}
	return s, err
}
