// This file keeps the latest logs open, so that they stay readable after mysqld has deleted them.

package commits

import (
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"ha/mysqlctl/binlog"
)

const (
	// shortTail is how much of the logs is read first, and longTail how much if that does not answer a question.
	shortTail = 1 << 20
	longTail  = 64 << 20
	maxFiles  = 64
	// keepFor is how long deleted files and what was read from them are kept.
	keepFor = time.Minute
)

// heldLogs holds the files with the last longTail bytes of a log.
type heldLogs struct {
	mu    sync.Mutex
	files []*heldFile // oldest first
}

type heldFile struct {
	*os.File
	info   os.FileInfo
	listed time.Time // when it was last part of the log
}

// update opens the new files among paths, given oldest first, and closes those that are no longer needed.
func (h *heldLogs) update(now time.Time, paths []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	var size int64
	end := len(h.files)
	for _, path := range slices.Backward(paths[max(0, len(paths)-maxFiles):]) {
		info, err := os.Stat(path)
		if err != nil {
			continue // a missing file shows as a gap in the GTIDs
		}
		// Names are used again after the log is reset.
		if i := slices.IndexFunc(h.files, func(f *heldFile) bool { return os.SameFile(f.info, info) }); i >= 0 {
			h.files[i].info, h.files[i].listed, end = info, now, i
		} else if f, err := os.Open(path); err == nil {
			h.files = slices.Insert(h.files, end, &heldFile{f, info, now})
		}
		size += info.Size()
		if size >= longTail {
			break
		}
	}
	size = 0
	for i, f := range slices.Backward(h.files) {
		if size >= longTail || len(h.files)-i > maxFiles || now.Sub(f.listed) > keepFor {
			_ = f.Close()
			h.files = slices.Delete(h.files, i, i+1)
		}
		size += f.info.Size()
	}
}

// read reads the last tail bytes. The result is valid even with an error.
func (h *heldLogs) read(tail int64) (binlog.Authors, error) {
	h.mu.Lock()
	var files []*io.SectionReader
	for _, f := range h.files {
		if info, err := f.Stat(); err == nil {
			files = append(files, io.NewSectionReader(f, 0, info.Size()))
		}
	}
	h.mu.Unlock()
	return binlog.ReadAuthors(files, tail)
}

func (h *heldLogs) close() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, f := range h.files {
		_ = f.Close()
	}
	h.files = nil
}
