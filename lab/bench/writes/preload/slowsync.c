// Takes the place of fsync and fdatasync where it is preloaded: each takes as long as SYNC_US says,
// in microseconds, whatever the disk.
#include <stdlib.h>
#include <time.h>

static int rest(void) {
	const char *us = getenv("SYNC_US");
	long n = us ? atol(us) : 0;
	struct timespec t = {n / 1000000, n % 1000000 * 1000};
	while (nanosleep(&t, &t)) {
	}
	return 0;
}

int fsync(int fd) { (void)fd; return rest(); }
int fdatasync(int fd) { (void)fd; return rest(); }
