package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"ha/commands/sandbox"
	"ha/internal/polltest"
)

// Mount points of a host's disks. /srv is hidden inside a host; it exists on every Linux and
// holds no builds.
const (
	disksAt   = "/srv"
	AgentDisk = disksAt + "/ha"    // holds the agent's data directory
	MySQLDisk = disksAt + "/mysql" // holds mysqld's data, socket and log
)

// Sizes of the disks, in bytes. They are sparse files in memory.
const (
	agentDiskSize = 64 << 20
	mysqlDiskSize = 1200 << 20
)

// newImage creates an ext4 image with the contents of a directory. The image is a memory file,
// freed when the last process closes it.
func newImage(ctx context.Context, name string, size int64, from string) (*os.File, error) {
	fd, err := unix.MemfdCreate(name, unix.MFD_CLOEXEC)
	if err != nil {
		return nil, err
	}
	f := os.NewFile(uintptr(fd), name)
	if err := f.Truncate(size); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	args := []string{"-q", "-F", "-m", "0"}
	if from != "" {
		args = append(args, "-d", from)
	}
	path := fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), fd)
	if out, err := exec.CommandContext(ctx, "mkfs.ext4", append(args, path)...).CombinedOutput(); err != nil {
		return nil, errors.Join(fmt.Errorf("mkfs.ext4: %w: %s", err, out), f.Close())
	}
	return f, nil
}

// copyImage copies an image, skipping its holes.
func copyImage(from *os.File, name string) (*os.File, error) {
	info, err := from.Stat()
	if err != nil {
		return nil, err
	}
	fd, err := unix.MemfdCreate(name, unix.MFD_CLOEXEC)
	if err != nil {
		return nil, err
	}
	to := os.NewFile(uintptr(fd), name)
	err = to.Truncate(info.Size())
	for at := int64(0); err == nil && at < info.Size(); {
		var begin, end int64
		if begin, err = unix.Seek(int(from.Fd()), at, unix.SEEK_DATA); errors.Is(err, unix.ENXIO) {
			err = nil
			break
		}
		if err == nil {
			end, err = unix.Seek(int(from.Fd()), begin, unix.SEEK_HOLE)
		}
		if err == nil {
			_, err = io.Copy(io.NewOffsetWriter(to, begin), io.NewSectionReader(from, begin, end-begin))
		}
		at = end
	}
	if err != nil {
		return nil, errors.Join(err, to.Close())
	}
	return to, nil
}

// newMySQLImage creates an image with an initialized data directory.
func newMySQLImage(ctx context.Context, mysqld, tmp string) (*os.File, error) {
	root := filepath.Join(tmp, "root")
	if err := os.MkdirAll(root, 0o755); err != nil {
		return nil, err
	}
	defer os.RemoveAll(root)
	data := filepath.Join(root, "data")
	if err := sandbox.InitData(ctx, mysqld, data); err != nil {
		return nil, err
	}
	// Every server needs a server_uuid of its own.
	if err := os.RemoveAll(filepath.Join(data, "auto.cnf")); err != nil {
		return nil, err
	}
	if err := removeDoublewriteFiles(data); err != nil {
		return nil, err
	}
	return newImage(ctx, "lab-mysql", mysqlDiskSize, root)
}

// removeDoublewriteFiles lets mysqld create these files itself, because mkfs.ext4 would store their zeros as holes.
// With O_DIRECT, MySQL does not sync them, and an unsynced write to a hole does not survive a power loss.
func removeDoublewriteFiles(data string) error {
	files, err := filepath.Glob(filepath.Join(data, "*.dblwr"))
	for _, path := range files {
		err = errors.Join(err, os.Remove(path))
	}
	return err
}

// mountImage mounts an image. Its loop device is freed on unmount or with the mount namespace.
func mountImage(image *os.File, at string) error {
	if err := os.Mkdir(at, 0o755); err != nil {
		return err
	}
	var last error
	_, err := polltest.Until(context.Background(), 10*time.Second, func() error {
		if last = tryMount(image, at); errors.Is(last, unix.EBUSY) { // another process took the free loop device
			return last
		}
		return nil
	})
	return cmp.Or(err, last)
}

func tryMount(image *os.File, at string) error {
	control, err := os.OpenFile("/dev/loop-control", os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer control.Close()
	n, err := unix.IoctlRetInt(int(control.Fd()), unix.LOOP_CTL_GET_FREE)
	if err != nil {
		return err
	}
	path := fmt.Sprintf("/dev/loop%d", n)
	dev, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer dev.Close()
	config := unix.LoopConfig{Fd: uint32(image.Fd())}
	config.Info.Flags = unix.LO_FLAGS_AUTOCLEAR
	copy(config.Info.File_name[:], image.Name())
	if err := unix.IoctlLoopConfigure(int(dev.Fd()), &config); err != nil {
		return err
	}
	return unix.Mount(path, at, "ext4", unix.MS_NOATIME, "")
}

// loopOf returns the loop device backed by image, or "" if there is none.
func loopOf(image *os.File) (string, error) {
	want := "memfd:" + image.Name()
	found, err := filepath.Glob("/sys/block/loop*/loop/backing_file")
	if err != nil {
		return "", err
	}
	for _, path := range found {
		if text, err := os.ReadFile(path); err == nil && strings.Contains(string(text), want+" ") {
			return filepath.Base(filepath.Dir(filepath.Dir(path))), nil
		}
	}
	return "", nil
}

// FIFREEZE and FITHAW.
const (
	fiFreeze = 0xc0045877
	fiThaw   = 0xc0045878
)

// Freeze blocks all writes to a disk until [Host.Thaw], like a hung device.
func (h *Host) Freeze(disk string) error {
	return h.onDisk(disk, func(fd int) error { return unix.IoctlSetInt(fd, fiFreeze, 0) })
}

// Thaw undoes Freeze.
func (h *Host) Thaw(disk string) error {
	return h.onDisk(disk, func(fd int) error { return unix.IoctlSetInt(fd, fiThaw, 0) })
}

// EXT4_IOC_SHUTDOWN, and its flag that skips flushing the journal.
const (
	ext4Shutdown   = 0x8004587d
	ext4NoLogFlush = 2
)

// losePower shuts a file system down and discards what was not synced.
func (h *Host) losePower(disk string) error {
	return h.onDisk(disk, func(fd int) error { return unix.IoctlSetPointerInt(fd, ext4Shutdown, ext4NoLogFlush) })
}

func (h *Host) onDisk(disk string, do func(fd int) error) error {
	f, err := os.Open(h.Path(disk))
	if err != nil {
		return err
	}
	defer f.Close()
	return do(int(f.Fd()))
}

// ReadOnly simulates an I/O error: ext4 aborts its journal and rejects writes until the host reboots.
func (h *Host) ReadOnly(disk string) error {
	if out, err := h.machine.Load().Command(context.Background(), "mount", "-o", "remount,abort", disk).CombinedOutput(); err != nil {
		return fmt.Errorf("abort %s on %s: %w: %s", disk, h.Name, err, out)
	}
	return nil
}

// fillFile is the file that fills a disk.
const fillFile = "lab.full"

// Fill uses up all free space on a disk.
func (h *Host) Fill(disk string) error {
	f, err := os.OpenFile(h.Path(filepath.Join(disk, fillFile)), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	// Allocate ever smaller pieces until no block is left.
	var size int64
	for piece := int64(64 << 20); piece >= 4096; {
		if err := unix.Fallocate(int(f.Fd()), 0, size, piece); errors.Is(err, unix.ENOSPC) {
			piece /= 2
		} else if err != nil {
			return err
		} else {
			size += piece
		}
	}
	return nil
}

// Free undoes Fill.
func (h *Host) Free(disk string) error { return os.Remove(h.Path(filepath.Join(disk, fillFile))) }
