package xtra

import (
	"cmp"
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
	"ha/internal/statefile"
	"ha/mysqlctl/ownschema"
)

// maxKept limits how many old data directories are kept for holding data that may exist on no other node.
const maxKept = 3

// ErrKept means that the limit of kept data directories is reached. Only an operator may remove one.
var ErrKept = errors.New("too many directories of old data are kept")

// Replaced describes a node's old data, which a clone has replaced.
type Replaced struct {
	// Position is the GTID set of the old data. Known is false if it could not be read.
	Position string `json:"position"`
	Known    bool   `json:"known"`
	// Floor is the GTID set that the new clone must contain.
	Floor string `json:"floor,omitempty"`
	// Keep means that the old data are kept until the next clone, even if they hold nothing unique.
	Keep bool `json:"keep,omitempty"`
	// Unlogged means that changes had bypassed the binary log: nodes with equal GTID sets had different tables.
	Unlogged bool `json:"unlogged,omitempty"`
}

type replacedNote struct {
	Replaced
	// Copied lists the tables that the clone contained when it replaced the old data.
	Copied []string `json:"copied,omitempty"`
}

// Clean removes leftover clones, whether verified or not. It does not touch the current, old or kept data
// directories. It must not be called while a clone is running.
func (p Place) Clean() error {
	if err := p.mover().checkIdle(); err != nil {
		return err
	}
	return errors.Join(os.RemoveAll(p.clone()), os.RemoveAll(p.fresh()), os.RemoveAll(p.gone()))
}

// systemFiles are required to start a server: the system tablespaces, and MariaDB's mysql schema.
var systemFiles = []string{"ibdata1", "mysql.ibd", "mysql"}

// Empty deletes the data to free space for a clone. It deletes the system tablespaces first, so that after
// an interruption mysqld cannot start on the remaining files and claim to have all its transactions.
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
	names, err := p.Contents()
	if err != nil {
		return err
	}
	for _, name := range names {
		if err := os.RemoveAll(filepath.Join(p.DataDir, name)); err != nil {
			return err
		}
	}
	return nil
}

// MayEmpty returns the error with which Empty would refuse to delete the data, or nil. Empty refuses if the
// directory has an operator's own files, because it must not delete them and mysqld cannot initialize next to them.
func (p Place) MayEmpty() error {
	if err := cmp.Or(p.Check(), p.mover().checkIdle()); err != nil {
		return err
	}
	theirs, err := p.OperatorFiles()
	if err == nil && len(theirs) > 0 {
		err = fmt.Errorf("%w in place: the data directory has files that are not MySQL's (%s): move them out of %s first",
			ErrNotReplaceable, strings.Join(theirs, ", "), p.DataDir)
	}
	return err
}

// Mark writes two markers that the agent reads after a Swap: the rebuild's ID (lease) in the verified clone, and
// a description of the current data in the data directory that is about to be replaced.
func (p Place) Mark(lease uint64, r Replaced) error {
	if err := p.mover().checkIdle(); err != nil { // during an unfinished move, some files of the data directory are in .ha
		return err
	}
	if err := statefile.CopyLease.In(p.fresh()).Write([]byte(strconv.FormatUint(lease, 10) + "\n")); err != nil {
		return err
	}
	return statefile.Replaced.In(p.DataDir).WriteJSON(replacedNote{Replaced: r, Copied: tables(p.fresh())})
}

// Lease returns the lease number that Mark recorded when the current data were cloned, or 0 if it is unknown.
func (p Place) Lease() uint64 {
	text, _, _ := statefile.CopyLease.In(p.DataDir).Read()
	n, _ := strconv.ParseUint(text, 10, 64)
	return n
}

// Replaced describes the old data that the last Swap replaced. It returns false if they no longer exist.
func (p Place) Replaced() (Replaced, bool) {
	if found, err := exists(p.Old()); !found || err != nil {
		return Replaced{}, false
	}
	return p.replacedNote().Replaced, true
}

func (p Place) replacedNote() (note replacedNote) {
	note, _, _ = statefile.ReadJSON[replacedNote](statefile.Replaced.In(p.Old())) // data of unknown position are kept
	return note
}

// Compared reports whether the current data have passed a data comparison since they replaced the old data.
func (p Place) Compared() bool {
	found, _ := exists(statefile.Compared.In(p.Old()).String())
	return found
}

// SetCompared records that the current data have passed a data comparison. The record is stored with the
// old data, so that it cannot be mistaken for the result of a later clone.
func (p Place) SetCompared() error {
	return statefile.Compared.In(p.Old()).Write(nil)
}

// OnlyOld returns the tables, as schema.table, that have files in the old data directory but not in the current one.
// It leaves out tables that were part of the clone and have been dropped since.
func (p Place) OnlyOld() []string {
	have := append(tables(p.DataDir), p.replacedNote().Copied...)
	return slices.DeleteFunc(tables(p.Old()), func(t string) bool { return slices.Contains(have, t) })
}

// tables lists the tables in a data directory, as schema.table, based on the names of their files. It strips
// the "#..." suffix of partitions and the numeric suffix of .sdi files.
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
			if name == "" || strings.HasPrefix(name, "fts_") || slices.Contains(systemSchemas, schema) || ownschema.Owns(schema, name) {
				continue // a temporary table, a full-text index or a system table
			}
			out = append(out, schema+"."+name)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// Sweep is like Clean, but does not stall a running mysqld: it frees a few megabytes at a time and calls
// pause in between. If pause returns false, Sweep stops and done is false.
func (p Place) Sweep(pause func() bool) (done bool, err error) {
	if err := p.mover().forget(); err != nil {
		return false, err
	}
	for _, dir := range []string{p.gone(), p.clone(), p.fresh()} {
		if dir == p.fresh() { // rename the clone first, so that a half-removed directory is not mistaken for a verified clone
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

// DropOld gradually removes the old data directory, like Sweep. If it is stopped, a later Sweep removes the rest.
func (p Place) DropOld(pause func() bool) (done bool, err error) {
	if err := p.discardOld(); err != nil {
		return false, err
	}
	return p.Sweep(pause)
}

// discardOld renames the old data directory to DATADIR.gone before its removal, so that a half-removed
// directory is not mistaken for valid data.
func (p Place) discardOld() error {
	if err := errors.Join(p.keepOperatorFiles(p.Old()), os.RemoveAll(p.gone())); err != nil {
		return err
	}
	if err := os.Rename(p.Old(), p.gone()); err != nil {
		return err
	}
	return p.syncParent()
}

// KeepOld renames the old data directory to DATADIR.kept-N, for an operator to inspect and remove. It returns
// ErrKept if too many such directories exist.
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

// MayKeep returns ErrKept if no further old data directory can be kept, so that KeepOld would fail.
func (p Place) MayKeep() error {
	for n := 1; n <= maxKept; n++ {
		if found, err := exists(p.WorkDir(".kept-" + strconv.Itoa(n))); err != nil || !found {
			return err
		}
	}
	return p.errKept()
}

func (p Place) errKept() error {
	return fmt.Errorf("%w: inspect %s and remove the directories that are not needed", ErrKept, p.WorkDir(".kept-*"))
}

// Undo reverses a Swap: it discards the current data and restores the old data. mysqld must be stopped.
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

// undoByRenames implements Undo on file systems without RENAME_EXCHANGE. After a crash, Recover finishes the job.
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

// removeGone deletes a discarded data directory, after moving an operator's own files back out of it.
func (p Place) removeGone() error {
	if err := p.keepOperatorFiles(p.gone()); err != nil {
		return err
	}
	return os.RemoveAll(p.gone())
}

// HasUserTables reports whether a schema other than ha's has a file besides that of its options.
func HasUserTables(dir string) bool {
	schemas, _ := Schemas(dir)
	return slices.ContainsFunc(schemas, func(schema string) bool {
		files, _ := os.ReadDir(filepath.Join(dir, schema))
		return schema != ownschema.Name && slices.ContainsFunc(files, func(f os.DirEntry) bool { return f.Name() != "db.opt" })
	})
}

// Schemas returns the user schemas in a data directory. It skips an operator's directories.
func Schemas(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	var out []string
	for _, e := range entries {
		name := e.Name()
		isDir := e.IsDir()
		if e.Type() == os.ModeSymlink { // a schema on another disk
			target, err := os.Stat(filepath.Join(dir, name))
			isDir = err == nil && target.IsDir()
		}
		if isDir && !strings.HasPrefix(name, "#") && !IgnoredByServer(name) && name != "mysql" && name != "sys" &&
			name != "performance_schema" && !isOperatorFile(dir, name) {
			out = append(out, name)
		}
	}
	return out, err
}
