// This file stores an agent's queue of notifications in a file, or in memory if the disk fails.

package notify

import (
	"context"
	"log/slog"
	"sync"

	"ha/internal/statefile"
)

// File stores one agent's [Outbox] on disk. If the file cannot be written, the Outbox is kept in memory only.
type File struct {
	path string
	log  *slog.Logger
	mu   sync.Mutex
	text string
}

// OpenFile loads the Outbox that an earlier run of the agent saved.
func OpenFile(path string, log *slog.Logger) *File {
	text, _, err := statefile.Notified.At(path).Read()
	if err != nil {
		log.Warn("cannot read the notification state", "err", err)
	}
	return &File{path: path, log: log, text: text}
}

// Read returns a copy of the Outbox.
func (f *File) Read() Outbox { return ParseOutbox(f.Text()) }

// Text returns the Outbox as it is stored.
func (f *File) Text() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.text
}

// Change applies change to the Outbox and saves it.
func (f *File) Change(_ context.Context, change func(*Outbox)) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	text := Changed(f.text, change)
	if text == f.text {
		return nil
	}
	f.text = text
	if err := statefile.Notified.At(f.path).Write([]byte(text)); err != nil {
		f.log.Warn("cannot save the notification state", "err", err)
	}
	return nil
}

// Changed applies change to an encoded Outbox. It returns text itself if nothing changed.
func Changed(text string, change func(*Outbox)) string {
	b := ParseOutbox(text)
	was := b.String()
	change(&b)
	if now := b.String(); now != was {
		return now
	}
	return text
}
