package setup

import (
	"context"
	"fmt"
	"testing"

	"ha/api"
)

// A node that starts on a finished copy goes through several states in which it does not replicate.
func TestOnlyFailedCopiesEndTheWait(t *testing.T) {
	for holds, wantError := range map[string]bool{api.HoldsCopy: false, "it has its old data": true} {
		polls := 0
		rebuilds := func(context.Context, string, []string) (api.Rebuilds, error) {
			polls++
			result := api.RebuildStatus{Name: "b", Done: true, Holds: holds, Err: fmt.Sprint("reason ", polls)}
			return api.Rebuilds{Rebuilds: []api.RebuildStatus{result}}, nil
		}
		n := &node{Host: &Host{note: func(string) {}, rebuilds: rebuilds}}
		var failed failedCopies
		var err error
		for range maxFailedCopies {
			err = n.watchCopies(t.Context(), "b", &failed)
		}
		if (err != nil) != wantError {
			t.Errorf("%s: %v", holds, err)
		}
	}
}
