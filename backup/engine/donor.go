package engine

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"sync"
	"time"

	"ha/api"
	"ha/api/stream"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/xtra"
)

// outputTimeout is how long the copy tool may produce no output before it is killed. The tool can be blocked for
// a while by DDL, or by a commit that waits for its acknowledgement. Until its first output, CPU or disk
// activity also counts as progress, because the tool first opens all tables.
const outputTimeout = 2 * time.Minute

// Donor serves copies of one server. Set its fields before calling its methods.
type Donor struct {
	Source
	Node string // the name of this node
	// Dir is the tool's private working directory. It exists only while the tool runs.
	Dir string
	// Version asks the server for its version.
	Version func(ctx context.Context) (string, error)
	// Size, if set, estimates the size of a copy in bytes.
	Size func() int64
	// Busy, if set, returns why a copy cannot start now, or "".
	Busy func() string

	busy    sync.Mutex
	timeout time.Duration // overrides the default timeout in tests
}

// Tidy removes the copy tool's working directory, in case a crashed agent left it behind.
func (d *Donor) Tidy() {
	d.busy.Lock()
	defer d.busy.Unlock()
	d.remove()
}

func (d *Donor) remove() {
	if err := os.RemoveAll(d.Dir); err != nil {
		d.Log.Warn("cannot remove the copy tool's directory", "dir", d.Dir, "err", err)
	}
}

// ServeHTTP answers an api.CopyRequest with a stream of the copy.
func (d *Donor) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var req api.CopyRequest
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 1<<16)).Decode(&req); err != nil {
		api.WriteError(w, coded.Usage("read request: %w", err))
		return
	}
	if !d.busy.TryLock() {
		api.WriteError(w,
			coded.Busy("%s is already serving another copy", d.Node).WithHint("wait until that copy has finished, or choose another donor with --from"))
		return
	}
	free := sync.OnceFunc(d.busy.Unlock)
	defer free()
	e, version, err := d.check(r.Context(), req.Engine)
	if err != nil {
		api.WriteError(w, err)
		return
	}
	d.Log.Info("copy started", "engine", e.Name)
	began := time.Now()
	var end api.CopyEnd
	err = stream.Respond(r.Context(), w, 0, func(s *xtra.Sender) (any, error) {
		defer free() // the client may ask for the next copy as soon as it has the result
		// The tool spools the redo log to d.Dir while it copies.
		err := xtra.Watch(r.Context(), d.Dir, func(ctx context.Context) (err error) {
			end, err = d.send(ctx, e, s, req.Throttle)
			return err
		})
		end.Server = version
		return end, err
	})
	if err != nil {
		d.Log.Warn("copy failed", "engine", e.Name, "err", err)
		return
	}
	d.Log.Info("copy done", "engine", e.Name, "took", time.Since(began).Round(time.Millisecond), "bytes", end.Bytes)
}

// check rejects a request that cannot succeed, before the tool starts.
func (d *Donor) check(ctx context.Context, name string) (Engine, string, error) {
	e, err := Find(name)
	if err != nil {
		return e, "", err
	}
	e = e.InstalledWith(d.Server.Mysqld)
	if d.Busy != nil {
		if why := d.Busy(); why != "" {
			return e, "", coded.Busy("%s cannot be a donor now: %s", d.Node, why).WithHint("choose another donor with --from")
		}
	}
	version, err := d.Version(ctx)
	if err != nil {
		return e, "", coded.Failed("version of %s's server: %w", d.Node, err)
	}
	if why := e.Check(ctx, version); why != "" {
		return e, "", coded.Refused(coded.CodeNoEngine, "%s cannot be a donor: %s", d.Node, why).
			WithHint("install the missing tool on that host, or choose another donor with --from")
	}
	return e, version, nil
}

// send runs the tool and streams its output. The process and its files are gone when send returns.
func (d *Donor) send(ctx context.Context, e Engine, s *xtra.Sender, throttle int64) (api.CopyEnd, error) {
	timeout := cmp.Or(d.timeout, outputTimeout)
	ctx, watch := wait.NewWatchdog(ctx, timeout, fmt.Errorf("%s has written nothing for %s", e.backup, timeout))
	defer watch.Cancel(nil)
	d.remove()
	defer d.remove()
	if _, err := (xtra.Place{DataDir: d.Server.DataDir}).MakeWorkParent(); err != nil {
		return api.CopyEnd{}, err
	}
	if err := os.Mkdir(d.Dir, 0o700); err != nil {
		return api.CopyEnd{}, err
	}
	at := api.BackupProgress{Phase: "copy"}
	if d.Size != nil {
		at.Total = d.Size()
	}
	parallel, size := threads, blockSize
	if throttle > 0 {
		parallel, size = 1, throttledBlockSize // parallel reads would defeat the throttle
	}
	output, stdout, err := largePipe()
	if err != nil {
		return api.CopyEnd{}, err
	}
	defer output.Close()
	r, err := d.read(ctx, watch.Cancel, e, d.Dir, stdout, "--stream=xbstream", "--target-dir="+d.Dir, fmt.Sprintf("--parallel=%d", parallel))
	_ = stdout.Close()
	if err != nil {
		return api.CopyEnd{}, err
	}
	result, blocks := r.result(ctx), readBlocks(ctx, watch.Cancel, output, size)
	var done <-chan outcome // set once all output has been sent
	tick := time.NewTicker(stream.Beat)
	defer tick.Stop()
	sum := e.newStreamSum()
	// Throttle the tool's uncompressed output, as CLONE does. The limit is meant to protect the donor's disk;
	// the network may carry far fewer bytes.
	pace := stream.Pace{Limit: throttle}
	watch.Observe(true) // the time counts from the start of the tool
	opening := work{pid: r.cmd.Process.Pid, every: min(timeout/4, pollEvery)}
	lost := s.Note(stream.NoteProgress, at)
	for {
		if lost != nil {
			watch.Cancel(fmt.Errorf("lost the connection to the recipient: %w", lost))
		}
		select {
		case p, more := <-blocks:
			if !more {
				blocks, done = nil, result
				continue
			}
			if s, _ := r.locks.now(); s != blocksCommits { // commits must not wait for the throttle
				_ = pace.Wait(ctx, len(p)) // cancellation also kills the tool
			}
			_, _ = sum.Write(p)
			lost = s.Block(p)
			at.Done += int64(len(p))
			watch.Observe(true)
		case <-tick.C:
			if lost = s.Note(stream.NoteProgress, at); lost == nil {
				watch.Observe(at.Done == 0 && opening.progressed())
			}
		case end := <-done:
			d.remove() // clean up before the recipient learns that the copy is done
			sent := sum.Sum()
			return api.CopyEnd{Bytes: sent.Bytes, SHA256: sent.SHA256, Executed: end.executed}, cmp.Or(end.err, context.Cause(ctx))
		}
	}
}
