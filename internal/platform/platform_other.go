//go:build !linux

package platform

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// See platform_linux.go for the documentation.

const (
	GetTermios      = unix.TIOCGETA
	RenameNoReplace = 1
	RenameExchange  = 2
)

func Fdatasync(fd int) error                              { return unix.Fsync(fd) }
func PidfdOpen(int, int) (int, error)                     { return -1, unix.ENOSYS }
func PidfdGetfd(int, int, int) (int, error)               { return -1, unix.ENOSYS }
func PidfdSendSignal(int, unix.Signal) error              { return unix.ENOSYS }
func SetParentDeathSignal(*unix.SysProcAttr, unix.Signal) {}
func RaisePriority() (done func())                        { return func() {} }
func Boottime() time.Duration                             { panic("only the agent reads the boot clock, and it needs Linux") }
func ClockUnsynchronised() bool                           { return false }
func Rename(string, string, uint) error                   { return unix.EINVAL } // callers fall back to os.Rename
func Writeback(*os.File, int64, int64, bool)              {}
func GrowPipe(*os.File, int)                              {}
func WatchWrites(string) (*os.File, error)                { return nil, errors.ErrUnsupported }
func IsMountRoot(string) (mount, known bool)              { return false, false }
func BirthTime(*os.File) (sec int64, ok bool)             { return 0, false }
func FileID(string) (string, error)                       { return "", errors.ErrUnsupported }
func ProtectMemory() error                                { return errors.ErrUnsupported }

// SyncAll syncs each file and directory below dir.
func SyncAll(dir string) error {
	return filepath.WalkDir(dir, func(name string, e fs.DirEntry, err error) error {
		if err != nil || !e.IsDir() && !e.Type().IsRegular() {
			return err
		}
		f, err := os.Open(name)
		if err != nil {
			return err
		}
		return errors.Join(f.Sync(), f.Close())
	})
}
