package pack

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"

	"github.com/klauspost/compress/zstd"

	"ha/internal/crypt"
	"ha/internal/platform"
	"ha/xtra"
)

var decoders = sync.Pool{New: func() any {
	z, _ := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(false), zstd.WithDecoderMaxWindow(8<<20)) // these options are valid
	return z
}}

// unpacker restores the newest backup of a chain. It reads the parts of all backups in any order, and writes a
// block only if it has the checksum that the newest backup lists for it. So it ignores outdated blocks, and
// the result is correct as soon as every block has been found.
type unpacker struct {
	keys     crypt.IdentityFile
	dir      string // "" to write nothing
	entries  []entry
	byPath   map[string]*entry
	sums     *os.File // the blocks object of the newest backup
	progress func(n int64)

	mu    sync.Mutex
	found bitmap
}

// CheckKeys returns an HA-BACKUP-KEY error unless keys can decrypt the whole chain.
func (c Chain) CheckKeys(keys crypt.IdentityFile) error {
	for _, b := range c {
		if err := keys.Opens(b.Packed.Recipients, "the backup "+b.Dir); err != nil {
			return err
		}
	}
	return nil
}

// Unpack writes the data of the chain's first backup to the empty directory dir, and verifies every block. It does not sync
// the files. If dir is "", it only verifies. progress receives the bytes that were restored, one call at a time.
func (c Chain) Unpack(ctx context.Context, keys crypt.IdentityFile, dir string, progress func(n int64)) (err error) {
	if err := c.CheckKeys(keys); err != nil {
		return err
	}
	u := &unpacker{keys: keys, dir: dir, progress: progress}
	u.sums, err = os.CreateTemp(dir, ".ha-blocks-")
	if err != nil {
		return err
	}
	defer u.sums.Close()
	if err := os.Remove(u.sums.Name()); err != nil { // the open file stays usable, and nothing is left after a crash
		return err
	}
	if err := u.begin(ctx, c[0]); err != nil {
		return err
	}
	parts := func(p *xtra.Packed) []string { return Names(p)[:p.Parts] }
	err = c.each(ctx, parts, func(ctx context.Context, b *Member, name string) error {
		return u.decrypt(ctx, b, name, func(r io.Reader) error { return u.part(ctx, r) })
	})
	if err != nil {
		return err
	}
	for _, e := range u.entries {
		for n := int64(0); n*BlockSize < e.Size; n++ {
			if !u.found.has(e.first + n) {
				return &DamageError{c[0].Dir, fmt.Errorf("%s %w: no backup of the chain has the block at offset %d", e.Path, xtra.ErrDiffers, n*BlockSize)}
			}
		}
	}
	return nil
}

// decrypt passes the decrypted contents of an object to use.
func (u *unpacker) decrypt(ctx context.Context, b *Member, name string, use func(io.Reader) error) error {
	return b.Read(ctx, name, func(r io.Reader) (err error) {
		if len(b.Packed.Recipients) > 0 {
			if r, err = u.keys.Decrypt(r, b.Dir+"/"+name); err != nil {
				return err
			}
		}
		return use(r)
	})
}

// decompress passes the decompressed contents of r to use, and reads the rest so that zstd's checksum is verified.
func decompress(r io.Reader, use func(io.Reader) error) error {
	z := decoders.Get().(*zstd.Decoder)
	defer decoders.Put(z)
	if err := z.Reset(r); err != nil {
		return err
	}
	if err := use(z); err != nil {
		return err
	}
	_, err := io.Copy(io.Discard, z)
	return err
}

// begin reads the list of files and their checksums, and creates the files.
func (u *unpacker) begin(ctx context.Context, b *Member) error {
	if err := b.LoadSums(ctx); err != nil {
		return err
	}
	err := u.decrypt(ctx, b, ContentsName(b.Packed), func(r io.Reader) error {
		return decompress(r, func(r io.Reader) error { return json.NewDecoder(r).Decode(&u.entries) })
	})
	if err != nil {
		return err
	}
	err = b.Read(ctx, BlocksName, func(r io.Reader) error {
		_, err := io.Copy(u.sums, r)
		return err
	})
	if err != nil {
		return err
	}
	u.byPath = make(map[string]*entry, len(u.entries))
	for i := range u.entries {
		e := &u.entries[i]
		if !filepath.IsLocal(filepath.FromSlash(e.Path)) || e.Size < 0 || e.Size > b.Bytes {
			return b.damaged(ContentsName(b.Packed), fmt.Sprintf("it has the invalid entry %q", e.Path))
		}
		u.byPath[e.Path] = e
		if err := cmp.Or(ctx.Err(), u.create(e)); err != nil {
			return err
		}
	}
	u.found = newBitmap(number(u.entries))
	return nil
}

func (u *unpacker) create(e *entry) error {
	name := filepath.Join(u.dir, filepath.FromSlash(e.Path))
	switch {
	case u.dir == "":
		return nil
	case e.Dir:
		return os.Mkdir(name, 0o750)
	}
	f, err := os.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o640)
	if err != nil {
		return err
	}
	return errors.Join(f.Truncate(e.Size), f.Close())
}

// part restores the blocks of one decrypted part.
func (u *unpacker) part(ctx context.Context, r io.Reader) error {
	var head struct{ Magic, Size uint32 }
	if err := binary.Read(r, binary.LittleEndian, &head); err != nil {
		return err
	}
	if head.Magic != skippableFrame || head.Size > maxExtentList {
		return errors.New("a part does not begin with its list of files")
	}
	list := make([]byte, head.Size)
	if _, err := io.ReadFull(r, list); err != nil {
		return err
	}
	var extents []extent
	if err := json.Unmarshal(list, &extents); err != nil {
		return err
	}
	buf := chunks.Get().(*chunk)
	defer chunks.Put(buf)
	return decompress(r, func(r io.Reader) error {
		for _, x := range extents {
			if err := u.extent(ctx, x, r, buf); err != nil {
				return err
			}
		}
		return nil
	})
}

// extent reads one range of a file from r, and writes the blocks that belong to the newest backup.
func (u *unpacker) extent(ctx context.Context, x extent, r io.Reader, buf *chunk) (err error) {
	e := u.byPath[x.Path]
	if e == nil || x.Length <= 0 || x.Offset < 0 || x.Offset >= e.Size { // deleted or truncated since
		_, err := io.CopyN(io.Discard, r, x.Skip+x.Length)
		return err
	}
	if _, err := io.CopyN(io.Discard, r, x.Skip); err != nil {
		return err
	}
	var out *os.File
	if u.dir != "" {
		if out, err = os.OpenFile(filepath.Join(u.dir, filepath.FromSlash(e.Path)), os.O_WRONLY, 0); err != nil {
			return err
		}
		defer func() { err = cmp.Or(err, out.Close()) }()
	}
	for done := int64(0); done < x.Length; done += int64(len(buf)) {
		data := buf[:min(int64(len(buf)), x.Length-done)]
		if _, err := io.ReadFull(r, data); err != nil {
			return err
		}
		if err := cmp.Or(ctx.Err(), u.write(out, e, x.Offset+done, data)); err != nil {
			return err
		}
	}
	if out != nil && x.Length >= int64(len(buf)) { // see xtra.Paced for the reason
		platform.Writeback(out, x.Offset, x.Length, true)
	}
	return nil
}

// write writes the blocks of data that have the expected checksums.
func (u *unpacker) write(out *os.File, e *entry, offset int64, data []byte) error {
	first := offset / BlockSize
	count := min(int64(len(data)+BlockSize-1)/BlockSize, e.blocks()-first)
	if count <= 0 {
		return nil
	}
	sums, err := readSums(u.sums, e.sums+first*sumSize, count)
	if err != nil {
		return fmt.Errorf("read the checksums of %s: %w", e.Path, err)
	}
	span := func(from, to int64) []byte { return data[from*BlockSize : min(to*BlockSize, int64(len(data)))] }
	for from, n := int64(0), int64(0); n <= count; n++ {
		if n < count && sumOf(span(n, n+1)) == blockSum(sums[n*sumSize:]) {
			continue
		}
		if from < n && out != nil {
			if _, err := out.WriteAt(span(from, n), offset+from*BlockSize); err != nil {
				return err
			}
		}
		u.markFound(e, first+from, first+n)
		from = n + 1
	}
	return nil
}

// markFound records that the blocks of e in the range [from, to) are restored.
func (u *unpacker) markFound(e *entry, from, to int64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	var added int64
	for n := from; n < to; n++ {
		if !u.found.has(e.first + n) {
			u.found.add(e.first + n)
			added += min(BlockSize, e.Size-n*BlockSize)
		}
	}
	u.progress(added)
}
