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
)

// journalFile exists in the hidden directory while entries are being moved. Its later states are
// written in advance to files with a suffix, because a rename works even on a full disk.
const journalFile = "moving"

// move is the content of the journal. Out and In are names below the hidden directory.
type move struct {
	Out string `json:"out,omitempty"` // destination of the current data; "" if there are none
	In  string `json:"in,omitempty"`  // source of the new data; "" if there are none
	// Emptied means that Out is complete, so everything in the data directory came from In.
	Emptied bool `json:"emptied,omitempty"`
	// Back marks a rollback, which is never rolled back itself.
	Back bool `json:"back,omitempty"`
}

// back returns the move that undoes m at its current stage.
func (m move) back() move {
	return move{Out: m.In, In: m.Out, Emptied: !m.Emptied && m.Out != "", Back: true}
}

// suffix identifies the file to which m is written in advance.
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

// later returns the states that the journal can reach after m.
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

// record sets the journal to m.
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

// end removes the files written in advance, then the journal and the marker.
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
		_ = os.Remove(mv.markerFile()) // a leftover marker is ignored while the disk is mounted
	}
	return nil
}

// markerFile exists next to the data directory (or its link) while there is a journal, and names
// the journal's directory. Without it, an unmounted disk would look like a new, empty node.
func (mv mover) markerFile() string {
	dir, name := filepath.Split(filepath.Clean(mv.place.DataDir))
	return filepath.Join(dir, "."+name+".ha-moving")
}

// writeMarker creates the marker file if it can.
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

// readJournal returns the unfinished move, if any. It works even if the data directory is no
// longer a mount point: the disk may now be mounted elsewhere and reached through a link.
func (mv mover) readJournal() (m move, found bool, err error) {
	text, err := os.ReadFile(mv.place.hidden(journalFile))
	if absent(err) {
		return m, false, mv.checkMarker()
	}
	if err == nil {
		err = json.Unmarshal(text, &m)
	}
	if err != nil {
		return m, false, fmt.Errorf("cannot read the move journal %s: %w", mv.place.hidden(journalFile), err)
	}
	return m, true, nil
}

// checkMarker returns ErrDiskMissing if the marker points to a journal outside the current data directory.
func (mv mover) checkMarker() error {
	text, err := os.ReadFile(mv.markerFile())
	dir := strings.TrimSuffix(string(text), "\n")
	if err != nil || dir == "" {
		return nil //nolint:nilerr // no complete marker, so nothing was moved
	}
	unless := "; if the data are no longer needed, remove " + mv.markerFile()
	if found, _ := exists(filepath.Join(dir, Hidden, journalFile)); found {
		return fmt.Errorf("%w: a move in %s was interrupted, and %s now resolves to %s: point it back%s", ErrDiskMissing, dir, mv.place.DataDir, mv.place.RealPath(), unless)
	}
	if isMount(dir) || mv.place.mounted && dir == mv.place.RealPath() {
		return nil // the move never began, or has finished
	}
	return fmt.Errorf("%w: a move in %s was interrupted, and no disk is mounted there: mount it%s", ErrDiskMissing, dir, unless)
}

// checkIdle fails during a move, when the hidden directory may hold the only copy of the data.
func (mv mover) checkIdle() error {
	_, found, err := mv.readJournal()
	if found {
		err = fmt.Errorf("%w now: some of them are in %s, and Recover has to finish that", ErrNotReplaceable, mv.place.hidden(""))
	}
	return err
}

// forget removes the journal when a server was started by hand on the data. The data must
// then be complete: either nothing or everything was moved.
func (mv mover) forget() error {
	m, found, err := mv.readJournal()
	if err != nil || !found {
		return err
	}
	waits := m.Out
	if m.Emptied {
		waits = m.In
	}
	if names, err := namesIn(mv.place.hidden(waits)); err != nil || waits == "" || len(names) > 0 {
		return errors.Join(err, mv.checkIdle())
	}
	return mv.drop(waits)
}

// drop ends a move and removes its empty directory, which would be mistaken for old data.
func (mv mover) drop(empty string) error {
	if err := os.Remove(mv.place.hidden(empty)); err != nil && !absent(err) {
		return err
	}
	return mv.end()
}

// absent reports whether err means that a file or its directory does not exist.
func absent(err error) bool { return errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENOTDIR) }
