// This file searches the error log from where an earlier search has ended, across rotations.

package process

import (
	"bufio"
	"bytes"
	"cmp"
	"compress/gzip"
	"errors"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// maxLogLine is the length above which a line is searched in pieces.
const maxLogLine = 64 << 10

// LogCursor says how far the error log was searched. It identifies the file by its contents, because a rotation may
// rename, copy or compress it.
type LogCursor struct {
	Offset   int64  `json:"offset"`
	Length   int64  `json:"length"`   // how many bytes before Offset the checksum covers
	Checksum uint32 `json:"checksum"` // of those bytes
	Modified int64  `json:"modified"` // the file's time, in nanoseconds
}

// Far reports whether it is worth storing c in place of an earlier cursor.
func (c LogCursor) Far(earlier LogCursor) bool {
	return c != earlier && (earlier == LogCursor{} || c.Offset < earlier.Offset || c.Offset-earlier.Offset > logTail)
}

// lastLine returns the last wanted line after the cursor, or "", and the next cursor. It includes the rotated logs in
// the same directory. With the zero cursor or with tailOnly, it searches at most logTail bytes of the current log.
func lastLine(logFile string, from LogCursor, tailOnly bool, wanted func(line []byte) bool) (line string, next LogCursor) {
	tailOnly = tailOnly || from == LogCursor{}
	st, err := os.Stat(logFile)
	switch {
	case err == nil && !st.Mode().IsRegular(), err == nil && from.atEndOf(st):
		return "", from
	case err == nil && tailOnly:
		if st.Size() < from.Offset || st.Size()-from.Offset > logTail {
			from = LogCursor{Offset: max(0, st.Size()-logTail)}
		}
		if line, next, err = searchLog(logFile, from, wanted); err != nil {
			return "", LogCursor{}
		}
		return line, next
	case tailOnly:
		return "", LogCursor{Modified: time.Now().UnixNano()}
	case from.Length > 0:
		if line, next, err = searchLog(logFile, from, wanted); err == nil {
			return line, next
		}
	}
	next = from
	for _, name := range logsSince(logFile, from) {
		found, end, err := searchLog(name, from, wanted)
		if errors.Is(err, errOtherLog) {
			found, end, err = searchLog(name, LogCursor{}, wanted)
		}
		if errors.Is(err, fs.ErrNotExist) { // a rotation is under way
			break
		}
		if line = cmp.Or(found, line); err == nil {
			next = end
		}
	}
	return line, next
}

func (c LogCursor) atEndOf(log fs.FileInfo) bool {
	return log.ModTime().UnixNano() == c.Modified && (c.Offset > 0 && log.Size() == c.Offset || filepath.Ext(log.Name()) == ".gz")
}

// rotatedSuffix matches what logrotate adds to a log's name.
var rotatedSuffix = regexp.MustCompile(`^([-._](old|[-_.\d]+))?(\.gz)?$`)

// logsSince lists the current and rotated logs that may have lines after the cursor, oldest first. It omits an empty
// log, because mysqld writes to the renamed one until it is told to reopen it.
func logsSince(logFile string, c LogCursor) (names []string) {
	entries, _ := os.ReadDir(filepath.Dir(logFile))
	times := map[string]int64{}
	for _, e := range entries {
		suffix, ok := strings.CutPrefix(e.Name(), filepath.Base(logFile))
		if !ok || !rotatedSuffix.MatchString(suffix) {
			continue
		}
		name := logFile + suffix
		st, err := os.Stat(name)
		if _, compressing := times[strings.TrimSuffix(name, ".gz")]; err != nil || compressing && suffix != ".gz" {
			continue
		}
		times[name] = st.ModTime().UnixNano()
		if st.Mode().IsRegular() && st.Size() > 0 && !c.atEndOf(st) && (suffix == "" || times[name] >= c.Modified) {
			names = append(names, name)
		}
	}
	slices.SortFunc(names, func(a, b string) int { return cmp.Or(cmp.Compare(times[a], times[b]), strings.Compare(b, a)) })
	return names
}

var errOtherLog = errors.New("the cursor belongs to another log")

// searchLog is lastLine for one file.
func searchLog(name string, c LogCursor, wanted func(line []byte) bool) (line string, next LogCursor, err error) {
	f, err := os.Open(name)
	if err != nil {
		return "", c, err
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil {
		return "", c, err
	}
	var in io.Reader = io.NewSectionReader(f, c.Offset-c.Length, max(0, st.Size()-c.Offset+c.Length))
	if filepath.Ext(name) == ".gz" {
		if in, err = gzip.NewReader(f); err != nil {
			return "", c, err
		}
		_, _ = io.CopyN(io.Discard, in, c.Offset-c.Length) // the checksum shows if the file is shorter
	}
	sum := crc32.NewIEEE()
	if _, err := io.CopyN(sum, in, c.Length); err != nil || sum.Sum32() != c.Checksum {
		return "", c, errOtherLog
	}
	c.Modified = st.ModTime().UnixNano()
	for lines := bufio.NewReaderSize(in, maxLogLine); ; {
		l, err := lines.ReadSlice('\n')
		if errors.Is(err, io.EOF) {
			return line, c, nil
		} else if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
			return line, c, err
		}
		c.Offset, c.Length, c.Checksum = c.Offset+int64(len(l)), int64(len(l)), crc32.ChecksumIEEE(l)
		if wanted(l) {
			line = strings.ToValidUTF8(string(bytes.TrimSpace(l)), "?")
		}
	}
}
