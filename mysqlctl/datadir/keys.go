package datadir

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// Offsets and values in the first page of an InnoDB tablespace.
const (
	pageTypeOffset   = 24
	pageTypeFSP      = 8
	spaceFlagsOffset = 54
	spaceEncrypted   = 1 << 13
	maxPageSize      = 64 << 10
	redoHeaderSize   = 2048
)

// keyHeader marks InnoDB's encryption information. It is followed by the number of the master key and
// the UUID of the server that created the key.
var keyHeader = []byte("lCC")

var keyUUID = regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)

// MasterKeys lists the keyring keys that the tablespaces and redo logs in a data directory are
// encrypted with. The server must have been shut down cleanly.
func MasterKeys(dataDir string) ([]string, error) {
	keys := map[string]bool{}
	buf := make([]byte, maxPageSize)
	err := filepath.WalkDir(dataDir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		head, err := encryptionHeader(path, buf)
		if key := masterKeyIn(head); key != "" {
			keys[key] = true
		}
		return err
	})
	return slices.Sorted(maps.Keys(keys)), err
}

// encryptionHeader returns the part of an InnoDB file that names its master key. It returns nil unless
// the file is a redo log or an encrypted tablespace.
func encryptionHeader(path string, buf []byte) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	name := filepath.Base(path)
	n, err := f.ReadAt(buf[:redoHeaderSize], 0)
	switch {
	case err != nil: // the file is too short to be a redo log or a tablespace
	case strings.HasPrefix(name, "#ib_redo") && !strings.HasSuffix(name, "_tmp"), name == "ib_logfile0":
		return buf[:n], nil
	case binary.BigEndian.Uint16(buf[pageTypeOffset:]) == pageTypeFSP && binary.BigEndian.Uint32(buf[spaceFlagsOffset:])&spaceEncrypted != 0 &&
		!strings.HasSuffix(name, ".dblwr"):
		if n, err = f.ReadAt(buf, 0); err == nil || errors.Is(err, io.EOF) {
			return buf[:n], nil
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return nil, err
}

func masterKeyIn(head []byte) string {
	for {
		_, rest, found := bytes.Cut(head, keyHeader)
		if !found || len(rest) < 4 {
			return ""
		}
		if number, uuid := binary.BigEndian.Uint32(rest), keyUUID.Find(rest[4:]); uuid != nil && number != 0 {
			return fmt.Sprintf("INNODBKey-%s-%d", uuid, number)
		}
		head = rest
	}
}
