package xtra

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"ha/internal/fsutil"
	"ha/internal/statefile"
)

// journalFile is the file in .ha that records how far a move of the data files has got. All its future contents are
// written to separate files in advance, so that each update is a rename, which works even on a full disk.
var journalFile = statefile.MoveJournal.Name

// move describes a replacement of the data files, as stored in the journal. Out and In are subdirectories of .ha.
type move struct {
	Out string `json:"out,omitempty"` // where the current data are moved to; "" if the data directory is empty
	In  string `json:"in,omitempty"`  // where the new data are moved from; "" if there are no new data
	// Emptied means that all old data have been moved to Out, so any data now in the data directory came from In.
	Emptied bool `json:"emptied,omitempty"`
	// Back means that this move undoes a failed move. Such a move is never undone itself.
	Back bool `json:"back,omitempty"`
}

// back returns the move that undoes m at its current stage.
func (m move) back() move {
	return move{Out: m.In, In: m.Out, Emptied: !m.Emptied && m.Out != "", Back: true}
}

// suffix returns the suffix of the file in which the journal entry m is prepared before the move begins.
func (m move) suffix() string {
	var s string
	if m.Back {
		s += ".back"
	}
	if m.Emptied {
		s += ".emptied"
	}
	return s
}

// later returns the journal entries that may follow m while the move is finished or rolled back.
func (m move) later() []move {
	emptied := m
	emptied.Emptied = true
	back := emptied.back()
	backEmptied := back
	backEmptied.Emptied = true
	return []move{emptied, back, backEmptied}
}

func (p Place) hidden(name string) string { return filepath.Join(p.RealPath(), Hidden, name) }

// begin writes the journal, durably, before anything is moved.
func (mv mover) begin(m move) error {
	if err := mv.place.step("mark"); err != nil {
		return err
	}
	mv.writeMarker()
	for _, later := range m.later() {
		if err := mv.write(journalFile+later.suffix(), later); err != nil {
			return errors.Join(err, mv.end()) // the disk is full; nothing was moved
		}
	}
	if err := mv.place.step("journal"); err != nil {
		return err
	}
	if err := mv.record(m); err != nil {
		return errors.Join(err, mv.end())
	}
	return nil
}

// record durably replaces the contents of the journal file with m.
func (mv mover) record(m move) error {
	from := journalFile + m.suffix()
	if found, err := exists(mv.place.hidden(from)); from == journalFile || !found || err != nil {
		from = journalFile + ".part"
		if err := mv.write(from, m); err != nil {
			return err
		}
	}
	return errors.Join(os.Rename(mv.place.hidden(from), mv.place.hidden(journalFile)), fsutil.SyncDir(mv.place.hidden("")))
}

func (mv mover) write(name string, m move) error {
	text, err := json.Marshal(m)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(mv.place.hidden(name), os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if errors.Is(err, unix.EISDIR) {
		if err = mv.place.putAside(mv.place.hidden(name)); err == nil {
			f, err = os.OpenFile(mv.place.hidden(name), os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
		}
	}
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	return errors.Join(err, f.Sync(), f.Close())
}

// end cleans up after a move: it removes the prepared journal versions, the journal, and the marker file.
func (mv mover) end() error {
	names, err := namesIn(mv.place.hidden(""))
	if err != nil {
		return err
	}
	for _, name := range names {
		if strings.HasPrefix(name, journalFile+".") {
			if err := os.RemoveAll(mv.place.hidden(name)); err != nil {
				return err
			}
		}
	}
	if slices.Contains(names, journalFile) {
		if err := mv.place.step("forget"); err != nil {
			return err
		}
		if err := errors.Join(os.Remove(mv.place.hidden(journalFile)), fsutil.SyncDir(mv.place.hidden(""))); err != nil {
			return err
		}
	}
	if found, _ := exists(mv.markerFile()); found {
		if err := mv.place.step("unmark"); err != nil {
			return err
		}
		_ = os.Remove(mv.markerFile()) // a failure is harmless, because a leftover marker file is ignored while the disk is mounted
	}
	return nil
}

// markerFile returns the path of a file that exists next to the data directory while data files are being
// moved. Without that file, a node whose data disk is not mounted would look like a new, empty node.
func (mv mover) markerFile() string {
	dir, name := filepath.Split(filepath.Clean(mv.place.DataDir))
	return filepath.Join(dir, "."+name+".ha-moving")
}

// writeMarker writes the real path of the data directory to the marker file. Errors are ignored.
func (mv mover) writeMarker() {
	f, err := os.OpenFile(mv.markerFile(), os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return
	}
	_, err = f.WriteString(mv.place.RealPath() + "\n")
	if errors.Join(err, f.Sync(), f.Close()) != nil {
		_ = os.Remove(mv.markerFile())
		return
	}
	_ = fsutil.SyncDir(filepath.Dir(mv.markerFile()))
}

// readJournal returns the unfinished move of the data files, if any. It also looks for a journal if the data directory
// is not a mount point, because an operator may have remounted the disk elsewhere and linked to it.
func (mv mover) readJournal() (m move, found bool, err error) {
	m, found, err = statefile.ReadJSON[move](statefile.MoveJournal.At(mv.place.hidden(journalFile)))
	if !found {
		return m, false, mv.checkMarker()
	}
	if err != nil {
		return m, false, fmt.Errorf("cannot read the journal of an interrupted replacement of the data files: %w", err)
	}
	return m, true, nil
}

// checkMarker returns ErrDiskMissing if the marker file shows that data files were being moved on a disk
// that is no longer available as the data directory.
func (mv mover) checkMarker() error {
	marker := statefile.MoveMarker.At(mv.markerFile())
	dir, _ := marker.Mark()
	if dir == "" {
		return nil // without a complete marker file, no move has begun
	}
	if _, _, err := marker.Read(); err != nil {
		return fmt.Errorf("%w: %w", ErrDiskMissing, err)
	}
	advice := "; if the data are no longer needed, remove " + mv.markerFile()
	if found, _ := exists(filepath.Join(dir, Hidden, journalFile)); found {
		return fmt.Errorf("%w: moving the data files in %s was interrupted, and %s now resolves to %s: make that path point to the original directory again%s",
			ErrDiskMissing, dir, mv.place.DataDir, mv.place.RealPath(), advice)
	}
	if isMount(dir) || mv.place.mounted && dir == mv.place.RealPath() {
		return nil // the move never began, or has finished
	}
	return fmt.Errorf("%w: moving the data files in %s was interrupted, and no disk is mounted there: mount the data disk%s", ErrDiskMissing, dir, advice)
}

// checkIdle returns an error while a move of the data files is unfinished, because some of the files may
// then exist only in the .ha directory.
func (mv mover) checkIdle() error {
	_, found, err := mv.readJournal()
	if found {
		err = fmt.Errorf("%w now: an interrupted replacement left some data files in %s, and the agent must finish it first",
			ErrNotReplaceable, mv.place.hidden(""))
	}
	return err
}

// forget removes the journal of an unfinished move after an operator has started mysqld by hand. It fails
// unless the data are complete, which means that either no file or every file was moved.
func (mv mover) forget() error {
	m, found, err := mv.readJournal()
	if err != nil || !found {
		return err
	}
	pending := m.Out
	if m.Emptied {
		pending = m.In
	}
	if names, err := namesIn(mv.place.hidden(pending)); err != nil || pending == "" || len(names) > 0 {
		return errors.Join(err, mv.checkIdle())
	}
	return mv.drop(pending)
}

// drop abandons a move. It removes the move's empty subdirectory, which would otherwise be mistaken for old data.
func (mv mover) drop(empty string) error {
	if err := os.Remove(mv.place.hidden(empty)); err != nil && !absent(err) {
		return err
	}
	return mv.end()
}

// absent reports whether err means that a file or its directory does not exist.
func absent(err error) bool { return errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENOTDIR) }
