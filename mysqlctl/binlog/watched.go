package binlog

import (
	"io/fs"
	"os"
)

// watchedFile is the file of a Writer. It notices if another program has changed the file between two writes.
type watchedFile struct {
	*os.File
	written fs.FileInfo // after the last write
	touched bool
}

func (f *watchedFile) Write(b []byte) (int, error) {
	f.compare(f.Stat())
	defer f.remember()
	return f.File.Write(b)
}

func (f *watchedFile) remember() { f.written, _ = f.Stat() } // after an error the file counts as touched

func (f *watchedFile) compare(now fs.FileInfo, err error) {
	f.touched = f.touched || err != nil || !Unchanged(f.written, now)
}

// Unchanged reports whether two results of Stat show the same file, with no write in between.
func Unchanged(was, now fs.FileInfo) bool {
	return os.SameFile(was, now) && was.Size() == now.Size() && was.ModTime().Equal(now.ModTime())
}

// Touched reports whether another program has changed the log since the last call, or has removed or replaced it.
func (l *Writer) Touched() bool {
	f := l.file
	f.compare(os.Stat(f.Name()))
	if !f.touched {
		return false
	}
	f.touched = false
	f.remember()
	return true
}
