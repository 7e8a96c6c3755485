package cluster

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"

	"ha/agent/coordinator"
	"ha/api"
	"ha/internal/coded"
)

func TestAcrossElections(t *testing.T) {
	refusal := coded.Usage("refused")
	for name, c := range map[string]struct {
		answers []error // the last one repeats
		want    error
	}{
		"a new coordinator": {[]error{io.EOF, coordinator.ErrNoCoordinator, coordinator.ErrNotCoordinator, nil}, nil},
		"a lost host":       {[]error{context.DeadlineExceeded, nil}, nil},
		"a refusal":         {[]error{refusal, nil}, refusal},
		"an older release":  {[]error{api.ErrUnknownPath, nil}, api.ErrUnknownPath},
		"no quorum":         {[]error{io.EOF}, coordinator.ErrNoCoordinator},
	} {
		synctest.Test(t, func(t *testing.T) {
			calls := 0
			_, err := acrossElections(t.Context(), func(ctx context.Context) (bool, error) {
				err := c.answers[min(calls, len(c.answers)-1)]
				if calls++; errors.Is(err, context.DeadlineExceeded) {
					<-ctx.Done()
				}
				return false, err
			})
			if coded.ExitCode(err) != coded.ExitCode(c.want) {
				t.Errorf("%s: got %v, want %v", name, err, c.want)
			}
		})
	}
}
