// This file replaces the binary logs of a running MariaDB, hides the steps of that from the agent's other work, and
// completes them after a crash.

package mysqlctl

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"ha/internal/fsutil"
	"ha/internal/statefile"
	"ha/internal/wait"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

const (
	// keptPrefix begins the name of the link or copy that will take the place of a binary log.
	keptPrefix = ".ha_kept."
	// lastRewriteFile is the name that rewriteFile gets afterwards.
	lastRewriteFile = ".ha_log_rewrite.last"
	// rewriteSpace is the free space that a rewrite needs, because mysqld stops logging if it cannot create a log.
	rewriteSpace = 256 << 10
)

// rewriteFile holds a logRewrite while that is under way. It is in the data directory, so a rebuild leaves it behind.
var rewriteFile = statefile.LogRewrite.Name

var errRewritten = errors.New("the replica's own statements were removed from it")

// rewriter is the key that marks the context of a rewrite.
type rewriter struct{}

// beginRewrite makes betweenRewrites wait until end is called, except under the returned context.
func (s *Files) beginRewrite(ctx context.Context) (_ context.Context, end func()) {
	s.rewrites.Add(1)
	return context.WithValue(ctx, rewriter{}, true), func() { s.rewrites.Add(1) }
}

// betweenRewrites repeats read until no rewrite has overlapped it. During one, the server seems to have lost its GTIDs.
func (s *Files) betweenRewrites(ctx context.Context, read func() error) error {
	for {
		if before := s.rewrites.Load(); before%2 == 0 || ctx.Value(rewriter{}) != nil {
			if err := read(); s.rewrites.Load() == before {
				return err
			}
		}
		if err := wait.For(ctx, positionPoll); err != nil {
			return err
		}
	}
}

// Rewrites returns a number that changes when RemoveNoOps begins and ends its change of the binary log.
func (s *Binlogs) Rewrites() uint64 { return s.files.rewrites.Load() }

// LastRewrite identifies the last rewrite that has ended, also under an earlier agent. It is 0 if there was none.
func (s *Binlogs) LastRewrite() int64 {
	info, err := os.Stat(s.files.inDir(lastRewriteFile))
	if err != nil {
		return 0
	}
	return info.ModTime().UnixNano()
}

// WatchRewrites returns a function that reports whether offsets that the server has given for its active log since this
// call may have shifted. That works across processes. A rewrite closes all logs that it touches, so one that came before
// the offset was read does not count. file is a name without a directory.
func (s *Files) WatchRewrites() (shifted func(file string) bool) {
	before, _ := os.ReadFile(s.inDir(lastRewriteFile))
	return func(file string) bool {
		running, _ := os.ReadFile(s.inDir(rewriteFile))
		last, _ := os.ReadFile(s.inDir(lastRewriteFile))
		return planCovers(running, file) || !bytes.Equal(last, before) && planCovers(last, file)
	}
}

func planCovers(text []byte, file string) bool {
	var plan logRewrite
	return json.Unmarshal(text, &plan) == nil && slices.ContainsFunc(plan.Files, func(name string) bool { return filepath.Base(name) == file })
}

// logRewrite is the plan for replacing the binary logs. MariaDB forgets a GTID only when it deletes all logs, so their
// replacements are prepared under other names, and are put back afterwards.
type logRewrite struct {
	Files []string `json:"files"` // oldest first
	Kept  gtid.Set `json:"kept"`  // the GTIDs at the end of the replacements
	// Highest is an empty file. mysqld numbers a new log after the highest that it finds in the directory.
	Highest string `json:"highest"`
	Spelled string `json:"spelled"` // see spelledDir
	Data    string `json:"data"`    // see dataMark
}

func keptName(name string) string {
	return filepath.Join(filepath.Dir(name), keptPrefix+filepath.Base(name))
}

func (s *Files) noOpTail(ctx context.Context, errant func(gtid.DomainGTID) bool) (tail binlog.NoOpTail, files []string, err error) {
	if files, err = s.binlogFiles(); err == nil {
		tail, err = binlog.ReadNoOpTail(ctx, files, errant)
	}
	return tail, files, err
}

// planRewrite prepares logs without the errant transactions, and stores the plan. Writes must be locked.
func (s *Files) planRewrite(ctx context.Context, errant func(gtid.DomainGTID) bool) (plan logRewrite, err error) {
	tail, files, err := s.noOpTail(ctx, errant)
	if err != nil {
		return plan, err
	}
	newest := files[len(files)-1]
	dir, suffix := filepath.Dir(newest), filepath.Ext(newest)
	number, err := strconv.Atoi(strings.TrimPrefix(suffix, "."))
	if err != nil {
		return plan, err
	}
	plan = logRewrite{Files: files, Kept: tail.Kept(), Highest: fmt.Sprintf("%s.%06d", strings.TrimSuffix(newest, suffix), number+1)}
	plan.Data, err = s.dataMark()
	if err != nil {
		return plan, err
	}
	plan.Spelled, err = s.spelledDir()
	if err != nil {
		return plan, err
	}
	removeKeptLinks(dir)
	defer func() {
		if err != nil {
			err = errors.Join(err, s.dropRewrite(plan))
		}
	}()
	for i, name := range files {
		if i < tail.File {
			err = os.Link(name, keptName(name))
		} else {
			err = writeLike(keptName(name), name, func(out io.Writer) error {
				return binlog.CopyWithout(ctx, out, name, tail.States[i-tail.File], errant)
			})
		}
		if err != nil {
			return plan, err
		}
	}
	text, err := json.Marshal(plan)
	if err = errors.Join(err, fsutil.ProbeSpace(dir, rewriteSpace), fsutil.SyncDir(dir)); err != nil {
		return plan, err
	}
	if err := statefile.LogRewrite.In(s.cfg.DataDir).Write(text); err != nil {
		return plan, err
	}
	return plan, binlog.WriteFile(plan.Highest, 0, func(io.Writer) error { return nil })
}

// finishRewrite puts the replacements in place if mysqld has begun to delete its logs, and otherwise drops them. It
// reports whether there was a plan. It can be interrupted and repeated.
func (s *Files) finishRewrite(running bool) (planned bool, err error) {
	file := statefile.LogRewrite.In(s.cfg.DataDir)
	plan, found, err := statefile.ReadJSON[logRewrite](file)
	if !found || err != nil {
		return found, err
	}
	if len(plan.Files) == 0 {
		return true, file.Damaged(errors.New("it lists no logs"))
	}
	if mark, err := s.dataMark(); err != nil || mark != plan.Data { // the plan has come with a copy of the data
		return false, errors.Join(err, os.Remove(s.inDir(rewriteFile)))
	}
	listed, err := s.binlogFiles()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return true, err
	}
	old := slices.Contains(listed, plan.Files[len(plan.Files)-1])
	var oldestErr error
	if old {
		_, oldestErr = os.Lstat(listed[0])
	}
	switch {
	case oldestErr != nil && !fsutil.IsAbsent(oldestErr):
		return true, oldestErr
	case old && oldestErr == nil: // mysqld deletes the oldest log first
		err = nil
	case !old && len(listed) > 0 && continues(listed[0], plan.Kept):
		err = s.putBack(plan, listed)
	case !running && (old || holdNothing(listed)):
		err = s.putBackAlone(plan)
	default:
		return true, errors.Join(errors.New("the new binary log does not continue the earlier ones"), s.dropRewrite(plan))
	}
	if err != nil {
		return true, err
	}
	return true, s.dropRewrite(plan)
}

func continues(name string, set gtid.Set) bool {
	before, err := binlog.ReadPrevious(name)
	return err == nil && before.Equal(set)
}

func holdNothing(files []string) bool {
	return !slices.ContainsFunc(files, func(name string) bool {
		set, err := binlog.ReadTransactions(name, func(binlog.TxHeader, int64, int64) error { return nil })
		return !set.IsEmpty() || err != nil && !errors.Is(err, fs.ErrNotExist)
	})
}

// putBackAlone makes the replacements the only logs of a stopped server, which then takes its GTIDs from the last one.
func (s *Files) putBackAlone(plan logRewrite) error {
	if err := os.RemoveAll(strings.TrimSuffix(plan.Highest, filepath.Ext(plan.Highest)) + ".state"); err != nil {
		return err
	}
	return s.putBack(plan, nil)
}

// putBack gives the replacements their names, and lists them in the index before the later logs. mysqld reads the
// index at its next rotation or start.
func (s *Files) putBack(plan logRewrite, later []string) error {
	for _, name := range slices.Backward(plan.Files) { // the oldest marks the end of this step
		if err := errors.Join(os.RemoveAll(name+".idx"), os.RemoveAll(name), os.Link(keptName(name), name)); err != nil {
			return err
		}
	}
	w, err := s.currentSettings()
	if err = errors.Join(err, fsutil.SyncDir(filepath.Dir(plan.Highest))); err != nil {
		return err
	}
	return writeLike(s.indexOf(w.Binary, w.ID), plan.Files[0], func(out io.Writer) error {
		var text []byte
		for _, name := range slices.Concat(plan.Files, later) {
			if spelled := plan.Spelled + filepath.Base(name); s.inDir(spelled) == name {
				name = spelled
			}
			text = append(text, name+"\n"...)
		}
		_, err := out.Write(text)
		return err
	})
}

// spelledDir returns the directory of the newest log as the index has it, because mysqld compares the names as text.
func (s *Files) spelledDir() (string, error) {
	w, err := s.currentSettings()
	if err != nil {
		return "", err
	}
	text, err := os.ReadFile(s.indexOf(w.Binary, w.ID))
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	dir, _ := filepath.Split(lines[len(lines)-1])
	return dir, err
}

func (s *Files) dropRewrite(plan logRewrite) error {
	if info, err := os.Stat(plan.Highest); err == nil && info.Size() == 0 {
		_ = os.Remove(plan.Highest)
	}
	if err := os.Rename(s.inDir(rewriteFile), s.inDir(lastRewriteFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := fsutil.SyncDir(s.cfg.DataDir); err != nil {
		return err
	}
	removeKeptLinks(filepath.Dir(plan.Highest))
	return nil
}

// repairRewrite completes, before a start, a rewrite that a crash has interrupted.
func (s *Files) repairRewrite() {
	if _, err := s.finishRewrite(false); err != nil {
		s.log.Warn("cannot complete an interrupted removal of statements from the binary log", "err", err)
	}
}

// lockRewrite keeps others who adopt the server, such as a backup, from completing a rewrite that is under way.
func (s *Files) lockRewrite() (unlock func(), err error) {
	f, err := os.OpenFile(s.inDir(rewriteFile+".lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return func() { _ = errors.Join(syscall.Flock(int(f.Fd()), syscall.LOCK_UN), f.Close()) }, nil
}

// resumeRewrite completes a rewrite that an earlier agent, or an earlier attempt, has left on the running server.
func (s *Replica) resumeRewrite(ctx context.Context) error {
	if s.cfg.InspectOnly || !fsutil.MayExist(s.monitor.files.inDir(rewriteFile)) {
		return nil
	}
	unlock, err := s.monitor.files.lockRewrite()
	if errors.Is(err, syscall.EWOULDBLOCK) { // it is not interrupted
		return nil
	} else if err != nil {
		return err
	}
	defer unlock()
	ctx, end := s.monitor.files.beginRewrite(ctx)
	defer end()
	return s.finishRewrite(ctx)
}

// finishRewrite completes a rewrite on the running server, if one is under way.
func (s *Replica) finishRewrite(ctx context.Context) error {
	if fl, ok := s.conn.flavor().(flavor.Privileged); ok {
		if err := fl.AwaitRestartLog(ctx, s.conn.read); err != nil {
			return err
		}
	}
	if planned, err := s.monitor.files.finishRewrite(true); !planned || err != nil {
		return err
	}
	return s.conn.exec(ctx, "FLUSH NO_WRITE_TO_BINLOG BINARY LOGS") // opens the index again
}

func removeKeptLinks(dir string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), keptPrefix) {
			_ = os.Remove(filepath.Join(dir, e.Name()))
		}
	}
}

// writeLike replaces a file durably, with the owner and the mode of the file like.
func writeLike(name, like string, write func(io.Writer) error) error {
	info, err := os.Stat(like)
	if err != nil {
		return err
	}
	f, err := os.CreateTemp(filepath.Dir(name), keptPrefix)
	if err != nil {
		return err
	}
	if owner, ok := info.Sys().(*syscall.Stat_t); ok {
		err = f.Chown(int(owner.Uid), int(owner.Gid))
	}
	return fsutil.Install(f, name, nil, errors.Join(err, f.Chmod(info.Mode()), write(f)))
}
