package raftnode

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"io/fs"
	"os"

	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"
)

// ErrDamaged means that the content of the Raft store is corrupt.
var ErrDamaged = errors.New("the Raft store is damaged")

func damaged(path string, why error) error { return fmt.Errorf("%w: %s: %w", ErrDamaged, path, why) }

// checkFile verifies the page structure of a bbolt file before bbolt opens it. bbolt panics on a
// corrupt page, partly in goroutines of its own where the panic cannot be recovered.
func checkFile(path string) error {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	if unix.Flock(int(f.Fd()), unix.LOCK_SH|unix.LOCK_NB) != nil {
		return nil // another process holds the lock; opening the store reports that
	}
	defer unix.Flock(int(f.Fd()), unix.LOCK_UN) //nolint:errcheck // Close releases it too, unless a child process has just inherited it
	data, err := io.ReadAll(f)
	if err != nil || len(data) == 0 {
		return err
	}
	if err := checkPages(data); err != nil {
		return damaged(path, err)
	}
	return nil
}

// The layout of bbolt's file format, version 2.
const (
	boltMagic   = 0xED0CDAED
	pageHeader  = 16 // id (8), flags (2), count (2), overflow (4)
	elementSize = 16 // size of a branch or leaf element
	bucketSize  = 16 // root page (8), sequence (8); an inline page follows if the root is 0
	metaSize    = 64 // including the checksum (8) at its end
	branchFlag  = 0x01
	leafFlag    = 0x02
	metaFlag    = 0x04
	bucketFlag  = 0x01 // flag of a leaf element that holds a bucket
)

var native = binary.NativeEndian

// boltMeta holds the fields of a bbolt meta page that checkPages needs.
type boltMeta struct{ pageSize, root, pages, txid uint64 }

func readMeta(data []byte, offset uint64) (boltMeta, bool) {
	if uint64(len(data)) < offset+pageHeader+metaSize {
		return boltMeta{}, false
	}
	m := data[offset+pageHeader:][:metaSize]
	sum := fnv.New64a()
	_, _ = sum.Write(m[:metaSize-8]) // a hash never fails
	return boltMeta{pageSize: uint64(native.Uint32(m[8:])), root: native.Uint64(m[16:]), pages: native.Uint64(m[40:]), txid: native.Uint64(m[48:])},
		native.Uint32(m) == boltMagic && native.Uint64(m[metaSize-8:]) == sum.Sum64()
}

// checkPages checks every page that is reachable from the newest valid meta page, which is the one that bbolt uses.
func checkPages(data []byte) error {
	meta, valid := readMeta(data, 0)
	for size := uint64(1024); size <= 1<<16; size *= 2 {
		if second, ok := readMeta(data, size); ok && second.pageSize == size && (!valid || second.txid > meta.txid) {
			meta, valid = second, true
		}
	}
	switch {
	case !valid || meta.pageSize == 0:
		return errors.New("the file has no valid meta page")
	case meta.pages < 2 || meta.pages > uint64(len(data))/meta.pageSize:
		return fmt.Errorf("the file is truncated: its %d bytes cannot hold its %d pages", len(data), meta.pages)
	}
	for id := range uint64(2) {
		if page := data[id*meta.pageSize:]; native.Uint64(page) != id || native.Uint16(page[8:]) != metaFlag {
			return fmt.Errorf("meta page %d has a wrong header", id)
		}
	}
	w := pageWalker{data: data, meta: meta, seen: map[uint64]bool{0: true, 1: true}}
	return w.page(meta.root, nil, nil)
}

type pageWalker struct {
	data []byte
	meta boltMeta
	seen map[uint64]bool
}

// page checks a page and its descendants. Their keys must be in [low, high); nil means no bound.
func (w *pageWalker) page(id uint64, low, high []byte) error {
	if id >= w.meta.pages {
		return fmt.Errorf("page %d is beyond the end of the file", id)
	}
	page := w.data[id*w.meta.pageSize:]
	end := id + 1 + uint64(native.Uint32(page[12:]))
	if native.Uint64(page) != id || end > w.meta.pages {
		return fmt.Errorf("page %d has a wrong header", id)
	}
	for i := id; i < end; i++ {
		if w.seen[i] {
			return fmt.Errorf("page %d is used twice", i)
		}
		w.seen[i] = true
	}
	return w.elements(id, page[:(end-id)*w.meta.pageSize], low, high)
}

// elements checks the keys and values in page id, or in an inline bucket that is stored in that page.
func (w *pageWalker) elements(id uint64, page, low, high []byte) error {
	corrupt := fmt.Errorf("page %d has corrupt content", id)
	flags, count := native.Uint16(page[8:]), int(native.Uint16(page[10:]))
	branch := flags == branchFlag
	if !branch && flags != leafFlag || branch && count == 0 || pageHeader+count*elementSize > len(page) {
		return corrupt
	}
	keys, values := make([][]byte, count), make([][]byte, count)
	for i := range count {
		e := page[pageHeader+i*elementSize:]
		field := func(n int) uint64 { return uint64(native.Uint32(e[4*n:])) }
		pos, keySize, valueSize := field(1), field(2), field(3)
		if branch {
			pos, keySize, valueSize = field(0), field(1), 0
		}
		if keySize == 0 || pos+keySize+valueSize > uint64(len(e)) {
			return corrupt
		}
		keys[i], values[i] = e[pos:][:keySize], e[pos+keySize:][:valueSize]
		if bytes.Compare(keys[i], low) < 0 || i > 0 && bytes.Compare(keys[i], keys[i-1]) <= 0 || high != nil && bytes.Compare(keys[i], high) >= 0 {
			return corrupt
		}
	}
	for i, value := range values {
		e := page[pageHeader+i*elementSize:]
		var err error
		switch {
		case branch && i+1 < count:
			err = w.page(native.Uint64(e[8:]), keys[i], keys[i+1])
		case branch:
			err = w.page(native.Uint64(e[8:]), keys[i], high)
		case native.Uint32(e)&bucketFlag == 0:
		case len(value) >= bucketSize && native.Uint64(value) != 0:
			err = w.page(native.Uint64(value), nil, nil)
		case len(value) >= bucketSize+pageHeader && native.Uint16(value[bucketSize+8:]) == leafFlag:
			err = w.elements(id, value[bucketSize:], nil, nil)
		default:
			err = corrupt
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkEntries decodes the store's terms and log entries, to find corruption that would later make Raft panic.
func checkEntries(d *disk) (err error) {
	defer func() {
		if p := recover(); p != nil { // the decoders panic on short or malformed values
			err = fmt.Errorf("a value cannot be decoded: %v", p)
		}
	}()
	for _, key := range []string{keyTerm, keyVoteTerm, string(keyCommitted)} {
		if value, err := d.Get([]byte(key)); err == nil && len(value) != 8 {
			return fmt.Errorf("the value stored under the key %q is not a number", key)
		}
	}
	first, err := d.FirstIndex()
	if err != nil {
		return err
	}
	last, err := d.LastIndex()
	if err != nil || last == 0 {
		return err
	}
	// Check from the last entry back to the first gap. Installing a snapshot may leave obsolete entries before a gap.
	for index := last; index >= max(first, 1); index-- {
		var entry raft.Log
		switch err := d.GetLog(index, &entry); {
		case errors.Is(err, raft.ErrLogNotFound) && index != last:
			return nil
		case err != nil:
			return fmt.Errorf("entry %d: %w", index, err)
		case entry.Index != index || entry.Type > raft.LogConfiguration:
			return fmt.Errorf("log entry %d has a wrong index (%d) or type (%d)", index, entry.Index, entry.Type)
		case entry.Type == raft.LogConfiguration:
			raft.DecodeConfiguration(entry.Data)
		}
	}
	return nil
}
