// Package pack writes and reads packed backups, which are compressed and may be encrypted and incremental.
//
// A packed backup consists of these objects. Those marked with * are compressed with zstd and then, if the
// backup has recipients, encrypted with age.
//
//	part-0000001.tar.zst*  up to 7.5 MiB of data; the parts of a full backup together form a tar archive
//	part-0000001.zst*      in an incremental backup, blocks that differ from the base backup
//	contents.json.zst*     the names and sizes of all files and directories
//	blocks                 a checksum for each block of all files, changed or not
//	SHA256SUMS             the checksums of the objects above, in the format of sha256sum
//	manifest.json          written last, by the caller
//
// Each part begins with a skippable zstd frame that lists the ranges of files in it, so parts can be written
// and restored in any order. The blocks object is not encrypted, because a host without the private key needs it
// to make the next incremental backup. It has no file names.
package pack

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"ha/internal/crypt"
	"ha/xtra"
)

const (
	// BlockSize is the unit in which changes are detected. It is InnoDB's default page size.
	BlockSize = 16 << 10
	// partBlocks is the number of blocks in a part. Each worker holds a whole part in memory, and one S3 request uploads it.
	partBlocks = 480
	// MaxPart is room for a part whose data cannot be compressed.
	MaxPart = 8 << 20
	// chunkBlocks is the number of blocks that are read or written at a time.
	chunkBlocks = 32
	// Workers is the number of parts that are transferred at the same time.
	Workers = 4

	// BlocksName is the name of the object with the checksums of all blocks.
	BlocksName = "blocks"
	// SumsName is the name of the object with the checksums of the other objects.
	SumsName = xtra.PackedSums

	skippableFrame = 0x184D2A50 // the magic number of a frame that zstd ignores
	maxExtentList  = 16 << 20
)

// PartName returns the name of part n, counted from 0.
func PartName(p *xtra.Packed, n int) string {
	if p.Base == "" {
		return sealedName(p, fmt.Sprintf("part-%07d.tar", n+1))
	}
	return sealedName(p, fmt.Sprintf("part-%07d", n+1))
}

// ContentsName returns the name of the list of files.
func ContentsName(p *xtra.Packed) string { return sealedName(p, "contents.json") }

func sealedName(p *xtra.Packed, name string) string {
	if len(p.Recipients) > 0 {
		return name + ".zst" + crypt.Suffix
	}
	return name + ".zst"
}

// Names lists the objects that SHA256SUMS covers.
func Names(p *xtra.Packed) []string {
	names := make([]string, 0, p.Parts+2)
	for n := range p.Parts {
		names = append(names, PartName(p, n))
	}
	return append(names, ContentsName(p), BlocksName)
}

// CheckSizes returns xtra.ErrDiffers if the objects with the given sizes cannot be the complete backup.
func CheckSizes(p *xtra.Packed, sizes map[string]int64) error {
	var total int64
	for _, name := range append(Names(p), SumsName) {
		size, ok := sizes[name]
		if !ok {
			return fmt.Errorf("%s %w: it is missing", name, xtra.ErrDiffers)
		}
		total += size
	}
	if total != p.Stored {
		return fmt.Errorf("its size %w: it has %d bytes, not %d; `ha backup verify` names the damaged file", xtra.ErrDiffers, total, p.Stored)
	}
	return nil
}

// Sums maps the name of an object to its SHA-256 in hexadecimal.
type Sums map[string]string

// Text returns the contents of SHA256SUMS.
func (s Sums) Text() []byte {
	var text []byte
	for _, name := range slices.Sorted(maps.Keys(s)) {
		text = fmt.Appendf(text, "%s  %s\n", s[name], name)
	}
	return text
}

func parseSums(text []byte) Sums {
	s := Sums{}
	for line := range strings.Lines(string(text)) {
		sum, name, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "  ")
		s[name] = sum
	}
	return s
}

// extent is a range of a file that a part contains.
type extent struct {
	Path   string `json:"path"`
	Offset int64  `json:"offset"` // a multiple of BlockSize
	Length int64  `json:"length"`
	Skip   int64  `json:"skip,omitempty"` // the bytes of tar headers and padding between the previous extent and this one
}

// entry is a file or a directory.
type entry struct {
	Path string `json:"path"` // relative, with slashes
	Size int64  `json:"size"`
	Dir  bool   `json:"dir,omitempty"`

	first int64 // the number of its first block, counted over all entries
	sums  int64 // the offset of its first checksum in the blocks object
}

// blocks returns the number of blocks. A directory or an empty file has one empty block.
func (e *entry) blocks() int64 { return max(1, (e.Size+BlockSize-1)/BlockSize) }

// The blocks object has a record for each entry, in the order of the contents: the checksum of the
// path, the number of blocks (8 bytes, big-endian), and the checksum of each block.
const (
	sumSize    = 16
	recordHead = sumSize + 8
)

type blockSum [sumSize]byte

// sumOf returns the first half of the SHA-256 of data.
func sumOf(data []byte) blockSum {
	sum := sha256.Sum256(data)
	return blockSum(sum[:sumSize])
}

func (e *entry) recordHead() []byte {
	path := sumOf([]byte(e.Path))
	return binary.BigEndian.AppendUint64(path[:], uint64(e.blocks()))
}

// number gives the entries their block numbers and their offsets in the blocks object. It returns the number of blocks.
func number(entries []entry) (blocks int64) {
	for i := range entries {
		e := &entries[i]
		e.first, e.sums = blocks, int64(i+1)*recordHead+blocks*sumSize
		blocks += e.blocks()
	}
	return blocks
}

// bitmap is a set of block numbers.
type bitmap []uint64

func newBitmap(blocks int64) bitmap { return make(bitmap, (blocks+63)/64) }
func (b bitmap) has(n int64) bool   { return b[n/64]&(1<<(n%64)) != 0 }
func (b bitmap) add(n int64)        { b[n/64] |= 1 << (n % 64) }

// readSums reads the checksums of count blocks that begin at offset.
func readSums(r io.ReaderAt, offset, count int64) ([]byte, error) {
	sums := make([]byte, count*sumSize)
	_, err := r.ReadAt(sums, offset)
	return sums, err
}
