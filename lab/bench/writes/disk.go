package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"ha/lab/stage"
)

// The times that a sync can take.
const (
	thisDisk time.Duration = 0 // the real sync
	slowDisk               = time.Millisecond
	noSync                 = time.Nanosecond // a sync returns at once
)

// maxPID is the limit of process IDs on Linux.
const maxPID = 1 << 22

// disk controls and counts the syncs of all servers and agents, through a sparse file that each of them maps.
// Word 0 is the sleep that replaces a sync, in nanoseconds. Three words from 3*pid are the number of a
// process's syncs, their total time, and a sleep that overrides word 0.
type disk struct {
	path   string
	shared []atomic.Int64
}

// attach puts all programs that start from now on under the disk's control. The caller removes d.path.
func (d *disk) attach(ctx context.Context, dir string) error {
	library := filepath.Join(dir, "slowsync.so")
	if _, err := stage.Output(stage.Command(ctx, "cc", "-shared", "-fPIC", "-O2", "-o", library, "lab/bench/writes/preload/slowsync.c")); err != nil {
		return err
	}
	f, err := os.OpenFile(d.path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := f.Truncate(24 * maxPID); err != nil {
		return err
	}
	b, err := syscall.Mmap(int(f.Fd()), 0, 24*maxPID, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
	if err != nil {
		return err
	}
	d.shared = unsafe.Slice((*atomic.Int64)(unsafe.Pointer(&b[0])), len(b)/8)
	d.set(noSync)
	return errors.Join(os.Setenv("BENCH_DISK", d.path), os.Setenv("LD_PRELOAD", library))
}

func (d *disk) set(delay time.Duration) { d.shared[0].Store(int64(delay)) }

// override gives some processes another delay, until the returned function is called.
func (d *disk) override(pids []int, delay time.Duration) (undo func()) {
	set := func(delay time.Duration) {
		for _, pid := range pids {
			d.shared[3*pid+2].Store(int64(delay))
		}
	}
	set(delay)
	return func() { set(0) }
}

// prepare sets the delay for a measurement. Real syncs must not pay for the writes that were left unsynced before.
func (d *disk) prepare(ctx context.Context, delay time.Duration) (err error) {
	d.set(delay)
	if delay == thisDisk {
		_, err = stage.Output(stage.Command(ctx, "sync", "-f", os.TempDir()))
	}
	return err
}

func (d *disk) syncs(pid int) (count int64, took time.Duration) {
	return d.shared[3*pid].Load(), time.Duration(d.shared[3*pid+1].Load())
}

func diskName(delay time.Duration) string {
	if delay == thisDisk {
		return "this disk"
	}
	return delay.String() + " syncs"
}

// The call that syncs the agent's log, and its file.
const (
	syncCall   = "fsutil.Sync(l.file.File)"
	syncSource = "mysqlctl/binlog/writer.go"
)

// build builds an ha whose log is under the disk's control. A Go program ignores preloaded libraries, so an
// overlay replaces the call.
func build(ctx context.Context, dir string) (string, error) {
	source, err := os.ReadFile(syncSource)
	if err != nil {
		return "", err
	}
	if !strings.Contains(string(source), syncCall) {
		return "", fmt.Errorf("%s no longer calls %s", syncSource, syncCall)
	}
	text := strings.ReplaceAll(string(source), syncCall, "benchSync(func() error { return "+syncCall+" })")
	binary, changed, overlay := filepath.Join(dir, "ha"), filepath.Join(dir, "writer.go"), filepath.Join(dir, "overlay.json")
	files, err := json.Marshal(map[string]map[string]string{"Replace": {
		syncSource: changed, "mysqlctl/binlog/slowsync.go": "lab/bench/writes/testdata/slowsync.go",
	}})
	if err := errors.Join(err, os.WriteFile(changed, []byte(text), 0o600), os.WriteFile(overlay, files, 0o600)); err != nil {
		return "", err
	}
	return binary, stage.Build(ctx, binary, "-overlay", overlay, "ha")
}
