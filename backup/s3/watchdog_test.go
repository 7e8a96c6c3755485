package s3

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
)

// A stalled store is not reported as an interrupt by the operator.
func TestStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, alive := withWatchdog(t.Context())
		defer alive.Cancel(nil)
		<-ctx.Done()
		if err := alive.Because(ctx.Err()); errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), "no data transferred") {
			t.Errorf("%v", err)
		}
	})
}
