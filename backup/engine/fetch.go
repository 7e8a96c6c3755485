package engine

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"ha/api"
	"ha/api/stream"
	"ha/internal/coded"
	"ha/internal/fsutil"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/xtra"
)

// Copy describes the result of Fetch.
type Copy struct {
	Position
	Server string // version of the donor's server
	Bytes  int64  // size of the backup stream
}

// Fetch copies the MySQL data from the agent at addr (host:port) into dir, and prepares the copy so that a server
// can start on it. dir must not exist yet, and the files get the owner of its parent. After an error or
// cancellation, dir is removed and no process is left. The files are not synced; xtra.Place.Take does that.
// client comes from wire.StreamClient. throttle is in bytes per second, or 0 for no limit.
func (e Engine) Fetch(ctx context.Context, client *http.Client, addr, dir string, throttle int64, progress func(api.BackupProgress)) (Copy, error) {
	if err := os.Mkdir(dir, 0o750); err != nil {
		return Copy{}, err
	}
	c, err := e.fetch(ctx, client, addr, dir, throttle, progress)
	if err != nil {
		return Copy{}, errors.Join(err, os.RemoveAll(dir))
	}
	return c, nil
}

func (e Engine) fetch(ctx context.Context, client *http.Client, addr, dir string, throttle int64, progress func(api.BackupProgress)) (Copy, error) {
	end, err := e.receive(ctx, client, addr, dir, throttle, progress)
	if err != nil {
		return Copy{}, err
	}
	if why := e.Check(ctx, end.Server); why != "" {
		return Copy{}, coded.Refused(coded.CodeNoEngine, "this host cannot run --prepare on the copy: %s", why)
	}
	progress(api.BackupProgress{Phase: api.PhaseVerifying}) // the rest of the work does not involve the donor
	p, err := e.finish(ctx, dir, end.Executed)
	return Copy{Position: p, Server: end.Server, Bytes: end.Bytes}, err
}

// finish turns the files that the tool has written into a data directory. executed is the set that the donor has
// found in its binary log, which the first start on the copy applies.
func (e Engine) finish(ctx context.Context, dir string, executed *gtid.Set) (Position, error) {
	if executed == nil && !e.recordsGTIDs {
		return Position{}, errors.New("the donor did not send the GTIDs of the copy: upgrade its agent")
	}
	if err := refuseLinked(dir); err != nil { // the table is newer than the donor's check, or its agent has no such check
		return Position{}, err
	}
	if err := e.prepare(ctx, dir); err != nil {
		return Position{}, fmt.Errorf("prepare the copy: %w", err)
	}
	if err := e.checkPrepared(dir); err != nil {
		return Position{}, err
	}
	p, err := e.Position(dir)
	if err == nil {
		err = errors.Join(removeLogs(dir, p.File), removeForeign(dir))
	}
	if err == nil && executed != nil {
		err = mysqlctl.SetCopiedGTIDs(dir, *executed)
	}
	if err != nil {
		return Position{}, err
	}
	return p, chownLikeParent(dir)
}

// refuseLinked returns an error if a data directory or its copy has InnoDB tables with DATA DIRECTORY. Their files
// can neither be replaced together with the data directory, nor safely be moved into it.
func refuseLinked(dir string) error {
	names := xtra.LinkedTablespaces(dir)
	if len(names) == 0 {
		return nil
	}
	return coded.Refused(coded.CodeNoEngine, "tables with DATA DIRECTORY cannot be copied: %s", strings.Join(names, ", ")).
		WithHint("on the primary, %s", xtra.RecreateAdvice)
}

// removeForeign removes directories such as lost+found, which mariadb-backup takes for schemas if they are empty.
func removeForeign(dir string) error {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if e.IsDir() && xtra.IgnoredByServer(e.Name()) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir, e.Name())))
		}
	}
	return err
}

// removeLogs removes the binary log and the index file that xtrabackup includes in a copy. They are not needed,
// and the index may contain absolute paths that point to the recipient's old data.
func removeLogs(dir, last string) error {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		number, ok := strings.CutPrefix(e.Name(), strings.TrimSuffix(last, filepath.Ext(last))+".")
		if ok && (number == "index" || strings.Trim(number, "0123456789") == "") {
			err = errors.Join(err, os.Remove(filepath.Join(dir, e.Name())))
		}
	}
	return err
}

// receive unpacks the backup stream into dir, and verifies its size and checksum against the donor's.
func (e Engine) receive(ctx context.Context, client *http.Client, addr, dir string, throttle int64, progress func(api.BackupProgress)) (api.CopyEnd, error) {
	var end api.CopyEnd
	in, err := stream.Open(ctx, client, addr, api.PathCopy, api.CopyRequest{Engine: e.Name, Throttle: throttle})
	if err != nil {
		return end, err
	}
	defer in.Close()
	// If the stream fails, kill the unpacker: it would treat closed input as a complete stream.
	unpacking, kill := context.WithCancel(in.Context())
	defer kill()
	stderr := &tail{}
	cmd := tool(unpacking, stderr, e.path(e.unpack), "-x", "-C", dir, fmt.Sprintf("--parallel=%d", threads))
	from, to, err := largePipe()
	if err != nil {
		return end, err
	}
	defer to.Close()
	cmd.Stdin = from
	err = cmd.Start()
	_ = from.Close()
	if err != nil {
		return end, err
	}
	note := stream.Notes(func(at api.BackupProgress) error {
		progress(at)
		return nil
	})
	sum, buffered := e.newStreamSum(), bufio.NewWriterSize(to, blockSize)
	text, err := xtra.ReceiveBlocks(in.Context(), in, io.MultiWriter(sum, buffered), note)
	if err == nil {
		err = buffered.Flush()
	}
	got := sum.Sum()
	err = stream.Result(text, err, &end)
	if err == nil && got != (xtra.Sum{Bytes: end.Bytes, SHA256: end.SHA256}) {
		err = coded.Failed("the stream differs from what the donor sent: received %d bytes, sent %d", got.Bytes, end.Bytes)
	}
	// If the transfer failed, kill the unpacker before closing its input, so that it does not take the stream for
	// complete. EPIPE means that the unpacker has already exited.
	if err != nil && !errors.Is(err, syscall.EPIPE) {
		kill()
	}
	_ = to.Close()
	if died := exitError(unpacking, cmd, stderr, cmd.Wait()); err == nil || errors.Is(err, syscall.EPIPE) {
		err = errors.Join(died, err)
	}
	if err != nil {
		return end, in.Because(err)
	}
	return end, nil
}

// chownLikeParent changes the owner of everything in dir to the owner of its parent. If the agent runs as
// root, that is mysqld's user.
func chownLikeParent(dir string) error {
	parent, err := os.Stat(filepath.Dir(dir))
	if err != nil {
		return err
	}
	owner := parent.Sys().(*syscall.Stat_t)
	if int(owner.Uid) == os.Geteuid() {
		return nil
	}
	return fsutil.Chown(dir, int(owner.Uid), int(owner.Gid))
}
