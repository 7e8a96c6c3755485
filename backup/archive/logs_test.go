package archive

import (
	"sync"
	"testing"
)

// Backups and logs are copied at the same time, and both ask for the id first.
func TestConcurrentCallsGetSameID(t *testing.T) {
	for range 200 {
		dir := Dir(t.TempDir())
		var ids [4]string
		var all sync.WaitGroup
		begin := make(chan struct{})
		for i := range ids {
			all.Go(func() { <-begin; ids[i], _ = dir.ID() })
		}
		close(begin)
		all.Wait()
		for _, id := range ids {
			if id == "" || id != ids[0] {
				t.Fatalf("there are %q", ids)
			}
		}
	}
}
