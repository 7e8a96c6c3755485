// Package disktest makes a real directory behave like the disk of a host that can lose power. It learns from
// [fsutil.Sync] which data are durable. Changes to directories count as durable at once.
package disktest

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"

	"ha/internal/fsutil"
)

// smallFile is the size up to which a file may be overwritten in place. Larger files are taken to grow only at their end.
const smallFile = 16 << 10

var disks sync.Map // *Disk by its directory

var observe = sync.OnceFunc(func() {
	fsutil.ObserveSyncs(func(f *os.File) error {
		for dir := filepath.Dir(f.Name()); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
			if d, found := disks.Load(dir); found {
				return d.(*Disk).sync(f)
			}
		}
		return nil
	})
})

// Config configures a Disk. All paths that it passes are relative to Dir.
type Config struct {
	Dir string
	// Ignore reports whether an entry of Dir is left alone, for example because a library syncs it.
	Ignore func(name string) bool
	// BeforeSync may delay a sync, or make it fail.
	BeforeSync func(path string) error
	// Synced gets the bytes that a sync has added to the durable part of a file.
	Synced func(path string, added []byte)
}

// Disk records what is durable in one directory.
type Disk struct {
	cfg Config

	mu      sync.Mutex
	durable map[uint64]durable // by inode
	image   map[string]file    // nil unless the writer has been cut off
}

// durable is a file's state at its last sync.
type durable struct {
	size    int64
	content []byte // nil for a large file
}

// file is a file or directory in an image of the disk.
type file struct {
	mode    fs.FileMode
	content []byte
	durable durable
}

// New begins to watch a directory. Close the disk when the test ends.
func New(c Config) *Disk {
	observe()
	d := &Disk{cfg: c, durable: map[uint64]durable{}}
	disks.Store(c.Dir, d)
	return d
}

// Close stops watching the directory.
func (d *Disk) Close() { disks.Delete(d.cfg.Dir) }

func inode(info fs.FileInfo) uint64 { return info.Sys().(*syscall.Stat_t).Ino }

func (d *Disk) sync(f *os.File) error {
	path, err := filepath.Rel(d.cfg.Dir, f.Name())
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if err := d.cfg.BeforeSync(path); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.image != nil { // the writer is dead
		return nil
	}
	was, now := d.durable[inode(info)], durable{size: info.Size()}
	from := min(was.size, now.size)
	if now.size <= smallFile {
		from = 0
	}
	added, err := readRange(f.Name(), from, now.size)
	if err != nil { // the file was removed while it was open
		return nil
	}
	if now.size <= smallFile {
		now.content = added
	}
	d.durable[inode(info)] = now
	d.cfg.Synced(path, added)
	return nil
}

func readRange(name string, from, to int64) ([]byte, error) {
	f, err := os.Open(name) // the writer's descriptor may not allow reading
	if err != nil {
		return nil, err
	}
	defer f.Close()
	part := make([]byte, to-from)
	_, err = io.ReadFull(io.NewSectionReader(f, from, to-from), part)
	return part, err
}

// walk calls visit for the directories and regular files that the disk covers, parents first.
func (d *Disk) walk(visit func(path string, info fs.FileInfo) error) error {
	return filepath.Walk(d.cfg.Dir, func(path string, info fs.FileInfo, err error) error {
		if errors.Is(err, fs.ErrNotExist) || path == d.cfg.Dir {
			return nil
		}
		if err != nil {
			return err
		}
		top, _, _ := strings.Cut(strings.TrimPrefix(path, d.cfg.Dir+"/"), "/")
		switch {
		case d.cfg.Ignore(top) && info.IsDir():
			return filepath.SkipDir
		case d.cfg.Ignore(top), !info.IsDir() && !info.Mode().IsRegular():
			return nil
		}
		return visit(path, info)
	})
}

// CutOff notes the files as they are now, when their writer is killed. Goroutines cannot be killed, so it may go on
// writing until Restore undoes that. No write may be in progress.
func (d *Disk) CutOff() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.image != nil {
		return nil
	}
	d.image = map[string]file{}
	return d.walk(func(path string, info fs.FileInfo) (err error) {
		f := file{mode: info.Mode(), durable: d.durable[inode(info)]}
		if !info.IsDir() {
			f.content, err = os.ReadFile(path)
		}
		d.image[path] = f
		return err
	})
}

// LosePower is like CutOff, but also drops data that were not synced. keep returns how many of a file's n unsynced bytes
// at its end have reached the disk anyway.
func (d *Disk) LosePower(keep func(n int) int) error {
	if err := d.CutOff(); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for path, f := range d.image {
		synced := min(int(f.durable.size), len(f.content))
		end := f.content[synced:]
		end = end[:keep(len(end))]
		if f.durable.content != nil && int(f.durable.size) == synced {
			f.content = append(f.durable.content[:synced:synced], end...)
		} else {
			f.content = f.content[:synced+len(end)]
		}
		f.durable = durable{size: int64(len(f.content))}
		if len(f.content) <= smallFile {
			f.durable.content = f.content
		}
		d.image[path] = f
	}
	return nil
}

// Restore puts the files back as they were at CutOff or LosePower. Call it when the killed writer has ended.
func (d *Disk) Restore() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.image == nil {
		return nil
	}
	err := d.walk(func(path string, _ fs.FileInfo) error {
		if _, existed := d.image[path]; existed {
			return nil
		}
		return os.RemoveAll(path)
	})
	clear(d.durable)
	for path, f := range d.image {
		err = errors.Join(err, d.put(path, f))
	}
	d.image = nil
	return err
}

func (d *Disk) put(path string, f file) error {
	if f.mode.IsDir() {
		return os.MkdirAll(path, f.mode.Perm())
	}
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o750), os.WriteFile(path, f.content, f.mode.Perm())); err != nil {
		return err
	}
	info, err := os.Stat(path)
	if err == nil {
		d.durable[inode(info)] = f.durable
	}
	return err
}
