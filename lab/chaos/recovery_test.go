package main

import (
	"context"
	"errors"
	"testing"
	"time"

	"ha/api"
)

func TestRecoveryMayTakeLongerOnlyWhileBacklogShrinks(t *testing.T) {
	for name, tc := range map[string]struct {
		backlogs []uint64 // after each wait that fails; the next wait succeeds
		recovers bool
	}{
		"healthy at once":           {nil, true},
		"catching up":               {[]uint64{35000, 20000, 6000}, true},
		"stuck":                     {[]uint64{35000, 35000}, false},
		"falling behind":            {[]uint64{35000, 20000, 21000}, false},
		"unhealthy without backlog": {[]uint64{3}, false},
		"too slow":                  {[]uint64{909, 908, 907, 906, 905, 904, 903, 902, 901}, false},
	} {
		waits := 0
		err := awaitRecovery(t.Context(), func(context.Context, time.Duration) (api.Status, error) {
			if waits++; waits > len(tc.backlogs) {
				return api.Status{}, nil
			}
			return api.Status{Nodes: []api.NodeStatus{{}, {Missing: &tc.backlogs[waits-1]}}}, errors.New("not healthy")
		})
		if (err == nil) != tc.recovers {
			t.Errorf("%s: got %v after %d waits", name, err, waits)
		}
	}
}
