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
)

// maxKept is how many sets of data are kept that hold what nobody else has.
const maxKept = 3

// ErrKept says that no more old data can be kept, and that none of those there are
// may be removed.
var ErrKept = errors.New("too many old data are kept")

// Files in a data directory that say where it came from, and what it held when it
// was replaced.
const (
	leaseFile    = "ha.copy"
	replacedFile = "ha.replaced"
	comparedFile = "ha.compared"
)

// UnverifiedFile stands in the data of a member that are not proven to be the primary's,
// though their GTIDs are. It says why.
const UnverifiedFile = "ha.unverified"

// Replaced is what is known of data that a copy replaced.
type Replaced struct {
	// Position is the GTID set that they held; Known is false where it could not
	// be read.
	Position string `json:"position"`
	Known    bool   `json:"known"`
	// Floor is the GTID set that the copy must hold.
	Floor string `json:"floor,omitempty"`
	// Keep says that they are kept until the next copy, whatever they hold.
	Keep bool `json:"keep,omitempty"`
	// Unlogged says that some nodes had tables then that others lacked, with equal sets.
	Unlogged bool `json:"unlogged,omitempty"`
}

// replacedNote is the content of replacedFile.
type replacedNote struct {
	Replaced
	// Copied are the tables that the copy had when it replaced the data.
	Copied []string `json:"copied,omitempty"`
}

// Clean removes what copies left, verified or not. The data, Old and what is kept
// are not touched. It is not called while a copy is being made.
func (p Place) Clean() error {
	if err := p.settled(); err != nil {
		return err
	}
	return errors.Join(os.RemoveAll(p.clone()), os.RemoveAll(p.fresh()), os.RemoveAll(p.gone()))
}

// withoutThese no server starts: its system tablespaces, and the schema that is MariaDB's.
var withoutThese = []string{"ibdata1", "mysql.ibd", "mysql"}

// Empty removes the data themselves, to make room for a copy. What it leaves when it is
// interrupted does not start any more: it would say that it has all its transactions.
func (p Place) Empty() error {
	if err := p.MayEmpty(); err != nil {
		return err
	}
	for _, name := range withoutThese {
		if err := os.RemoveAll(filepath.Join(p.DataDir, name)); err != nil {
			return err
		}
	}
	if err := SyncDir(p.DataDir); err != nil {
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
		if Stays(e.Name()) {
			continue
		}
		if err := os.RemoveAll(filepath.Join(p.DataDir, e.Name())); err != nil {
			return err
		}
	}
	return nil
}

// MayEmpty says why Empty would not begin. No new server can be made beside files of
// somebody's, which it does not remove.
func (p Place) MayEmpty() error {
	if err := cmp.Or(p.Check(), p.settled()); err != nil {
		return err
	}
	theirs, err := p.OfPeople()
	if err == nil && len(theirs) > 0 {
		err = fmt.Errorf("%w in place: there are files among them that are not MySQL's (%s): move them out of %s first", ErrPlace, strings.Join(theirs, ", "), p.DataDir)
	}
	return err
}

// Mark notes in the verified copy the lease under which it was made, and in the
// data what they held.
func (p Place) Mark(lease uint64, r Replaced) error {
	if err := p.settled(); err != nil { // some of them are elsewhere, with a note of their own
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

// Lease is that under which the data were copied; 0: none is known.
func (p Place) Lease() uint64 {
	b, err := os.ReadFile(filepath.Join(p.DataDir, leaseFile))
	if err != nil {
		return 0
	}
	n, _ := strconv.ParseUint(strings.TrimSpace(string(b)), 10, 64)
	return n
}

// Replaced tells what Old held; false: there is no Old.
func (p Place) Replaced() (Replaced, bool) {
	if found, err := exists(p.Old()); !found || err != nil {
		return Replaced{}, false
	}
	return p.replacedNote().Replaced, true
}

func (p Place) replacedNote() (note replacedNote) {
	b, err := os.ReadFile(filepath.Join(p.Old(), replacedFile))
	if err != nil || json.Unmarshal(b, &note) != nil {
		return replacedNote{} // nothing is known of them
	}
	return note
}

// Compared says that the copy in the place of Old was compared and is equal to what it
// should be.
func (p Place) Compared() bool {
	found, _ := exists(filepath.Join(p.Old(), comparedFile))
	return found
}

// SetCompared notes it, in Old: it is about no later copy.
func (p Place) SetCompared() error {
	return os.WriteFile(filepath.Join(p.Old(), comparedFile), nil, 0o600)
}

// OnlyOld names the tables, as schema.table, that Old has files of and the data have not.
// A table that was dropped after the copy is not among them.
func (p Place) OnlyOld() []string {
	have := append(tables(p.DataDir), p.replacedNote().Copied...)
	return slices.DeleteFunc(tables(p.Old()), func(t string) bool { return slices.Contains(have, t) })
}

// tables goes by the names of files. Those of partitions have a # behind the table's, and
// descriptions a number.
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
				continue // being made, an index, or each server's own
			}
			out = append(out, schema+"."+name)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// Sweep is Clean, a few megabytes at a time. Between two of them it asks pause, which
// takes its time; done is false if that ended it. A server runs on the data.
func (p Place) Sweep(pause func() bool) (done bool, err error) {
	if err := p.forget(); err != nil {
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

// DropOld removes Old, as Sweep removes: what is left when it is ended is for that.
func (p Place) DropOld(pause func() bool) (done bool, err error) {
	if err := p.dismiss(); err != nil {
		return false, err
	}
	return p.Sweep(pause)
}

// dismiss makes garbage of Old by its name: a half removed directory must not look like
// data.
func (p Place) dismiss() error {
	if err := errors.Join(p.bringAlong(p.Old()), os.RemoveAll(p.gone())); err != nil {
		return err
	}
	if err := os.Rename(p.Old(), p.gone()); err != nil {
		return err
	}
	return p.syncParent()
}

// KeepOld puts Old aside for good: people look at it and remove it. ErrKept: there
// are too many already.
func (p Place) KeepOld() error {
	if err := p.settled(); err != nil {
		return err
	}
	for n := 1; n <= maxKept; n++ {
		err := renameNew(p.Old(), p.Beside(".kept-"+strconv.Itoa(n)))
		if !errors.Is(err, unix.EEXIST) {
			return errors.Join(err, p.syncParent())
		}
	}
	return p.full()
}

// MayKeep says whether Old could be put aside: ErrKept.
func (p Place) MayKeep() error {
	for n := 1; n <= maxKept; n++ {
		if found, err := exists(p.Beside(".kept-" + strconv.Itoa(n))); err != nil || !found {
			return err
		}
	}
	return p.full()
}

func (p Place) full() error {
	return fmt.Errorf("%w: look at %s, and remove what nobody needs", ErrKept, p.Beside(".kept-*"))
}

// Undo puts Old back in the place of a copy that proved to be no good. No mysqld
// may run on it.
func (p Place) Undo() error {
	if err := p.Clean(); err != nil {
		return err
	}
	if _, err := os.Lstat(p.Old()); err != nil {
		return err
	}
	if p.Inside() {
		if err := p.exchange(move{Out: "gone", In: "old"}); err != nil {
			return err
		}
		return p.dropGone()
	}
	// In one step: there are data in place at any time.
	err := unix.Renameat2(unix.AT_FDCWD, p.Old(), unix.AT_FDCWD, p.Real(), unix.RENAME_EXCHANGE)
	if errors.Is(err, unix.EINVAL) {
		return p.undoInTwo()
	}
	if err != nil {
		return err
	}
	if err := p.step("dismiss"); err != nil {
		return err
	}
	return errors.Join(p.dismiss(), os.RemoveAll(p.gone()))
}

// undoInTwo is for file systems that cannot exchange two names. Where it is interrupted
// between them, Recover ends it.
func (p Place) undoInTwo() error {
	if err := os.Rename(p.Real(), p.gone()); err != nil {
		return err
	}
	if err := os.Rename(p.Old(), p.Real()); err != nil {
		return err
	}
	if err := p.syncParent(); err != nil {
		return err
	}
	return p.dropGone()
}

// dropGone removes a copy that was in place.
func (p Place) dropGone() error {
	if err := p.bringAlong(p.gone()); err != nil {
		return err
	}
	return os.RemoveAll(p.gone())
}

// Space describes the file system on which copies of the data are made.
func (p Place) Space() (Space, error) { return SpaceOf(p.spaceDir()) }

// CheckRoom returns ErrNoRoom unless need more bytes fit beside the data.
func (p Place) CheckRoom(need int64) error { return CheckRoom(p.spaceDir(), need) }

func (p Place) spaceDir() string {
	if p.Inside() {
		return p.Real()
	}
	return filepath.Dir(p.Real())
}

// Schemas are those in a data directory that a new server does not have. Directories of
// people's are none.
func Schemas(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	var out []string
	for _, e := range entries {
		name := e.Name()
		if e.IsDir() && !strings.HasPrefix(name, "#") && !Stays(name) && name != "mysql" && name != "sys" && name != "performance_schema" && !ofPeople(dir, name) {
			out = append(out, name)
		}
	}
	return out, err
}

// DataSize walks through the data: not to be done often.
func (p Place) DataSize() int64 {
	return sum(p.Real(), func(name string) bool {
		return strings.HasSuffix(name, ".ibd") || strings.HasPrefix(name, "ibdata") || strings.HasPrefix(name, "undo_") || strings.HasSuffix(name, ".ibu")
	})
}

// OldSize walks through old data.
func (p Place) OldSize() int64 {
	dirs, _ := filepath.Glob(p.Beside(".kept-*"))
	var n int64
	for _, dir := range append(dirs, p.Old()) {
		n += sum(dir, func(string) bool { return true })
	}
	return n
}

// sum adds up what files take on disk. Those that vanish meanwhile take nothing.
func sum(dir string, counts func(name string) bool) int64 {
	var n int64
	_ = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.IsDir() && e.Name() == Hidden && path != dir {
			return fs.SkipDir // on the same disk, and no part of them
		}
		if err != nil || !e.Type().IsRegular() || !counts(e.Name()) {
			return nil //nolint:nilerr // it is gone, or not ours to read
		}
		if info, err := e.Info(); err == nil {
			n += sys(info).Blocks * 512
		}
		return nil
	})
	return n
}
