// This file identifies a binary log file, in order to tell a purge from a reset of the binary logs.

package mysqlctl

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"

	"ha/internal/platform"
)

// BinlogMark identifies one binary log file by its path, creation time and size. The path alone is not enough,
// because RESET BINARY LOGS AND GTIDS creates a new file with the same name.
type BinlogMark struct {
	Path string `json:"path"`
	// Created encodes the file's creation time to the second. It is meant only to be compared for equality.
	Created string `json:"created"`
	Size    int64  `json:"size"`
}

// BinlogFate says whether a binary log file still exists, was removed or was replaced.
type BinlogFate int

// Values of BinlogFate.
const (
	BinlogKept     BinlogFate = iota
	BinlogRemoved             // a purge or a reset removed the file from the index and the disk
	BinlogReplaced            // a different file now has the same name
)

// BinlogSpan returns the path of the oldest binary log file and the identity of the newest. It runs no SQL.
func (s *Binlogs) BinlogSpan() (oldest string, newest BinlogMark, err error) {
	files, err := s.files.binlogFiles()
	if err != nil {
		return "", newest, err
	}
	if len(files) == 0 {
		return "", newest, errors.New("the binary log index is empty")
	}
	newest, err = markBinlog(files[len(files)-1])
	return files[0], newest, err
}

// FateOf reports whether the given binary log file was kept, removed or replaced. A file that was
// deleted by hand is still in the index and counts as kept. It runs no SQL.
func (s *Binlogs) FateOf(mark BinlogMark) (BinlogFate, error) {
	now, err := markBinlog(mark.Path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		files, err := s.files.binlogFiles()
		if err != nil || slices.Contains(files, mark.Path) {
			return BinlogKept, err
		}
		return BinlogRemoved, nil
	case err != nil:
		return BinlogKept, err
	case now.Created != mark.Created || now.Size < mark.Size:
		return BinlogReplaced, nil
	}
	return BinlogKept, nil
}

func markBinlog(path string) (BinlogMark, error) {
	f, err := os.Open(path)
	if err != nil {
		return BinlogMark{}, err
	}
	defer f.Close()
	var head [8]byte // the magic number, and the time of the format description event
	if _, err := io.ReadFull(f, head[:]); err != nil {
		return BinlogMark{}, fmt.Errorf("read %s: %w", path, err)
	}
	info, err := f.Stat()
	if err != nil {
		return BinlogMark{}, err
	}
	mark := BinlogMark{Path: path, Created: hex.EncodeToString(head[:]), Size: info.Size()}
	const encryptedMagic = 0xfd // an encrypted file hides the timestamp
	if head[0] == encryptedMagic {
		if sec, ok := platform.BirthTime(f); ok {
			mark.Created = fmt.Sprint(sec)
		}
	}
	return mark, nil
}
