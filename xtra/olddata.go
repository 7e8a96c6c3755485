package xtra

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"ha/internal/fsutil"
	"ha/internal/platform"
)

// maxKept limits the number of old data directories that are kept because they hold unique data.
const maxKept = 3

// ErrKept means that the limit of kept data directories is reached. Only an operator may remove one.
var ErrKept = errors.New("too many old data are kept")

// Files in a data directory that record its origin and its state when it was replaced.
const (
	leaseFile    = "ha.copy"
	replacedFile = "ha.replaced"
	comparedFile = "ha.compared"
)

// UnverifiedFile marks data that may differ from the primary's despite equal GTIDs. It holds the reason.
const UnverifiedFile = "ha.unverified"

// Replaced describes the data that a copy replaced.
type Replaced struct {
	// Position is the GTID set of the old data. Known is false if it could not be read.
	Position string `json:"position"`
	Known    bool   `json:"known"`
	// Floor is the GTID set that the copy must hold.
	Floor string `json:"floor,omitempty"`
	// Keep retains the old data until the next copy, whatever they hold.
	Keep bool `json:"keep,omitempty"`
	// Unlogged means that nodes with equal GTID sets had different tables at the time.
	Unlogged bool `json:"unlogged,omitempty"`
}

// replacedNote is the content of replacedFile.
type replacedNote struct {
	Replaced
	// Copied are the tables that the copy had when it replaced the data.
	Copied []string `json:"copied,omitempty"`
}

// Clean removes leftover copies, verified or not. It leaves the data, Old and kept directories.
// It must not be called while a copy is being made.
func (p Place) Clean() error {
	if err := p.mover().checkIdle(); err != nil {
		return err
	}
	return errors.Join(os.RemoveAll(p.clone()), os.RemoveAll(p.fresh()), os.RemoveAll(p.gone()))
}

// systemFiles are required to start a server: the system tablespaces, and MariaDB's mysql schema.
var systemFiles = []string{"ibdata1", "mysql.ibd", "mysql"}

// Empty removes the data to free space for a copy. The system files go first, so that a server
// cannot start on the remains of an interrupted call and claim to have all its transactions.
func (p Place) Empty() error {
	if err := p.MayEmpty(); err != nil {
		return err
	}
	for _, name := range systemFiles {
		if err := os.RemoveAll(filepath.Join(p.DataDir, name)); err != nil {
			return err
		}
	}
	if err := fsutil.SyncDir(p.DataDir); err != nil {
		return err
	}
	if err := p.step("the rest"); err != nil {
		return err
	}
	entries, err := os.ReadDir(p.DataDir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if IgnoredByServer(e.Name()) {
			continue
		}
		if err := os.RemoveAll(filepath.Join(p.DataDir, e.Name())); err != nil {
			return err
		}
	}
	return nil
}

// MayEmpty returns the reason why Empty would refuse. Empty never removes an operator's files,
// and mysqld cannot initialize a directory that contains them.
func (p Place) MayEmpty() error {
	if err := cmp.Or(p.Check(), p.mover().checkIdle()); err != nil {
		return err
	}
	theirs, err := p.OperatorFiles()
	if err == nil && len(theirs) > 0 {
		err = fmt.Errorf("%w in place: there are files among them that are not MySQL's (%s): move them out of %s first", ErrNotReplaceable, strings.Join(theirs, ", "), p.DataDir)
	}
	return err
}

// Mark records the lease in the verified copy, and r in the data that the copy will replace.
func (p Place) Mark(lease uint64, r Replaced) error {
	if err := p.mover().checkIdle(); err != nil { // during a move, part of the data and their record are elsewhere
		return err
	}
	if err := os.WriteFile(filepath.Join(p.fresh(), leaseFile), []byte(strconv.FormatUint(lease, 10)+"\n"), 0o600); err != nil {
		return err
	}
	b, err := json.Marshal(replacedNote{Replaced: r, Copied: tables(p.fresh())})
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(p.DataDir, replacedFile), b, 0o600)
}

// Lease returns the lease under which the data were copied, or 0 if it is unknown.
func (p Place) Lease() uint64 {
	b, err := os.ReadFile(filepath.Join(p.DataDir, leaseFile))
	if err != nil {
		return 0
	}
	n, _ := strconv.ParseUint(strings.TrimSpace(string(b)), 10, 64)
	return n
}

// Replaced describes Old. It returns false if Old does not exist.
func (p Place) Replaced() (Replaced, bool) {
	if found, err := exists(p.Old()); !found || err != nil {
		return Replaced{}, false
	}
	return p.replacedNote().Replaced, true
}

func (p Place) replacedNote() (note replacedNote) {
	b, err := os.ReadFile(filepath.Join(p.Old(), replacedFile))
	if err != nil || json.Unmarshal(b, &note) != nil {
		return replacedNote{}
	}
	return note
}

// Compared reports whether the copy that replaced Old has passed a data comparison.
func (p Place) Compared() bool {
	found, _ := exists(filepath.Join(p.Old(), comparedFile))
	return found
}

// SetCompared records a passed comparison. The record is in Old, so it never applies to a later copy.
func (p Place) SetCompared() error {
	return os.WriteFile(filepath.Join(p.Old(), comparedFile), nil, 0o600)
}

// OnlyOld returns the tables, as schema.table, that have files in Old but not in the current data.
// A table that was dropped after the copy is not among them.
func (p Place) OnlyOld() []string {
	have := append(tables(p.DataDir), p.replacedNote().Copied...)
	return slices.DeleteFunc(tables(p.Old()), func(t string) bool { return slices.Contains(have, t) })
}

// tables derives table names from file names, dropping the "#..." of partitions and the
// number of .sdi files.
func tables(dir string) []string {
	var out []string
	for _, ending := range []string{".ibd", ".sdi"} {
		files, _ := filepath.Glob(filepath.Join(dir, "*", "*"+ending))
		for _, file := range files {
			schema, name := filepath.Base(filepath.Dir(file)), strings.TrimSuffix(filepath.Base(file), ending)
			if i := strings.LastIndexByte(name, '_'); i > 0 && ending == ".sdi" {
				name = name[:i]
			}
			name, _, _ = strings.Cut(name, "#")
			if name == "" || strings.HasPrefix(name, "fts_") || slices.Contains([]string{"mysql", "sys", "performance_schema", "ha"}, schema) {
				continue // a temporary table, a full-text index or a system schema
			}
			out = append(out, schema+"."+name)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// Sweep is Clean for use while mysqld runs: it frees a few megabytes at a time and calls pause
// in between. If pause returns false, Sweep stops and done is false.
func (p Place) Sweep(pause func() bool) (done bool, err error) {
	if err := p.mover().forget(); err != nil {
		return false, err
	}
	for _, dir := range []string{p.gone(), p.clone(), p.fresh()} {
		if dir == p.fresh() { // a half removed directory must not look like a copy
			if err := os.Rename(dir, p.gone()); errors.Is(err, fs.ErrNotExist) {
				continue
			} else if err != nil {
				return false, err
			}
			dir = p.gone()
		}
		if done, err := removeGently(dir, pause); err != nil || !done {
			return false, err
		}
	}
	return true, nil
}

// DropOld removes Old gradually, like Sweep. If it is stopped, a later Sweep removes the rest.
func (p Place) DropOld(pause func() bool) (done bool, err error) {
	if err := p.discardOld(); err != nil {
		return false, err
	}
	return p.Sweep(pause)
}

// discardOld renames Old to garbage, so that a half-removed directory is not mistaken for data.
func (p Place) discardOld() error {
	if err := errors.Join(p.keepOperatorFiles(p.Old()), os.RemoveAll(p.gone())); err != nil {
		return err
	}
	if err := os.Rename(p.Old(), p.gone()); err != nil {
		return err
	}
	return p.syncParent()
}

// KeepOld renames Old for an operator to inspect and remove. It returns ErrKept at the limit.
func (p Place) KeepOld() error {
	if err := p.mover().checkIdle(); err != nil {
		return err
	}
	for n := 1; n <= maxKept; n++ {
		err := renameNew(p.Old(), p.WorkDir(".kept-"+strconv.Itoa(n)))
		if !errors.Is(err, unix.EEXIST) {
			return errors.Join(err, p.syncParent())
		}
	}
	return p.errKept()
}

// MayKeep returns ErrKept if KeepOld would.
func (p Place) MayKeep() error {
	for n := 1; n <= maxKept; n++ {
		if found, err := exists(p.WorkDir(".kept-" + strconv.Itoa(n))); err != nil || !found {
			return err
		}
	}
	return p.errKept()
}

func (p Place) errKept() error {
	return fmt.Errorf("%w: inspect %s and remove those that are not needed", ErrKept, p.WorkDir(".kept-*"))
}

// Undo replaces a bad copy with Old. mysqld must be stopped.
func (p Place) Undo() error {
	if err := p.Clean(); err != nil {
		return err
	}
	if _, err := os.Lstat(p.Old()); err != nil {
		return err
	}
	if p.IsMountPoint() {
		if err := p.mover().exchange(move{Out: "gone", In: "old"}); err != nil {
			return err
		}
		return p.removeGone()
	}
	// Exchange atomically, so that the data directory is never missing.
	err := platform.Rename(p.Old(), p.RealPath(), platform.RenameExchange)
	if errors.Is(err, unix.EINVAL) {
		return p.undoByRenames()
	}
	if err != nil {
		return err
	}
	if err := p.step("dismiss"); err != nil {
		return err
	}
	return errors.Join(p.discardOld(), os.RemoveAll(p.gone()))
}

// undoByRenames is for file systems without RENAME_EXCHANGE. Recover finishes it after a crash.
func (p Place) undoByRenames() error {
	if err := os.Rename(p.RealPath(), p.gone()); err != nil {
		return err
	}
	if err := os.Rename(p.Old(), p.RealPath()); err != nil {
		return err
	}
	if err := p.syncParent(); err != nil {
		return err
	}
	return p.removeGone()
}

// removeGone removes a discarded data directory, except for an operator's files.
func (p Place) removeGone() error {
	if err := p.keepOperatorFiles(p.gone()); err != nil {
		return err
	}
	return os.RemoveAll(p.gone())
}

// Schemas returns the user schemas in a data directory. It skips an operator's directories.
func Schemas(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	var out []string
	for _, e := range entries {
		name := e.Name()
		if e.IsDir() && !strings.HasPrefix(name, "#") && !IgnoredByServer(name) && name != "mysql" && name != "sys" && name != "performance_schema" && !isOperatorFile(dir, name) {
			out = append(out, name)
		}
	}
	return out, err
}
