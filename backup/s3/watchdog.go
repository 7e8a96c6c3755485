package s3

import (
	"context"
	"fmt"
	"time"

	"ha/internal/wait"
)

// stallTimeout is how long a transfer may make no progress before it is canceled; the minio library
// would wait forever for a dead server. It must be long enough to upload a part of 16 MB or more.
const stallTimeout = 5 * time.Minute

func withWatchdog(ctx context.Context) (context.Context, *wait.Watchdog) {
	ctx, watch := wait.NewWatchdog(ctx, stallTimeout, fmt.Errorf("no data transferred for %s", stallTimeout))
	watch.Arm()
	return ctx, watch
}
