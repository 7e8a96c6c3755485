package notify

import (
	"context"
	"log/slog"
	"os"
	"sync"

	"ha/internal/fsutil"
)

// File keeps the book of one agent. Without a disk it is forgotten when the agent ends.
type File struct {
	path string
	log  *slog.Logger
	mu   sync.Mutex
	text string
}

// OpenFile reads what an earlier run of the agent has kept.
func OpenFile(path string, log *slog.Logger) *File {
	text, err := os.ReadFile(path)
	if err != nil && !os.IsNotExist(err) {
		log.Warn("cannot read the notification state", "err", err)
	}
	return &File{path: path, log: log, text: string(text)}
}

// Read gives a copy.
func (f *File) Read() Book { return ReadBook(f.Text()) }

// Text is the book as it is stored.
func (f *File) Text() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.text
}

// Change changes the book.
func (f *File) Change(_ context.Context, change func(*Book)) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	text := Changed(f.text, change)
	if text == f.text {
		return nil
	}
	f.text = text
	if err := fsutil.Replace(f.path, []byte(text), 0o600); err != nil {
		f.log.Warn("cannot save the notification state", "err", err)
	}
	return nil
}

// Changed gives the text of a book after a change; the same one if that has changed nothing.
func Changed(text string, change func(*Book)) string {
	b := ReadBook(text)
	was := b.String()
	change(&b)
	if now := b.String(); now != was {
		return now
	}
	return text
}
