package fsutil

import (
	"os"
	"sync/atomic"
)

// observer is nil outside tests.
var observer atomic.Pointer[func(*os.File) error]

// ObserveSyncs makes [Sync] call f first. It lets package disktest simulate slow disks and power losses.
func ObserveSyncs(f func(*os.File) error) { observer.Store(&f) }

// Sync makes the content of a file durable.
func Sync(f *os.File) error { return SyncWith(f, f.Sync) }

// SyncWith is like [Sync] for a caller that makes the system call itself.
func SyncWith(f *os.File, sync func() error) error {
	if observe := observer.Load(); observe != nil {
		if err := (*observe)(f); err != nil {
			return err
		}
	}
	return sync()
}
