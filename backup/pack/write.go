package pack

import (
	"archive/tar"
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"sort"
	"sync"
	"time"

	"github.com/klauspost/compress/zstd"
)

const tarBlock = 512

type chunk [chunkBlocks * BlockSize]byte

var (
	chunks   = sync.Pool{New: func() any { return new(chunk) }}
	encoders = sync.Pool{New: func() any {
		z, _ := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), // these options are valid
			zstd.WithWindowSize(1<<20), zstd.WithAllLitEntropyCompression(true))
		return z
	}}
)

// run is a sequence of consecutive blocks of one entry.
type run struct {
	extent
	entry  *entry
	before []byte // the tar padding and header that precede the blocks
}

// runs returns the stored blocks with numbers in the range [from, to).
func (p *Packer) runs(from, to int64) (out []run) {
	i := sort.Search(len(p.entries), func(i int) bool { return p.entries[i].first > from }) - 1
	for ; i < len(p.entries) && p.entries[i].first < to; i++ {
		e := &p.entries[i]
		for n := max(from-e.first, 0); n < min(to-e.first, e.blocks()); n++ {
			if !p.stores(e.first + n) {
				continue
			}
			if last := len(out) - 1; last < 0 || out[last].entry != e || out[last].Offset+out[last].Length != n*BlockSize {
				out = append(out, run{extent: extent{Path: e.Path, Offset: n * BlockSize}, entry: e})
			}
			out[len(out)-1].Length += min(BlockSize, e.Size-n*BlockSize)
		}
	}
	return out
}

// addTar puts tar headers and padding between the runs of a part, and returns the bytes that follow the last run.
func addTar(runs []run, lastPart bool) (after []byte, err error) {
	now := time.Now().Truncate(time.Second)
	for i := range runs {
		r, before := &runs[i], bytes.NewBuffer(after)
		if r.Offset == 0 {
			h := tar.Header{Typeflag: tar.TypeReg, Name: r.Path, Size: r.entry.Size, Mode: 0o640, ModTime: now}
			if r.entry.Dir {
				h.Typeflag = tar.TypeDir
				h.Name = r.Path + "/"
				h.Mode = 0o750
			}
			if err := tar.NewWriter(before).WriteHeader(&h); err != nil {
				return nil, fmt.Errorf("%s: %w", r.Path, err)
			}
		}
		r.before, r.Skip = before.Bytes(), int64(before.Len())
		after = make([]byte, -r.Length&(tarBlock-1)) // only the end of a file needs padding, because BlockSize is a multiple of tarBlock
	}
	if lastPart {
		after = append(after, make([]byte, 2*tarBlock)...)
	}
	return after, nil
}

// WritePart writes part n, counted from 0.
func (p *Packer) WritePart(ctx context.Context, w io.Writer, n int) (err error) {
	if n < 0 || n >= len(p.summed) {
		return fmt.Errorf("the backup has no part %d", n+1)
	}
	runs, full := p.runs(p.starts[n], p.starts[n+1]), p.changed == nil
	var after []byte
	if full {
		if after, err = addTar(runs, n == len(p.summed)-1); err != nil {
			return err
		}
	}
	list, err := json.Marshal(runs) // only the fields of extent are exported
	if err != nil {
		return err
	}
	frame := binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32(nil, skippableFrame), uint32(len(list)))
	buf := chunks.Get().(*chunk)
	defer chunks.Put(buf)
	return p.seal(w, append(frame, list...), func(z io.Writer) error {
		for _, r := range runs {
			if _, err := z.Write(r.before); err != nil {
				return err
			}
			if err := p.read(ctx, r, buf, full, z); err != nil {
				return err
			}
		}
		p.summed[n].Store(true)
		_, err := z.Write(after)
		return err
	})
}

// WriteContents writes the list of files.
func (p *Packer) WriteContents(w io.Writer) error {
	return p.seal(w, nil, func(z io.Writer) error { return json.NewEncoder(z).Encode(p.entries) })
}

// WriteBlocks writes the checksums of all blocks. Every part must have been written before.
func (p *Packer) WriteBlocks(w io.Writer) error {
	for n := range p.summed {
		if !p.summed[n].Load() {
			return fmt.Errorf("part %d has not been written yet", n+1)
		}
	}
	_, err := io.Copy(w, io.NewSectionReader(p.sums, 0, int64(len(p.entries))*recordHead+p.blocks*sumSize))
	return err
}

// seal encrypts head, followed by the compressed output of write.
func (p *Packer) seal(w io.Writer, head []byte, write func(io.Writer) error) error {
	sealed, err := p.to.Encrypt(w)
	if err != nil {
		return err
	}
	if _, err := sealed.Write(head); err != nil {
		return err
	}
	z := encoders.Get().(*zstd.Encoder)
	defer encoders.Put(z)
	z.Reset(sealed)
	if err := write(z); err != nil {
		return err
	}
	if err := z.Close(); err != nil {
		return err
	}
	return sealed.Close()
}
