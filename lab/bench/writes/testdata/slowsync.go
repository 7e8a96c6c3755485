package binlog

// The benchmark adds this file to package binlog when it builds ha. It mirrors ../preload/slowsync.c.

import (
	"cmp"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"
)

var benchDisk = sync.OnceValue(func() []atomic.Int64 {
	f, err := os.OpenFile(os.Getenv("BENCH_DISK"), os.O_RDWR, 0)
	if err != nil {
		panic(err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		panic(err)
	}
	b, err := syscall.Mmap(int(f.Fd()), 0, int(info.Size()), syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
	if err != nil {
		panic(err)
	}
	return unsafe.Slice((*atomic.Int64)(unsafe.Pointer(&b[0])), len(b)/8)
})

func benchSync(realSync func() error) (err error) {
	shared, began := benchDisk(), time.Now()
	own := shared[3*os.Getpid():]
	if delay := cmp.Or(own[2].Load(), shared[0].Load()); delay == 0 {
		err = realSync()
	} else if delay > 1 {
		// Unlike time.Sleep, this blocks the thread as a sync does, and uses the same timer as in mysqld.
		t := syscall.NsecToTimespec(delay)
		for syscall.Nanosleep(&t, &t) != nil {
		}
	}
	own[0].Add(1)
	own[1].Add(int64(time.Since(began)))
	return err
}
