package pack

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"

	"ha/internal/crypt"
)

// Packer produces the objects of a packed backup from a directory that does not change.
// After Plan, its Write methods are safe for concurrent use, and each may be repeated.
type Packer struct {
	dir     string
	to      crypt.Recipients
	entries []entry
	blocks  int64
	sums    *os.File // becomes the blocks object

	changed bitmap        // the blocks that an incremental backup stores; nil in a full backup
	starts  []int64       // the first block of each part, and then the end of the last part
	summed  []atomic.Bool // for each part, whether sums has the checksums of its blocks
}

// NewPacker lists the files in dir. It creates the file scratch, which the caller removes after Close.
func NewPacker(dir, scratch string, to crypt.Recipients) (*Packer, error) {
	p := &Packer{dir: dir, to: to}
	err := fs.WalkDir(os.DirFS(dir), ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || path == "." {
			return err
		}
		info, err := d.Info()
		switch {
		case err != nil:
			return err
		case d.IsDir():
			p.entries = append(p.entries, entry{Path: path, Dir: true})
		case info.Mode().IsRegular():
			p.entries = append(p.entries, entry{Path: path, Size: info.Size()})
		default:
			return fmt.Errorf("%s is neither a file nor a directory", path)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	p.blocks = number(p.entries)
	p.sums, err = os.OpenFile(scratch, os.O_CREATE|os.O_TRUNC|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	for i := range p.entries {
		e := &p.entries[i]
		if _, err := p.sums.WriteAt(e.recordHead(), e.sums-recordHead); err != nil {
			return nil, errors.Join(err, p.Close())
		}
	}
	return p, nil
}

// Close releases the scratch file.
func (p *Packer) Close() error { return p.sums.Close() }

// Size returns the number of files and their total size.
func (p *Packer) Size() (files int, bytes int64) {
	for _, e := range p.entries {
		if !e.Dir {
			files, bytes = files+1, bytes+e.Size
		}
	}
	return files, bytes
}

// Plan divides the data into parts, and returns their number and the bytes of data in them. base is the blocks object of
// the base backup, or nil for a full backup. With a base, Plan reads all data and calls progress concurrently.
func (p *Packer) Plan(ctx context.Context, base *io.SectionReader, progress func(n int64)) (parts int, size int64, err error) {
	p.changed, p.starts = nil, nil
	if base != nil {
		if err := p.sumAll(ctx, progress); err != nil {
			return 0, 0, err
		}
		p.changed, err = p.compare(base)
		if err != nil {
			return 0, 0, fmt.Errorf("compare with the base backup: %w", err)
		}
	}
	stored := 0
	for _, e := range p.entries {
		for n := range e.blocks() {
			if !p.stores(e.first + n) {
				continue
			}
			if stored%partBlocks == 0 {
				p.starts = append(p.starts, e.first+n)
			}
			stored, size = stored+1, size+min(BlockSize, e.Size-n*BlockSize)
		}
	}
	parts = len(p.starts)
	p.starts, p.summed = append(p.starts, p.blocks), make([]atomic.Bool, parts)
	return parts, size, nil
}

func (p *Packer) stores(block int64) bool { return p.changed == nil || p.changed.has(block) }

// sumAll computes the checksums of all blocks.
func (p *Packer) sumAll(ctx context.Context, progress func(n int64)) error {
	var starts []int64
	for from := int64(0); from < p.blocks; from += partBlocks {
		starts = append(starts, from)
	}
	return InParallel(ctx, starts, func(ctx context.Context, from int64) error {
		buf := chunks.Get().(*chunk)
		defer chunks.Put(buf)
		for _, r := range p.runs(from, min(from+partBlocks, p.blocks)) {
			if err := p.read(ctx, r, buf, true, io.Discard); err != nil {
				return err
			}
			progress(r.Length)
		}
		return nil
	})
}

// compare returns the blocks whose checksums differ from those in base.
func (p *Packer) compare(base *io.SectionReader) (bitmap, error) {
	records, err := listRecords(base)
	if err != nil {
		return nil, err
	}
	changed := newBitmap(p.blocks)
	now, then := bufio.NewReader(nil), bufio.NewReader(nil)
	var a, b blockSum
	for _, e := range p.entries {
		old := records[sumOf([]byte(e.Path))]
		now.Reset(io.NewSectionReader(p.sums, e.sums, e.blocks()*sumSize))
		then.Reset(io.NewSectionReader(base, old.offset, old.blocks*sumSize))
		for n := int64(0); e.Size > 0 && n < e.blocks(); n++ {
			_, err := io.ReadFull(now, a[:])
			if err == nil && n < old.blocks {
				_, err = io.ReadFull(then, b[:])
			}
			if err != nil {
				return nil, err
			}
			if n >= old.blocks || a != b {
				changed.add(e.first + n)
			}
		}
	}
	return changed, nil
}

// record locates the checksums of one file in a blocks object.
type record struct{ offset, blocks int64 }

// listRecords returns the records of a blocks object by the checksum of their path.
func listRecords(r *io.SectionReader) (map[blockSum]record, error) {
	records := map[blockSum]record{}
	var head [recordHead]byte
	for offset := int64(0); offset < r.Size(); {
		if _, err := r.ReadAt(head[:], offset); err != nil {
			return nil, err
		}
		offset += recordHead
		blocks := binary.BigEndian.Uint64(head[sumSize:])
		if blocks > uint64(r.Size()-offset)/sumSize {
			return nil, io.ErrUnexpectedEOF
		}
		records[blockSum(head[:sumSize])] = record{offset, int64(blocks)}
		offset += int64(blocks) * sumSize
	}
	return records, nil
}

// read copies a run of blocks to w. If sum is set, it also stores their checksums.
func (p *Packer) read(ctx context.Context, r run, buf *chunk, sum bool, w io.Writer) error {
	var sums bytes.Buffer
	if r.Length == 0 {
		empty := sumOf(nil)
		_, err := p.sums.WriteAt(empty[:], r.entry.sums)
		return err
	}
	f, err := os.Open(filepath.Join(p.dir, filepath.FromSlash(r.Path)))
	if err != nil {
		return err
	}
	defer f.Close()
	for done := int64(0); done < r.Length && ctx.Err() == nil; done += int64(len(buf)) {
		data := buf[:min(int64(len(buf)), r.Length-done)]
		if _, err := f.ReadAt(data, r.Offset+done); err != nil {
			return &fs.PathError{Op: "read", Path: f.Name(), Err: err}
		}
		for i := 0; sum && i < len(data); i += BlockSize {
			s := sumOf(data[i:min(i+BlockSize, len(data))])
			sums.Write(s[:])
		}
		if _, err := w.Write(data); err != nil {
			return err
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	_, err = p.sums.WriteAt(sums.Bytes(), r.entry.sums+r.Offset/BlockSize*sumSize)
	return err
}
