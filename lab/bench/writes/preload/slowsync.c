// Replaces fsync and fdatasync in mysqld. ../disk.go describes the shared file, and ../testdata/slowsync.go
// does the same in the agent.
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static int64_t *shared;

__attribute__((constructor)) static void attach(void) {
	const char *path = getenv("BENCH_DISK");
	int fd = path ? open(path, O_RDWR) : -1;
	if (fd < 0) return;
	void *p = mmap(NULL, lseek(fd, 0, SEEK_END), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	if (p != MAP_FAILED) shared = p;
	close(fd);
}

static int64_t now(void) {
	struct timespec t;
	clock_gettime(CLOCK_MONOTONIC, &t);
	return t.tv_sec * 1000000000LL + t.tv_nsec;
}

static int timed_sync(long call, int fd) {
	if (!shared) return syscall(call, fd);
	int result = 0;
	int64_t *own = shared + 3 * getpid();
	int64_t began = now(), delay = __atomic_load_n(own + 2, __ATOMIC_RELAXED);
	if (delay == 0) delay = __atomic_load_n(shared, __ATOMIC_RELAXED);
	if (delay == 0) {
		result = syscall(call, fd);
	} else if (delay > 1) {
		struct timespec t = {delay / 1000000000, delay % 1000000000};
		while (nanosleep(&t, &t)) {
		}
	}
	__atomic_fetch_add(own, 1, __ATOMIC_RELAXED);
	__atomic_fetch_add(own + 1, now() - began, __ATOMIC_RELAXED);
	return result;
}

int fsync(int fd) { return timed_sync(SYS_fsync, fd); }
int fdatasync(int fd) { return timed_sync(SYS_fdatasync, fd); }
