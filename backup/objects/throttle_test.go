package objects

import (
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestConcurrentTransfersShareTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, began := Throttled(Dir(t.TempDir()), 1000), time.Now()
		var all sync.WaitGroup
		for i := range 4 {
			all.Go(func() {
				if err := Write(t.Context(), s, strconv.Itoa(i), make([]byte, 5000)); err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()
		if took := time.Since(began); took < 19*time.Second || took > 20*time.Second {
			t.Errorf("20 kB at 1 kB/s took %s", took)
		}
	})
}
